// The shipped manager, agent and guard on simulated hosts. `npm run campaign amf-hosts story CASE` prints a history.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FEATURE_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { haltError } from '../../../src/replication/majority/halt-errors.js'
import { parseCase } from '../../support/availability/hosts/cases.js'
import { EVENTS } from '../../support/availability/hosts/events.js'
import { runCase } from '../../support/availability/hosts/history.js'
import { NAMED_CASES } from '../../support/availability/hosts/named-cases.js'
import { type Command, FAULTY_NODES, OUTCOMES, Outcomes } from '../../support/availability/hosts/outcomes.js'
import { search } from '../../support/availability/hosts/search.js'
import { World } from '../../support/availability/hosts/world.js'

/** The part of a history between two of its lines. */
async function linesBetween(name: string, first: string, last = '== the faults end'): Promise<readonly string[]> {
  const lines: string[] = []
  await runCase(name, line => lines.push(line))
  const from = lines.findIndex(line => line.includes(first))
  const to = lines.findIndex(line => line.includes(last))
  assert.ok(from >= 0 && to > from)
  return lines.slice(from, to + 1)
}

describe('in a simulation of service failover,', () => {
  for (const { title, name, notes } of Object.values(NAMED_CASES)) {
    it(title, async () => assert.deepEqual(new Set((await runCase(name)).keys()), new Set(notes)))
  }

  it('a takeover follows a stop notice at once, and otherwise takes no longer beside a slow service', async () => {
    const takeoverSeconds = async (name: string): Promise<number> => {
      const lines = await linesBetween(name, '== ', 'n2 the server RUNS')
      return Math.round(Number.parseFloat(lines.at(-1)!) - Number.parseFloat(lines[0]!))
    }
    assert.equal(await takeoverSeconds(NAMED_CASES.stopNotice.name), 0)
    const alone = await takeoverSeconds('address-daemon/none/partition-n1')
    assert.equal(await takeoverSeconds(NAMED_CASES.ownWait.name), alone)
    assert.equal(await takeoverSeconds(NAMED_CASES.lostNotice.name), alone)
  })

  it('start retries after a failed cleanup are at most 30 s apart, even after a restart of the agent', async () => {
    for (const { name } of [NAMED_CASES.lateDisk, NAMED_CASES.inheritedDoubt]) {
      const lines = await linesBetween(name, '== wait')
      const times = lines.filter(line => /n2 start:|==/.test(line)).map(line => Number.parseFloat(line))
      for (const [i, time] of times.slice(1).entries()) assert.ok(time - times[i]! <= 30, `${name}: ${times}`)
    }
  })

  it('no component is started while its unit is locked, after a manual restart, or after a helper process exits', async () => {
    const lines = [
      ...(await linesBetween(NAMED_CASES.lockedDoubt.name, '== lock', 'operation:unlock')),
      ...(await linesBetween(NAMED_CASES.handRestart.name, '== hand-restart')),
      ...(await linesBetween(NAMED_CASES.helperExit.name, '== helper-exit')),
    ]
    assert.doesNotMatch(lines.join('\n'), /n\d start:/)
  })

  it('the repair command is refused, with advice to lock the unit, if a start was retried in the meantime', async () => {
    const lines = await linesBetween(NAMED_CASES.staleRepair.name, '== slow-repair')
    assert.match(lines.join('\n'), /refused: .*corosync-amf lock web-n2/)
  })

  it('the processes of a daemon restarted after an unconfirmed stop are tracked again before the next monitor run', async () => {
    const { type, site, outcomes } = parseCase('daemon/none/maintenance')
    const world = new World(type, site, new Outcomes(outcomes, new Set()), undefined)
    await world.run(FEATURE_LEVEL, async () => {
      const model = world.nextModel()
      for (const { components } of model.applications[0]!.groups[0]!.units)
        Object.assign(components[0]!.monitor!, { intervalMs: 60_000 })
      world.administer((_, service) => service.replace(model))
      await world.settle()
      await EVENTS.maintenance.act(world)
      world.active!.workload.copy!.process.kill()
      EVENTS.resume.act(world)
      await world.scheduler.sleep(5000)
      assert.equal(world.state.components.get('safComp=server,safSu=web-n1,safSg=web,safApp=web')!.tracking, 'tracked')
    })
  })

  it('a standby warns of a monitor exit code outside monitor_stopped_codes, unless a dependency explains it', async () => {
    const rejoin = (type: string) => linesBetween(`${type}/none/kill-agent-n2,after,rejoin/n2:ok,ok,fail`, '== rejoin')
    const warning = /n2 log: .*exits with 1, which is not in monitor_stopped_codes/
    assert.match((await rejoin('container-codes')).join('\n'), warning)
    assert.doesNotMatch((await rejoin('engine-codes')).join('\n'), warning)
  })

  it('an agent stops components that are in maintenance mode if the other nodes may have lost that state', async () => {
    const { type, site, outcomes } = parseCase('daemon/none/maintenance')
    const world = new World(type, site, new Outcomes(outcomes, new Set()), undefined)
    await world.run(FEATURE_LEVEL, async () => {
      const host = world.active!
      await EVENTS.maintenance.act(world)
      for (const reason of ['outdated', 'ahead'] as const) {
        host.daemon!.after(0, () => world.log.halt(host.nodeId, haltError(reason)))
        await world.scheduler.sleep(1000)
        assert.equal(host.workload.copy === undefined, reason === 'ahead')
      }
    })
  })

  it('a service whose node left in maintenance mode is not reported down after a cancelled "maintenance off"', async () => {
    const { type, site, outcomes } = parseCase('daemon/none/maintenance')
    const world = new World(type, site, new Outcomes(outcomes, new Set()), undefined)
    const kinds: string[] = []
    await world.run(FEATURE_LEVEL, async () => {
      await EVENTS.maintenance.act(world)
      world.hosts[0]!.leave()
      await world.settle()
      world.administer(async amf => {
        await amf.endMaintenance()
        await amf.beginMaintenance()
        kinds.push(...(await amf.check()).problems.map(({ kind }) => kind))
      })
      await world.scheduler.sleep(1000)
      assert.equal(world.maintenance, 'beginning')
    })
    assert.deepEqual(kinds, ['service_in_maintenance'])
  })

  it('two quorate nodes take turns to fence while their fence agents fail, even after an agent restart', async () => {
    const lines: string[] = []
    const name = 'daemon/two-fence/partition-n1,during,kill-agent-n1,during,restart-apart-n1/fence:fail'
    await runCase(name, line => lines.push(line))
    const claimsOf = (node: string) =>
      lines.filter(line => line.includes(`${node} commits {do:fence,`)).map(line => Number.parseFloat(line))
    const [first, second] = [claimsOf('n1'), claimsOf('n2')]
    assert.ok(first.length >= 3 && second.length >= 3)
    // `fence_delay` is one second.
    for (const a of first) for (const b of second) assert.ok(Math.abs(a - b) > 0.95, `claims at ${a} and ${b}`)
  })

  it('the result of a scenario does not depend on the scenarios that ran before it', async () => {
    const [first, second]: [string[], string[]] = [[], []]
    await runCase(NAMED_CASES.hungCopy.name, line => first.push(line))
    await runCase(NAMED_CASES.hungCopy.name, line => second.push(line))
    assert.deepEqual(second, first)
  })

  it('the pruned search still produces the history of every combination of start and monitor outcomes', async () => {
    const scenario = 'run-monitor/none/swap-n2'
    const storyOf = async (name: string, used?: Set<Command>) => {
      const lines: string[] = []
      await runCase(name, line => lines.push(line), used)
      return lines.join('\n')
    }
    const found: string[] = []
    await search(scenario, 'node', async name => {
      const used = new Set<Command>()
      found.push(await storyOf(name, used))
      return used
    })
    const names = FAULTY_NODES.flatMap(node =>
      OUTCOMES.start.flatMap(start => OUTCOMES.monitor.map(monitor => `${scenario}/${node}:${start},ok,${monitor}`)),
    )
    for (const name of names) assert.ok(found.includes(await storyOf(name)), name)
    assert.ok(found.length < names.length)
  })

  it('a scenario with an unknown event is refused', async () => {
    await assert.rejects(runCase('daemon/none/flood'), /'flood' is not one of: crash-n1 /)
  })
})
