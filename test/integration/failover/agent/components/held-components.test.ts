// What an agent concludes from the run records that an earlier one has left in maintenance mode.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it, mock } from 'node:test'
import { AddressProgram } from '../../../../../src/failover/agent/addresses/address-program.js'
import { ComponentCleanups } from '../../../../../src/failover/agent/components/component-cleanups.js'
import { HeldComponents } from '../../../../../src/failover/agent/components/held-components.js'
import { guardOf } from '../../../../../src/failover/agent/guard/process-guard.js'
import { NO_GUARD, writeRunRecord } from '../../../../../src/failover/agent/guard/run-records.js'
import { SYSTEM_HOST } from '../../../../../src/failover/agent/host/system-host.js'
import { hostClock } from '../../../../../src/failover/agent/processes/host-clock.js'
import { readProcess } from '../../../../../src/failover/agent/processes/process-table.js'
import { Catalog } from '../../../../../src/failover/manager/model/catalog.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { discard, STATES } from '../../../../support/availability/component-states.js'

const FOLDER = mkdtempSync(join(tmpdir(), 'corosync-held-'))
const UNCLEAR = "monitor = /bin/sh -c 'kill -9 $$'"

/** A held component whose adoption and stop command fail. */
function leftBehind(monitor: string, isAddress = false, works = false) {
  process.env.COROSYNC_AMF_RUN_DIR = mkdtempSync(join(FOLDER, 'run-'))
  const text = `service = s {\nnodes = n1\ncomponent = c {\nstart = /bin/true\nstop = /bin/false\n${monitor}\n}\n}`
  const units = [...new Catalog(readModel(text)).units.values()]
  const { dn, component } = units[0]!.components[0]!
  const cleanups = new ComponentCleanups(SYSTEM_HOST, () => {})
  cleanups.adopt(['n1'])
  const cleanup = { component: dn, unit: 'u', isStopCommand: true, state: STATES.held, held: {} } as const
  writeRunRecord(
    SYSTEM_HOST,
    `${cleanups.recordPath}1.json`,
    { ...cleanup, ...(isAddress && { expires: true }) },
    [],
    NO_GUARD,
  )
  const hold = mock.fn()
  const held = new HeldComponents(SYSTEM_HOST, {
    cleanups,
    running: new Set(),
    open: () => ({ component, program: { hold, adopt: async () => works } as never }),
    definitionOf: () => component,
    forget: () => {},
    probe: async () => [],
    endAll: async () => [],
  })
  return { dn, units, cleanups, held, hold }
}

