// A mock watchdog: an ordinary file with the kernel's replies to each request, which only one process may have open.

import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it, type TestContext } from 'node:test'
import { GuardWatchdog } from '../../../../../src/failover/agent/guard/guard-watchdog.js'
import { openWatchdog } from '../../../../../src/failover/agent/guard/watchdog-feeder.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { eventually } from '../../../../support/processes/eventually.js'
import { unless } from '../../../../support/requirements.js'

const [GETSUPPORT, SETOPTIONS, SETTIMEOUT] = [0, 4, 6]
const MAGICCLOSE = 0x100

function mockDevice(t: TestContext, isNowayout: boolean, options = MAGICCLOSE) {
  const folder = mkdtempSync(join(tmpdir(), 'watchdog-'))
  process.env.COROSYNC_AMF_RUN_DIR = folder
  const setting = { device: join(folder, 'mock'), timeoutMs: 3000 }
  const state = { seconds: 0, feeder: 0 }
  const isHeld = () => existsSync(`/proc/${state.feeder}/fd/1`)
  t.after(() => {
    if (isHeld()) process.kill(state.feeder, 'SIGKILL')
    rmSync(folder, { recursive: true })
  })
  const control = (request: number, argument: Int32Array): number => {
    const kind = request & 0xff
    if (kind === SETOPTIONS) return isNowayout ? constants.errno.EBUSY : 0
    if (kind !== SETTIMEOUT) argument[0] = kind === GETSUPPORT ? options : state.seconds
    else if (argument[0]! > 255) return constants.errno.EINVAL
    else state.seconds = argument[0]!
    return 0
  }
  const open = (path: string) => {
    if (isHeld()) throw Object.assign(new Error('busy'), { code: 'EBUSY' })
    return { fd: openSync(path, 'a'), control }
  }
  const log = (line: string) => {
    state.feeder = Number(/process (\d+) keeps feeding/.exec(line)![1])
  }
  const guard = () => new GuardWatchdog(log, (path, ms) => openWatchdog(SYSTEM_HOST, path, ms, log, open))
  return { setting, state, guard, written: () => readFileSync(setting.device, 'latin1') }
}

describe('a watchdog device', { skip: unless('linux') }, () => {
  it('with nowayout keeps being fed after a clean stop, until the next guard process takes it over', async t => {
    const { setting, state, guard, written } = mockDevice(t, true, 0)
    const [first, next] = [guard(), guard()]
    assert.deepEqual([first.use(setting, true), first.use(undefined, true), state.seconds], [3000, 0, 255])
    await eventually(() => written().startsWith('..'))
    await eventually(() => next.use(setting, true) === 3000)
  })

  it('without nowayout is disarmed at a clean stop', t => {
    const { setting, state, guard, written } = mockDevice(t, false)
    const only = guard()
    assert.deepEqual([only.use(setting, true), only.use(undefined, true), state.feeder, written()], [3000, 0, 0, 'V'])
  })

  it('is refused if any close of the device disarms it', t => {
    const { setting, guard } = mockDevice(t, false, 0)
    assert.match(`${guard().use(setting, true)}`, /stops when its process is killed/)
  })
})
