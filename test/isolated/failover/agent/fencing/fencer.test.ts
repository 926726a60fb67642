// The agent's side of fencing, with a script as the fence agent.

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { Fencer, runFenceAgent } from '../../../../../src/failover/agent/fencing/fencer.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { FEATURE_LEVEL } from '../../../../../src/replication/consensus/feature-rules.js'
import { ManagerSide } from '../../../../support/availability/manager-side.js'
import { manualClock } from '../../../../support/availability/manual-clock.js'
import { eventually } from '../../../../support/processes/eventually.js'

describe('an availability agent with fencing configured', { timeout: 240_000 }, () => {
  it('does not fence a node that is still in the ring, and passes the fence parameters on standard input', async t => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-fencer-'))
    t.after(() => rmSync(folder, { recursive: true }))
    writeFileSync(join(folder, 'fence'), `#!/bin/sh\ncat > ${folder}/input\n`, { mode: 0o755 })
    const service = 'service = s {\nnodes = n1 n2\ncomponent = a {\nrun = /a\n}\n}\n'
    const side = new ManagerSide(`${service}node = n1 {\nfence = ${folder}/fence password="a b"\n}`).start()
    const submit = t.mock.fn(async command => side.submit(2, command))
    let members = [1, 2]
    const fencer = new Fencer(
      SYSTEM_HOST,
      'n2',
      { manager: side.manager, submit, sync: async () => side.manager, warn() {} },
      { members: () => members, isJoined: () => true },
    )
    side.lose(1)
    fencer.review()
    // Timers fire in their order, so an attempt without a delay would have begun.
    await pause(2)
    assert.equal(submit.mock.callCount(), 0)
    members = [2]
    fencer.review()
    await eventually(() => side.obey().length > 0)
    assert.equal(readFileSync(join(folder, 'input'), 'latin1'), 'action=reboot\nnodename=n1\nplug=n1\npassword=a b\n')
  })
})

describe('an availability agent in one of two quorate partitions', { timeout: 240_000 }, () => {
  const pairWith = (fence: string, keys = '') => {
    const text = `service = s {\nnodes = n1 n2\ncomponent = a {\nrun = /a\n}\n}\nnode = n1 {\nfence = ${fence}\n}\n${keys}`
    return new ManagerSide(text, { quorum: 'split' }, FEATURE_LEVEL).start()
  }

  it('keeps its fencing schedule after a restart, and does not fence once its time slot has ended', async () => {
    const [side, clock] = [pairWith('/nonexistent'), manualClock()]
    const host = { ...SYSTEM_HOST, ...clock, timeOfDayMs: () => 1e12 + clock.uptimeMs() }
    const claims: number[] = []
    const submit = async (command: Parameters<ManagerSide['submit']>[1]) => {
      if (command.do === 'fence') {
        claims.push(clock.uptimeMs())
        await new Promise<void>(resolve => clock.setTimeout(resolve, 30_000))
      }
      return side.submit(2, command)
    }
    side.lose(1)
    for (let agent = 0; agent < 3; agent++) {
      const access = { manager: side.manager, submit, sync: async () => side.manager, warn() {} }
      new Fencer(host, 'n2', access, { members: () => [2], isJoined: () => true }).review()
      await clock.advance(60_000)
      assert.match(side.context.state.nodes.get('safAmfNode=n1')!.fenceFailure!.reason, /^this node's turn is over/)
      side.expire('fence')
    }
    assert.deepEqual(claims, [5000, 75_000, 130_000])
  })

  it('cancels its fencing attempt when a merge brings the other node back', async t => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-fencer-'))
    t.after(() => rmSync(folder, { recursive: true }))
    const path = join(folder, 'fence')
    writeFileSync(path, '#!/bin/sh\ntouch $0.started\nsleep 300\n', { mode: 0o755 })
    const side = pairWith(path, 'fence_delay = 3000')
    const merged = side.manager.snapshot()
    const submit = t.mock.fn(async command => side.submit(2, command))
    const access = { manager: side.manager, submit, sync: async () => side.manager, warn() {} }
    const fencer = new Fencer(SYSTEM_HOST, 'n2', access, { members: () => [2], isJoined: () => true })
    side.lose(1)
    fencer.review()
    await eventually(() => existsSync(`${path}.started`))
    side.manager.restore(merged)
    fencer.review()
    await eventually(() => submit.mock.callCount() === 2)
    assert.match(submit.mock.calls[1]!.arguments[0].reason, /the node has returned/)
  })

  it('kills the child processes of a fencing attempt that fails or outlasts its time slot', async t => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-fencer-'))
    const keepAlive = setInterval(() => {}, 1000)
    t.after(() => {
      clearInterval(keepAlive)
      rmSync(folder, { recursive: true })
    })
    for (const [last, turnMs, expected] of [
      ['exit 1', 60_000, 1],
      ['wait', 3000, undefined],
    ] as const) {
      const path = join(folder, `${turnMs}`)
      writeFileSync(path, `#!/bin/sh\nsetsid sleep 300 &\necho $! >$0.pid\n${last}\n`, { mode: 0o755 })
      const node = pairWith(path).context.catalog.nodes.get('safAmfNode=n1')!
      const { outcome } = await runFenceAgent(SYSTEM_HOST, node, SYSTEM_HOST.uptimeMs() + turnMs, new Promise(() => {}))
      assert.equal(outcome, expected)
      await eventually(() => !existsSync(`/proc/${Number(readFileSync(`${path}.pid`, 'latin1'))}/cwd`))
    }
  })
})