describe('a component that a previous availability agent left in maintenance mode', { timeout: 240_000 }, () => {
  before(() => guardOf(SYSTEM_HOST).guardUntil('lease', hostClock() + 600_000))
  after(() => {
    guardOf(SYSTEM_HOST).guardUntil('lease', undefined)
    rmSync(FOLDER, { recursive: true })
  })

  it('counts as possibly running if it can be neither taken over nor stopped, unless its monitor says "stopped"', async () => {
    const outcomes = []
    for (const monitor of [UNCLEAR, 'monitor = /bin/false', 'monitor = /bin/false\nmonitor_stopped_codes = 1', '']) {
      const { dn, units, cleanups, held } = leftBehind(monitor)
      await held.adopt(units, () => true)
      outcomes.push(await cleanups.run(dn, false, () => undefined).catch(({ message }) => message))
      discard(cleanups, dn)
    }
    const failure = "'/bin/false': exit code 1"
    assert.deepEqual(outcomes, [failure, failure, undefined, failure])
  })

  it('counts as stopped only when its monitor confirms it, if it was restarted by hand', async () => {
    for (const isSwept of [false, true]) {
      const runs = join(FOLDER, `runs-${isSwept}`)
      const { dn, units, cleanups } = leftBehind(`monitor = /bin/sh -c 'echo >>${runs}; [ $(wc -l <${runs}) -le 2 ]'`)
      const { component } = units[0]!.components[0]!
      Object.assign(component.commands.terminate!, { path: '/bin/true' })
      const record = cleanups.heldRecords()[0]!
      const cleanup = {
        ...record.cleanup,
        state: STATES.heldDaemon,
        monitor: { environment: {}, ...component.monitor! },
      }
      cleanups.resume({ ...record, cleanup }, component)
      cleanups.apply(dn, { on: 'checked', isHealthy: true, hasProcesses: false })
      await (isSwept ? cleanups.stop(dn, true, async () => {}) : cleanups.run(dn, false, () => undefined))
      discard(cleanups, dn)
      assert.equal(readFileSync(runs).length, 3)
    }
  })

  it('is not taken over by the new agent after a manual restart, and a failure of its stop is not ignored', async () => {
    for (const works of [false, true]) {
      const { dn, units, cleanups, held } = leftBehind('monitor = /bin/false', false, works)
      const { cleanup } = cleanups.heldRecords()[0]!
      const monitor = { environment: {}, ...units[0]!.components[0]!.component.monitor! }
      writeRunRecord(SYSTEM_HOST, cleanup.file, { ...cleanup, state: STATES.heldDaemon, monitor }, [], NO_GUARD)
      assert.deepEqual((await held.adopt(units, () => true)).running, [])
      await assert.rejects(
        cleanups.run(dn, false, () => undefined),
        /exit code 1/,
      )
      discard(cleanups, dn)
    }
  })

  it('has its deleted on-disk record restored, but only while its process runs', async t => {
    const { dn, cleanups, held } = leftBehind('')
    const child = spawn('/bin/sleep', ['1000'], { detached: true, stdio: 'ignore' })
    t.after(() => child.kill())
    const { cleanup } = cleanups.heldRecords()[0]!
    writeRunRecord(SYSTEM_HOST, cleanup.file, cleanup, [
      { pid: child.pid!, startTime: readProcess(SYSTEM_HOST, child.pid!)!.startTime },
    ])
    const copies = held.copiesOf([dn])
    rmSync(process.env.COROSYNC_AMF_RUN_DIR!, { recursive: true })
    held.restore({ [dn]: JSON.stringify({ ...JSON.parse(copies[dn]!), bootId: 'other' }) })
    assert.deepEqual(held.names, [])
    held.restore(copies)
    assert.equal(cleanups.heldRecords()[0]?.groups[0]?.pid, child.pid)
    child.kill()
    await once(child, 'exit')
    rmSync(cleanup.file)
    held.restore(copies)
    assert.deepEqual(held.names, [])
  })

  it('gets the stop command of its model, and not that of the copy, when its on-disk record is restored', () => {
    const { dn, cleanups, held } = leftBehind('', true)
    const { cleanup } = cleanups.heldRecords()[0]!
    const command = { path: '/bin/true', arguments: [], environment: {}, timeoutMs: 1 }
    writeRunRecord(SYSTEM_HOST, cleanup.file, { ...cleanup, command }, [])
    const copies = held.copiesOf([dn])
    rmSync(cleanup.file)
    held.restore(copies)
    assert.equal(cleanups.heldRecords()[0]?.cleanup.command?.path, '/bin/false')
  })

  it('can be checked by its monitor before the new agent takes it over', async () => {
    for (const works of [true, false]) {
      const { dn, held, units } = leftBehind(`monitor = /bin/${works}`)
      assert.deepEqual([await held.inspect(units), held.names], [works ? [dn] : [], [dn]])
    }
  })

  it('has its floating address restored after a deletion, unless another node has that address', async () => {
    const { dn, component } = leftBehind('monitor = /bin/false').units[0]!.components[0]!
    const adopt = async (isFree: boolean) => {
      const change = mock.fn()
      const answers = [undefined, undefined]
      const program = new AddressProgram(SYSTEM_HOST, dn, component, { change } as never, assert.fail, () =>
        answers.length > 0 ? answers.pop() : isFree,
      )
      assert.deepEqual([await program.adopt(), change.mock.callCount()], [isFree, Number(isFree)])
    }
    await Promise.all([true, false].map(adopt))
  })

  it('stays unconfirmed until its node has reported that a floating address was moved to it', async () => {
    const { held, units } = leftBehind('monitor = /bin/true')
    Object.assign(units[0]!.components[0]!.component, { address: { ip: '192.0.2.1' } })
    const confirm = (isKnown: boolean) =>
      held.confirmAddresses(units[0]!, () => ({ copies: { hasForeignAddress: () => isKnown } }) as never)
    await assert.rejects(confirm(false), /has the address 192.0.2.1/)
    await confirm(true)
  })

  it('is confirmed to be in maintenance mode only once its floating address no longer expires', async () => {
    const present = leftBehind('monitor = /bin/true', true)
    assert.deepEqual([await present.held.hold(present.units), present.hold.mock.callCount()], [[present.dn], 1])
    const gone = leftBehind('monitor = /bin/false', true)
    assert.deepEqual([await gone.held.hold(gone.units), gone.hold.mock.callCount()], [[], 0])
    const unclear = leftBehind(UNCLEAR, true)
    await assert.rejects(unclear.held.hold(unclear.units), /SIGKILL/)
  })
})
