// What maintenance mode refuses, waits for and explains. Its safety under faults: sim/amf.test.ts.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { explainAmf } from '../../../../src/failover/manager/explanations/explain.js'
import { checkAmf } from '../../../../src/failover/manager/explanations/problems.js'
import { needsFence, PROBE_WAIT_MS } from '../../../../src/failover/manager/fencing.js'
import { mayRestoreAddress } from '../../../../src/failover/manager/fitness.js'
import { type AmfAnswer, AmfManager } from '../../../../src/failover/manager/manager.js'
import { awaitsAbsentNode } from '../../../../src/failover/manager/progress.js'
import type { QuorumRule } from '../../../../src/failover/manager/state.js'
import { V0_1_LEVEL, V0_2_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { amfModel, readModel } from '../../../support/availability/amf-models.js'
import { AmfWorld } from '../../../support/availability/amf-world.js'

const GROUP = 'safSg=web,safApp=web'
const HOST = { machine: 'first', network: '1' }
const OTHER_SERVICE = 'service = db {\nnodes = n1 n2\ncomponent = c {\nrun = /bin/db\n}\n}\n'
const SERVICE = `fencing = none\n${OTHER_SERVICE.replaceAll('db', 'web')}`
const FILE = `${SERVICE}node = n1 {\nfence = /bin/fence\n}\n`

const turn = (world: AmfWorld, isOn: boolean): AmfAnswer => world.submit({ do: 'maintenance', name: GROUP, isOn })
const phaseOf = (world: AmfWorld): string | undefined => world.manager.state!.maintenance?.get(GROUP)?.phase
const explained = (world: AmfWorld): string => explainAmf(world.manager.state!, 'safSi=web,safApp=web')!.join('\n')
const isFenceDue = (world: AmfWorld): boolean => needsFence(AmfManager.contextOf(world.manager)!, 'safAmfNode=n1')

function report(world: AmfWorld, node: string, stuck: readonly string[] = []): void {
  const { number } = world.manager.state!.maintenance!.get(GROUP)!
  world.say(node, { do: 'maintained', group: GROUP, number, running: [...world.runningOn(node).keys()], stuck })
}

function started(quorum: QuorumRule = 'majority'): AmfWorld {
  const world = new AmfWorld(readModel(FILE), V0_2_LEVEL)
  world.join()
  for (const node of world.nodes) world.say(node, { do: 'alive', quorum, endsWithinMs: 10 * PROBE_WAIT_MS })
  world.run(1000)
  return world
}

function maintained(quorum?: QuorumRule): AmfWorld {
  const world = started(quorum)
  turn(world, true)
  for (const node of [...world.nodes, ...world.nodes]) report(world, node)
  assert.equal(phaseOf(world), 'on')
  return world
}

describe('the maintenance mode of a service', () => {
  it('restores a deleted floating address only after the standby has reported that it does not hold it', () => {
    const world = new AmfWorld(readModel(SERVICE.replace('run = /bin/web', 'address = 192.0.2.1/24')), V0_2_LEVEL)
    world.join()
    for (const node of world.nodes) world.say(node, { do: 'fitness', unit: `safSu=web-${node},${GROUP}` })
    world.run(1000)
    for (const isOn of [true, false]) turn(world, isOn)
    const mayRestore = (): boolean | undefined => mayRestoreAddress(AmfManager.contextOf(world.manager)!, GROUP)
    assert.equal(mayRestore(), undefined)
    report(world, 'n2')
    assert.equal(mayRestore(), true)
  })

  it('is rejected as an unknown command in an older cluster (below feature level 5)', () => {
    assert.throws(() => turn(new AmfWorld(readModel(FILE), V0_1_LEVEL), true), /unknown command/)
  })

  it('is refused for SA-aware components, which cannot run without their agent', () => {
    const model = amfModel({ group: 'saAmfSGRedundancyModel=2n', units: ['n1'], work: ['w'] })
    const { reason } = new AmfWorld(model, V0_2_LEVEL).submit({ do: 'maintenance', name: 'safApp=a', isOn: true })
    assert.match(reason!, /cannot run without its agent/)
  })

  it('needs confirmation from all nodes before it takes effect, if the manager follows votequorum', () => {
    const world = started('follow')
    turn(world, true)
    report(world, 'n1')
    assert.equal(phaseOf(world), 'announced')
    assert.match(explained(world), /confirmation from node n2\. Do not stop corosync yet/)
    world.leave('n2')
    turn(world, false)
    assert.match(turn(world, true).reason!, /n2 has no agent, and could become quorate/)
  })

  it('is reported as a warning, and as critical if the active host returns without the service', () => {
    const world = maintained()
    const kinds = (): string[] => checkAmf(AmfManager.contextOf(world.manager)!).problems.map(({ kind }) => kind)
    assert.deepEqual(kinds(), ['service_in_maintenance'])
    world.killAgent('n1')
    assert.match(explained(world), /n1 has no agent, so it is unknown whether unit web-n1 still runs/)
    world.join('n1')
    assert.deepEqual(kinds(), ['service_down'])
    assert.match(explained(world), /has stopped, and starts at the end of the mode/)
  })

  it('is reported as critical if the service fails while "maintenance off" waits for another node', () => {
    const world = maintained()
    world.leave('n2')
    turn(world, false)
    const { number } = world.manager.state!.maintenance!.get(GROUP)!
    world.say('n1', { do: 'maintained', group: GROUP, number, running: [], isInterim: true })
    assert.equal(checkAmf(AmfManager.contextOf(world.manager)!).status, 'critical')
    world.submit({ do: 'confirm-down', node: 'n2' })
    assert.equal(phaseOf(world), 'ending')
  })

  it('refuses changes to that service, and persists through other changes of the model', () => {
    const world = maintained()
    const lock = world.submit({ do: 'administer', operation: 'lock', name: 'safAmfNode=n1' })
    assert.match(lock.reason!, /web is in maintenance mode/)
    const changed = world.submit({ do: 'replace', model: readModel(FILE.replace('/bin/web', '/bin/new')) })
    assert.match(changed.reason!, /changes web/)
    assert.ok(world.submit({ do: 'replace', model: readModel(FILE + OTHER_SERVICE) }).isDone)
    world.run(1000)
    assert.deepEqual([world.activeUnits('db'), phaseOf(world)], ['db-n1', 'on'])
  })

  for (const [quorum, loss] of [
    ['majority', 'leave'],
    ['split', 'killAgent'],
  ] as const) {
    it(`fences a node ${loss === 'leave' ? 'that has left' : 'whose agent was killed'} only if it is still missing after maintenance ends`, () => {
      const world = maintained(quorum)
      world[loss]('n1')
      world.run(2 * PROBE_WAIT_MS)
      assert.equal(isFenceDue(world), false)
      turn(world, false)
      report(world, 'n2')
      assert.equal(isFenceDue(world), false)
      assert.match(explained(world), /after a probe of node n1.*corosync-amf confirm-down n1/s)
      world.run(PROBE_WAIT_MS)
      assert.deepEqual([isFenceDue(world), world.activeUnits('web')], [true, ''])
      world.submit({ do: 'confirm-down', node: 'n1' })
      assert.equal(world.activeUnits('web'), 'web-n2')
    })
  }

  for (const [what, nodeId, facts, refusal] of [
    ['on another host', 9, { bootId: 'b', recordPath: 'old' }, /on node 1\..*confirm-down n1/],
    ['with other run records', 1, { bootId: 'a', recordPath: 'new' }, /are old\*, not new\*.*confirm-down n1/],
    ['on another host with the same node id', 1, { bootId: 'b', host: { ...HOST, machine: 'other' } }, /another host/],
    ['on an unidentified host', 1, { bootId: 'b', host: { ...HOST, machine: '' } }, /another host/],
    ['in another container', 1, { bootId: 'a', recordPath: 'old', host: { ...HOST, network: '2' } }, /another host/],
    ['after a reboot', 1, { bootId: 'b', recordPath: 'new' }, undefined],
  ] as const) {
    it(`${refusal ? 'refuses' : 'accepts'} a replacement agent ${what}`, () => {
      const world = maintained()
      world.say('n1', { do: 'alive', bootId: 'a', recordPath: 'old', host: HOST })
      world.leave('n1')
      const join = (): AmfAnswer => world.submit({ do: 'join', node: 'n1', host: HOST, ...facts }, { nodeId, pid: 99 })
      if (refusal) {
        assert.match(join().reason!, refusal)
        world.submit({ do: 'confirm-down', node: 'n1' })
      }
      assert.ok(join().isDone)
    })
  }

  for (const loss of ['leave', 'killAgent'] as const) {
    it(`gives a node ${loss === 'leave' ? 'that has left' : 'whose agent was killed'} time to return before fencing it, while "maintenance off" waits for another node`, () => {
      const world = maintained()
      world.leave('n2')
      turn(world, false)
      world.run(2 * PROBE_WAIT_MS)
      world[loss]('n1')
      assert.equal(isFenceDue(world), false)
      world.run(PROBE_WAIT_MS)
      assert.equal(isFenceDue(world), true)
    })
  }

  for (const quorum of ['majority', 'follow', 'split'] as const) {
    it(`can be resumed after a premature "maintenance off", which cancels the pending fencing (${{ majority: 'majority quorum', follow: 'following votequorum', split: 'both partitions may be quorate' }[quorum]})`, () => {
      const world = maintained(quorum)
      const other = OTHER_SERVICE.replace('n1 n2', 'n2')
      world.submit({ do: 'replace', model: readModel(FILE + other) })
      world.run(1000)
      world.leave('n1')
      turn(world, false)
      world.run(PROBE_WAIT_MS)
      world.durationOf = () => 1000
      world.submit({ do: 'replace', model: readModel(FILE) })
      assert.ok(world.manager.state!.next && isFenceDue(world))
      assert.ok(turn(world, true).isDone)
      world.run(2 * PROBE_WAIT_MS)
      assert.equal(isFenceDue(world), false)
    })
  }

  it('cannot be resumed if the other side of a partition may have completed "maintenance off"', () => {
    const world = maintained('follow')
    turn(world, false)
    world.cutOff('n2')
    assert.match(turn(world, true).reason!, /n2 has no agent/)
  })

  it('reports immediately that "maintenance off" waits for a missing node', () => {
    const world = maintained()
    world.leave('n2')
    turn(world, false)
    assert.equal(awaitsAbsentNode(world.manager.state!, GROUP), true)
    world.join('n2')
    assert.equal(awaitsAbsentNode(world.manager.state!, GROUP), false)
  })

  it('keeps the replicated records of running components until the final check at the end of maintenance', () => {
    const world = started()
    const mode = () => world.manager.state!.maintenance!.get(GROUP)!
    turn(world, true)
    world.say('n1', { do: 'maintained', group: GROUP, number: mode().number, running: [], records: { c: 'copy' } })
    report(world, 'n2')
    world.restartAll()
    turn(world, false)
    assert.deepEqual(mode().records, { c: 'copy' })
  })

  it('restarts nothing when it ends while a stray copy of the service cannot be stopped', () => {
    const world = maintained()
    world.runningOn('n1').clear()
    world.outcomeOf = ({ component }) => (component.includes('web-n2') ? 'fails' : undefined)
    turn(world, false)
    report(world, 'n1')
    report(world, 'n2', [`safComp=c,safSu=web-n2,${GROUP}`])
    world.run(5000)
    assert.deepEqual(world.running, [])
    world.outcomeOf = () => undefined
    world.run(10_000)
    assert.equal(world.activeUnits('web'), 'web-n1')
  })
})

describe('a node that is stopping stray components after the cluster lost its state', () => {
  it('is fenced only when it stops sending reports', () => {
    const world = new AmfWorld(readModel(FILE), V0_2_LEVEL)
    world.join('n2')
    for (let reports = 0; reports < 3; reports++) {
      world.submit({ do: 'strays', node: 'n1', components: [`safComp=c,safSu=web-n1,${GROUP}`] })
      world.run(PROBE_WAIT_MS - 1000)
      assert.ok(!isFenceDue(world))
    }
    world.run(2000)
    assert.ok(isFenceDue(world))
  })

  for (const end of ['join', 'confirm-down']) {
    it(`blocks the service beyond the startup timeout, until the node ${end === 'join' ? 'joins' : 'is confirmed down'}`, () => {
      const world = new AmfWorld(readModel(FILE), V0_2_LEVEL)
      world.submit({ do: 'strays', node: 'n2', components: [`safComp=c,safSu=web-n2,${GROUP}`] })
      world.join('n1')
      world.run(60_000)
      assert.equal(world.activeUnits('web'), '')
      assert.match(explained(world), /n2 has no agent, and may run components.*confirm-down n2/s)
      if (end === 'join') world.join('n2')
      else world.submit({ do: 'confirm-down', node: 'n2' })
      world.run(1000)
      assert.equal(world.activeUnits('web'), 'web-n1')
    })
  }
})

describe('a newly configured floating address that a standby already has', () => {
  it('is added on no node until all nodes report that it is free', () => {
    const modelWith = (ip: string) => readModel(SERVICE.replace('run = /bin/web', `address = ${ip}/24`))
    const world = new AmfWorld(modelWith('192.0.2.100'), V0_2_LEVEL)
    const activeAfter = (node: string, facts = {}): string => {
      world.say(node, { do: 'fitness', unit: `safSu=web-${node},${GROUP}`, ...facts })
      world.run(1000)
      return world.activeUnits('web')
    }
    world.join()
    assert.deepEqual([activeAfter('n1'), activeAfter('n2')], ['', 'web-n1'])
    world.submit({ do: 'replace', model: modelWith('192.0.2.2') })
    world.run(1000)
    assert.equal(activeAfter('n1'), '')
    assert.equal(activeAfter('n2', { addresses: [{ ip: '192.0.2.100', prefixLength: 24 }] }), '')
    assert.equal(activeAfter('n2', { link: 'taken', isTaken: true }), '')
    assert.equal(checkAmf(AmfManager.contextOf(world.manager)!).problems.at(-1)?.kind, 'unit_unfit')
    assert.equal(activeAfter('n2'), 'web-n1')
  })
})

describe('a floating address that is added by hand on a standby', () => {
  it('is reported as critical, but still lets the active node restart its server component', () => {
    const world = new AmfWorld(
      readModel(SERVICE.replace('component', 'component = ip {\naddress = 192.0.2.100/24\n}\n$&')),
      V0_2_LEVEL,
    )
    world.join()
    for (const node of world.nodes)
      world.say(node, { do: 'fitness', unit: `safSu=web-${node},${GROUP}`, isChecking: node === 'n2' })
    world.run(1000)
    world.say('n2', { do: 'fitness', unit: `safSu=web-n2,${GROUP}`, link: 'taken', isTaken: true })
    world.crash(`safComp=c,safSu=web-n1,${GROUP}`)
    world.run(1000)
    const { status, problems } = checkAmf(AmfManager.contextOf(world.manager)!)
    assert.deepEqual([world.activeUnits('web'), status, problems[0]?.kind], ['web-n1', 'critical', 'address_conflict'])
    const restart = (name: string) => world.submit({ do: 'administer', operation: 'restart', name })
    assert.match(restart(`safSu=web-n1,${GROUP}`).reason!, /could not start again, because of node n2: taken/)
    assert.ok(restart(`safComp=c,safSu=web-n1,${GROUP}`).isDone)
  })
})

describe('a node that may run a stray copy of a component', () => {
  const copies = [`safComp=c,safSu=web-n3,${GROUP}`]
  function reported(level = V0_2_LEVEL): AmfWorld {
    const world = new AmfWorld(
      readModel(SERVICE.replace('n2', 'n2 n3').replace('}', '}\ncomponent = later {\nrun = /bin/later\n}')),
      level,
    )
    world.join()
    world.run(1000)
    world.say('n3', { do: 'join', node: 'n3', copies })
    return world
  }
  const changes: Record<string, (world: AmfWorld) => unknown> = {
    restart: world => world.crash(`safComp=c,safSu=web-n1,${GROUP}`),
    swap: world => world.submit({ do: 'administer', operation: 'swap', name: 'safSi=web,safApp=web' }),
    failover: world => world.cutOff('n1'),
  }

  for (const [name, change] of Object.entries(changes)) {
    it(`delays a ${name} of the service until the monitor on that node fails`, () => {
      const world = reported()
      assert.equal(checkAmf(AmfManager.contextOf(world.manager)!).problems[0]?.kind, 'possible_copy')
      change(world)
      world.run(60_000)
      assert.match(explained(world), /no active unit.*n3 may have a copy/s)
      world.say('n3', { do: 'copies', copies: [] })
      world.run(1000)
      assert.equal(world.activeUnits('web'), name === 'restart' ? 'web-n1' : 'web-n2')
    })
  }

  it('is named, with a remedy, whenever the end of maintenance mode waits for it', () => {
    const { state, catalog } = reported().manager
    for (const dn of [catalog!.clusterDn, 'safApp=web', GROUP])
      assert.match(explainAmf(state!, dn)!.join(' '), /n3 may have a copy.*Stop the copy by hand/)
  })

  it('does not delay the restart of another component', () => {
    const world = reported()
    world.crash(`safComp=later,safSu=web-n1,${GROUP}`)
    world.run(1000)
    assert.match(explained(world), /is active on unit web-n1/)
  })

  it('blocks no takeover after its lease has expired, or in an older cluster (below feature level 5)', () => {
    for (const level of [V0_1_LEVEL, V0_2_LEVEL]) {
      const world = reported(level)
      world.cutOff('n1', ...(level === V0_2_LEVEL ? ['n3'] : []))
      world.run(60_000)
      assert.equal(world.activeUnits('web'), 'web-n2')
    }
  })
})

describe("a full disk on an availability agent's node", () => {
  it('is named as the cause while it delays maintenance mode', () => {
    const world = started()
    turn(world, true)
    report(world, 'n2')
    const { number } = world.manager.state!.maintenance!.get(GROUP)!
    world.say('n1', { do: 'maintained', group: GROUP, number, running: [], failure: 'ENOSPC' })
    assert.match(explained(world), /Do not stop corosync yet.\nNode n1 reports that ENOSPC/)
  })

  it('is reported as a warning until it has free space again', () => {
    const world = started()
    const statuses = [{ isDiskFull: true } as const, {}].map(facts => {
      world.say('n2', { do: 'alive', ...facts })
      return checkAmf(AmfManager.contextOf(world.manager)!).status
    })
    assert.deepEqual(statuses, ['warning', 'ok'])
  })
})
