// Planned moves on simulated hosts, beside a standby whose commands are broken. The service is healthy on n1.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FEATURE_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import { parseCase } from '../../support/availability/hosts/cases.js'
import { EVENTS, type EventName } from '../../support/availability/hosts/events.js'
import { repair } from '../../support/availability/hosts/operator.js'
import { Outcomes } from '../../support/availability/hosts/outcomes.js'
import { World } from '../../support/availability/hosts/world.js'

const MOVES = ['swap-n2', 'swap-n3', 'restart'] as const
const SETTLE_MS = 20_000

describe('a planned move of a service away from node n1', () => {
  /** Returns the node that runs the service in the end. `outcomes` are those of start, stop and monitor on n2. */
  async function activeAfter(type: string, outcomes: string, prepare: (world: World) => unknown, move: EventName) {
    const plan = parseCase(`${type}/none/${move}/n2:${outcomes}`)
    const world = new World(plan.type, plan.site, new Outcomes(plan.outcomes, new Set()), undefined)
    let active: string | undefined
    await world.run(FEATURE_LEVEL, async () => {
      world.outcomes.inForce = 'all'
      await prepare(world)
      await EVENTS[move].act(world)
      await world.scheduler.sleep(SETTLE_MS)
      active = world.active?.name
    })
    return active
  }

  function after(...events: EventName[]) {
    return async (world: World) => {
      for (const event of events) {
        await EVENTS[event].act(world)
        await world.scheduler.sleep(SETTLE_MS)
      }
    }
  }

  it('leaves the service on n1 while a standby has a stray copy whose stop has failed', async () => {
    for (const type of ['daemon', 'daemon-codes', 'ocf']) {
      for (const stop of ['fail', 'hang', 'missing'])
        for (const move of MOVES)
          assert.equal(
            await activeAfter(type, `ok,${stop},ok`, after('boot-copy-n2'), move),
            'n1',
            `${type} ${stop} ${move}`,
          )
    }
  })

  it('leaves the service on n1 while the monitor command hangs on a node that has just joined', async () => {
    for (const move of MOVES)
      assert.equal(await activeAfter('daemon', 'ok,ok,hang', after('leave-n2', 'rejoin'), move), 'n1', move)
  })

  it('does not trust a successful stop of a stray copy of the service if the monitor still finds it running', async () => {
    const contradicted = async (world: World) => {
      EVENTS['boot-copy-n2'].act(world)
      const hasRejoined = () =>
        world.hasJoined(world.hosts[1]!) && world.hosts[1]!.workload.copy?.hasSurvivedStop === true
      assert.ok(await world.until(hasRejoined, SETTLE_MS, 1))
    }
    assert.equal(await activeAfter('daemon-codes', 'ok,early,ok', contradicted, 'swap-n3'), 'n1')
  })

  it("is refused until an administrator's repair if both the stop and the monitor of a stray copy fail", async () => {
    const silenced = async (world: World) => {
      world.outcomes.inForce = 'all but monitors'
      await after('boot-copy-n2')(world)
      world.outcomes.inForce = 'all'
      await world.scheduler.sleep(SETTLE_MS)
    }
    assert.equal(await activeAfter('daemon', 'ok,fail,fail', silenced, 'swap-n3'), 'n1')
    const repaired = async (world: World) => {
      await silenced(world)
      repair(world.hosts[1]!)
      await world.scheduler.sleep(SETTLE_MS)
    }
    assert.equal(await activeAfter('daemon', 'ok,fail,fail', repaired, 'swap-n3'), 'n3')
  })

  it("is refused if the standby's monitor reaches the service on n1 and the standby's stop command fails", async () => {
    const rejoined = after('leave-n2', 'rejoin')
    assert.equal(await activeAfter('remote-monitor', 'ok,ok,ok', rejoined, 'swap-n3'), 'n1')
    assert.match((await activeAfter('remote-monitor', 'ok,ok,ok', rejoined, 'power-n1')) ?? '', /n2|n3/)
  })

  it('succeeds once a stray copy of the service on another node has been stopped', async () => {
    assert.equal(await activeAfter('daemon', 'ok,ok,ok', after('boot-copy-n2'), 'swap-n3'), 'n3')
  })

  it('waits while a stray copy is being stopped, and proceeds only if the stop succeeds', async () => {
    const stopping = async (world: World) => {
      EVENTS['copy-n2'].act(world)
      const isReported = () => [...world.state.observations!.values()].some(({ state }) => state === 'running')
      assert.ok(await world.until(isReported, SETTLE_MS, 1))
    }
    assert.equal(await activeAfter('ocf', 'ok,hang,ok', stopping, 'swap-n3'), 'n1')
    assert.equal(await activeAfter('ocf', 'ok,ok,ok', stopping, 'swap-n3'), 'n3')
  })
})
