import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { FitnessReporter } from '../../../../src/failover/agent/fitness-reporter.js'
import { guardOf } from '../../../../src/failover/agent/guard/process-guard.js'
import { SYSTEM_HOST } from '../../../../src/failover/agent/host/system-host.js'
import { hostClock } from '../../../../src/failover/agent/processes/host-clock.js'
import type { AmfCommand } from '../../../../src/failover/manager/manager.js'
import { V0_5_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { ManagerSide } from '../../../support/availability/manager-side.js'
import { eventually } from '../../../support/processes/eventually.js'

const FILE = 'service = web {\nnodes = n1\ncomponent = ip {\naddress = 192.0.2.100/24\n}\n}'

describe("an agent's reporting of whether its node can run a service", () => {
  it('reports that a floating address is free without waiting for the standby_check command', async t => {
    guardOf(SYSTEM_HOST).guardUntil('lease', hostClock() + 600_000)
    const side = new ManagerSide(FILE.replace('n1', 'n1\nstandby_check = /bin/true'), {}, V0_5_LEVEL).start()
    const access = { manager: side.manager, submit: async (each: AmfCommand) => side.submit(1, each), warn: () => {} }
    let isJoined = true
    const reporter = new FitnessReporter(
      SYSTEM_HOST,
      'n1',
      access,
      { watch: () => {}, isTaken: () => false, linkProblemOf: () => null } as never,
      () => isJoined,
    )
    t.after(() => {
      isJoined = false
      reporter.review()
      guardOf(SYSTEM_HOST).guardUntil('lease', undefined)
    })
    reporter.review()
    const { units, parts } = side.manager.state!
    const unit = [...units.values()][0]!
    assert.deepEqual(unit.fitness, { isChecking: true })
    assert.ok([...parts.values()].every(part => !part.mayBeActive))
    await eventually(() => !unit.fitness?.isChecking)
  })

  it('is idle until a network link changes, and retries a failed report', async t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const side = new ManagerSide(FILE, {}, V0_5_LEVEL).start()
    let problem: string | null | undefined
    const addresses = { watch: t.mock.fn(), isTaken: () => false, linkProblemOf: () => problem, linkChanged: () => {} }
    const submit = t.mock.fn(async (command: AmfCommand) => side.submit(1, command))
    new FitnessReporter(
      SYSTEM_HOST,
      'n1',
      { manager: side.manager, submit, warn: () => {} },
      addresses as never,
      () => true,
    ).review()
    t.mock.timers.tick(60_000)
    assert.equal(addresses.watch.mock.callCount(), 1)

    submit.mock.mockImplementationOnce(() => Promise.reject(new Error('no quorum')))
    problem = 'no carrier'
    addresses.linkChanged()
    await nextTurn()
    t.mock.timers.tick(100)
    assert.deepEqual([...side.manager.state!.units.values()][0]!.fitness, { problem })
  })
})
