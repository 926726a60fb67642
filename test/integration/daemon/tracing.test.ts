import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { knetDaemon, WAIT_MS } from '../../support/daemon/knet-daemon.js'

const TRACE_LINE =
  /\[\w+ *\] (\w+ING request|Delivering message|Token (received|visit)|Packets? (sent|delivered|are safe))/g

const section = (name: string, tags: string) => `logger_subsys {\nsubsys: ${name}\ndebug: on\ntags: ${tags}\n}\n`

describe('the logging.tags setting', () => {
  it('traces only the selected events of the selected subsystems, and follows reloads', async t => {
    const { start, reload, tool } = await knetDaemon(t, '', { COROSYNC_ENGINE: 'portable' })
    const daemon = await start({ logging: 'debug: on' })
    let dumps = 0
    /** Returns the log up to a line that this function causes. */
    const flushed = async () => {
      await tool('corosync-cmapctl', '-s', 'runtime.blackbox.dump_state', 'str', `${++dumps}`)
      await daemon.until(new RegExp(`(State of the engine[^]*?){${dumps}}`), WAIT_MS)
      return daemon.stderr
    }
    /** The kinds of trace lines that a second reload causes, with its requests and its cluster message. */
    const traced = async (logging: string) => {
      assert.equal((await reload({ logging })).code, 0)
      const from = (await flushed()).length
      assert.equal((await reload({ logging })).code, 0)
      return [...new Set((await flushed()).slice(from).match(TRACE_LINE))].sort()
    }
    assert.equal((await flushed()).match(TRACE_LINE), null)
    assert.deepEqual(await traced(section('CFG', 'enter|trace1') + section('TOTEM', 'trace3')), [
      '[CFG   ] Delivering message',
      '[CFG   ] ENTERING request',
      '[TOTEM ] Packet delivered',
      '[TOTEM ] Packet sent',
    ])
    assert.deepEqual(await traced(`debug: on\ntags: leave|trace2|trace4\n${section('CMAP', 'trace8')}`), [
      '[CFG   ] LEAVING request',
      '[TOTEM ] Packets are safe',
      '[TOTEM ] Token received',
      '[TOTEM ] Token visit',
    ])
    assert.deepEqual(await traced('tags: enter|leave|trace1|trace2|trace3|trace4'), [])
  })
})
