// Starts on the node whose cleanup has failed. The service is a disk, a server and a proxy, and runs on n1.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { leavesProcesses } from '../../../../src/failover/manager/copies/tracking.js'
import { runStateLines } from '../../../../src/failover/manager/explanations/run-state-lines.js'
import { FEATURE_LEVEL, V0_3_LEVEL, V0_4_LEVEL } from '../../../../src/replication/consensus/feature-rules.js'
import { readModel } from '../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../support/availability/manager-side.js'

const COMPONENTS = ['disk', 'a', 'proxy'].map(
  name => `component = ${name} {\nstart = /${name}\nstop = /s\nmonitor = /m\n}\n`,
)
const SERVICE = `fencing = none\nservice = s {\nnodes = n1 n2 n3\n${COMPONENTS.join('')}}\n`
const [UNIT, INSTANCE] = ['safSu=s-n1,safSg=s,safApp=s', 'safSi=s,safApp=s']
const CLEANUP = ['n1 cleanup a']
const FAILED_ATTEMPT = [...CLEANUP, 'n1 instantiate a', ...CLEANUP]

function inDoubt(text = SERVICE, level: number = FEATURE_LEVEL, facts = {}) {
  const side = new ManagerSide(text, facts, level).start()
  side.doubt = 'inconclusive'
  side.fails = order => /^n1 \w+ a$/.test(order)
  side.crash('a', 1)
  side.obey()
  return side
}

function retry(side: ManagerSide) {
  side.expire('cleanup')
  return side.obey()
}

describe('after the cleanup of a component has failed,', () => {
  it('its start is retried on the same node without new events, and the service stays there on success', () => {
    const side = inDoubt()
    const { length } = side.manager.state!.events
    for (let i = 0; i < 8; i++) assert.deepEqual(retry(side), FAILED_ATTEMPT)
    assert.deepEqual([side.timer('cleanup')!.ms, side.manager.state!.events.length], [15_000, length])
    side.fails = order => order === 'n1 cleanup a'
    assert.deepEqual(retry(side), [...CLEANUP, 'n1 instantiate a', 'n1 instantiate proxy'])
    assert.ok(side.context.isActive(INSTANCE))
  })

  it('a new agent first starts the components that come earlier in the start order', () => {
    const side = inDoubt()
    side.lose(1)
    side.join(1, { failed: [{ component: side.component('a', 1), reason: 'exit code 1' }] })
    assert.deepEqual([...side.obey(), ...retry(side)], ['n1 instantiate disk', ...FAILED_ATTEMPT])
  })

  it('a node that rejoins with two such components starts both of them', () => {
    const side = inDoubt()
    side.fails = order => order.includes('cleanup')
    side.lose(1)
    side.join(1, {
      failed: ['disk', 'a'].map(name => ({ component: side.component(name, 1), reason: '', doubt: 'inconclusive' })),
    })
    assert.deepEqual([...retry(side), ...retry(side)].filter(order => order.includes('instantiate')).length, 3)
    assert.ok(side.context.isActive(INSTANCE))
  })

  it('a container engine that has exited is restarted, although the commands of its container hang', () => {
    const side = inDoubt(SERVICE.replace('start = /disk\nstop = /s', 'run = /engine'))
    side.doubt = 'no_evidence'
    retry(side)
    side.crash('disk', 1)
    assert.deepEqual(side.obey(), ['n1 cleanup disk', 'n1 instantiate disk'])
  })

  it('the container engine is restarted if it exits, but a container that still runs is not started again', () => {
    const side = inDoubt(SERVICE.replace('n3\n', '$&component = engine {\nrun = /engine\n}\n'))
    side.doubt = 'running'
    retry(side)
    side.crash('engine', 1)
    assert.deepEqual([...side.obey(), ...retry(side)], ['n1 cleanup engine', 'n1 instantiate engine', ...CLEANUP])
    side.lose(1)
    side.join(1, { failed: [{ component: side.component('a', 1), reason: '', doubt: 'running' }] })
    assert.deepEqual([...side.obey(), ...retry(side)], ['n1 instantiate engine', 'n1 instantiate disk', ...CLEANUP])
  })

  it('the explanation of the service names the failed cleanup, the preceding error, and the remedy', () => {
    const side = new ManagerSide(SERVICE, {}, FEATURE_LEVEL)
    side.doubt = 'never_up'
    side.fails = order => /^n1 \w+ disk$/.test(order)
    side.reasonOf = order => `${order} has failed`
    const text = side.start().explain(INSTANCE)
    assert.match(
      text,
      /could not be cleaned up \(n1 cleanup disk .* before that: n1 instantiate disk .*\n.*repair s-n1/,
    )
    assert.doesNotMatch(text, /becoming active/)
  })

  it("the service's explanation names an earlier component in the start order that fails to start", () => {
    const side = inDoubt()
    side.fails = order => /^n1 (cleanup a|instantiate disk)$/.test(order)
    side.lose(1)
    side.join(1, { failed: [{ component: side.component('a', 1), reason: '', doubt: 'inconclusive' }] })
    side.obey()
    assert.match(
      side.explain(INSTANCE),
      /takes over when unit s-n1 .*\n.*It needs component disk of s-n1, which has failed/,
    )
  })

  it('a retry that takes longer than its backoff is followed by a short pause', () => {
    const side = inDoubt()
    for (let i = 0; i < 3; i++) retry(side)
    side.expire('cleanup')
    const [{ number }] = side.manager.ordersOf({ nodeId: 1, pid: 1 }) as [never]
    side.submit(1, { do: 'answer', number, isDone: false, doubt: 'inconclusive' })
    retry(side)
    assert.equal(side.timer('cleanup')!.ms, 2000)
  })

  it('its start is not retried while it still runs, before a watchdog reset, or in an older cluster', () => {
    const running = Object.assign(inDoubt(), { doubt: 'running' })
    for (const side of [inDoubt(SERVICE, V0_3_LEVEL), inDoubt(SERVICE, FEATURE_LEVEL, { hasWatchdog: true }), running])
      assert.deepEqual(retry(side), CLEANUP)
  })

  it('its start is not retried once an administrator has requested a stop', () => {
    for (const command of [
      { do: 'administer', operation: 'lock', name: UNIT },
      { do: 'administer', operation: 'shutdown', name: INSTANCE },
      { do: 'withdraw' },
      { do: 'replace', model: readModel(SERVICE.replace('n1 ', '')) },
    ] as const) {
      const side = inDoubt()
      side.submit(1, command)
      assert.deepEqual(retry(side), CLEANUP, command.do)
    }
  })

  it('its start is retried on a node with a fence agent only after fencing has failed', () => {
    const side = inDoubt(`${SERVICE}node = n1 {\nfence = fence_x\n}\n`)
    assert.deepEqual(retry(side), CLEANUP)
    side.submit(2, { do: 'fenced', number: side.submit(2, { do: 'fence', node: 'n1' }).claim!, isDone: false })
    assert.ok([...side.obey(), ...retry(side)].includes('n1 instantiate a'))
  })

  it('the repair command waits for a start in progress, and requires a locked unit if that start succeeded', () => {
    const side = inDoubt()
    const repair = () => side.submit(1, { do: 'administer', operation: 'repaired', name: UNIT })
    const fail = (fields: object) =>
      side.submit(1, {
        do: 'answer',
        number: side.manager.ordersOf({ nodeId: 1, pid: 1 })[0]!.number,
        isDone: false,
        ...fields,
      })
    side.expire('cleanup')
    fail({ doubt: 'inconclusive' })
    assert.ok(repair().isPending)
    fail({ isLaunched: true })
    side.obey()
    assert.match(repair().reason!, /may be running again.*lock s-n1/)
    side.submit(1, { do: 'administer', operation: 'lock', name: UNIT })
    assert.ok(repair().isDone)
  })
})

describe('the repair command for a unit that has recovered by itself', () => {
  const repair = (side: ManagerSide, name = UNIT) => side.submit(1, { do: 'administer', operation: 'repaired', name })
  function recovered(failing: string, level: number = FEATURE_LEVEL) {
    const side = inDoubt(SERVICE, level)
    side.fails = order => order === failing
    retry(side)
    return side
  }

  it('succeeds after a retried start, under any name and repeatedly, and orders no cleanup', () => {
    const side = recovered('n1 cleanup a')
    for (const name of [UNIT, UNIT, 'safAmfNode=n1', 'safSg=s,safApp=s', side.component('a', 1)]) {
      const reason = 's-n1 has recovered by itself, and runs again. The repair has confirmed no stop'
      assert.deepEqual([repair(side, name), side.obey()], [{ isDone: true, reason }, []])
    }
  })

  it('succeeds after a retried cleanup with automatic repair, and does not claim that the unit runs', () => {
    const side = inDoubt()
    Object.assign(side.context.groupOf(UNIT).group, { isRepaired: true })
    side.fails = () => false
    retry(side)
    assert.match(repair(side).reason!, /^s-n1 has recovered by itself, and is enabled again/)
  })

  it('succeeds after retry_after', () => {
    const side = new ManagerSide(SERVICE, {}, FEATURE_LEVEL)
    side.fails = order => order === 'n1 instantiate a'
    side.start().expire('retry')
    assert.ok(repair(side).isDone)
  })

  it('still confirms a stop if the unit has failed again', () => {
    const side = recovered('n1 cleanup a')
    side.fails = order => /^n1 \w+ a$/.test(order)
    side.crash('a', 1)
    side.obey()
    assert.deepEqual(repair(side), { isDone: true })
    assert.ok(side.context.state.components.get(side.component('a', 1))!.order!.isRepair)
  })

  it('is refused for a unit that has never failed, and in an older cluster', () => {
    assert.match(repair(recovered('n1 cleanup a'), UNIT.replace('n1', 'n2')).reason!, /nothing to repair/)
    assert.match(repair(recovered('n1 cleanup a', V0_4_LEVEL)).reason!, /nothing to repair/)
  })
})

describe('a failed cleanup in a service group with two service instances', () => {
  const component = (name: string) =>
    `safComp = ${name} {\nsaAmfCompCategory = local\nsaAmfCompCapability = x_active_or_y_standby\n` +
    `saAmfCompInstantiateCmd = /${name}\nsaAmfCompTerminateCmd = /s\nsaAmfCompCsTypes {\n${name}\n}\n}\n`
  const unit = (node: string) =>
    `safSu = u-${node} {\nsaAmfSUHostedByNode = ${node}\n${component('a')}${component('b')}}\n`
  const instance = (name: string, i: number) =>
    `safSi = ${name} {\nsaAmfSIRank = ${i + 1}\nsafCsi = a {\nsaAmfCSTypeName = a\n}\nsafCsi = b {\nsaAmfCSTypeName = b\n}\n}\n`
  const nodes = ['n1', 'n2', 'n3', 'n4']
  const text =
    `safAmfCluster = c {\n${nodes.map(node => `safAmfNode = ${node} {\n}\n`).join('')}safApp = s {\nsafSg = g {\n` +
    `saAmfSGRedundancyModel = nplusm\nsaAmfSGNumPrefActiveSUs = 2\n${nodes.map(unit).join('')}}\n` +
    `${['w1', 'w2'].map(instance).join('')}}\n}\n`
  const administer = (side: ManagerSide, operation: 'lock' | 'unlock', name: string) =>
    side.submit(1, { do: 'administer', operation, name: `safSi=${name},safApp=s` })
  const activeOn = (side: ManagerSide, node: number) =>
    side.context
      .partsOf({ component: side.component('b', node) })
      .flatMap(part => (part.mayBeActive ? part.instance : []))

  /** On n1, component a has stopped for w2, and starts for w1. The stop of b has yet to finish. */
  function changingWork() {
    const side = new ManagerSide(text, {}, FEATURE_LEVEL)
    administer(side, 'lock', 'w1')
    side.start()
    administer(side, 'lock', 'w2')
    administer(side, 'unlock', 'w1')
    const [first, second] = side.manager.ordersOf({ nodeId: 1, pid: 1 })
    assert.deepEqual([first!.kind, second!.kind], ['terminate', 'terminate'])
    side.submit(1, { do: 'answer', number: first!.number, isDone: true })
    administer(side, 'unlock', 'w2')
    return side
  }

  it('leaves the assignments stable if the unit lacks capacity for all instances that may still be running', () => {
    const side = changingWork()
    Object.assign(side, { doubt: 'inconclusive', fails: (order: string) => order.startsWith('n1') })
    side.obey()
    assert.deepEqual(activeOn(side, 1), ['safSi=w2,safApp=s'])
  })

  it('is retried for its original instance, although the unit has been assigned another one meanwhile', () => {
    const side = changingWork()
    Object.assign(side, { doubt: 'inconclusive', fails: (order: string) => /^n1 (terminate|cleanup) b$/.test(order) })
    side.obey()
    retry(side)
    assert.deepEqual(activeOn(side, 1), ['safSi=w2,safApp=s'])
    assert.ok(['w1', 'w2'].every(name => side.context.isActive(`safSi=${name},safApp=s`)))
  })

  it('leads to no new start if it is unknown which instance may be running', () => {
    const side = new ManagerSide(text, {}, FEATURE_LEVEL)
    Object.assign(side, { doubt: 'inconclusive', fails: (order: string) => order === 'n1 cleanup b' })
    side.join(1, { failed: [{ component: side.component('b', 1), reason: '', doubt: 'inconclusive' }] })
    for (const node of [2, 3, 4]) side.join(node)
    assert.deepEqual([...side.obey(), ...retry(side)], ['n1 cleanup b'])
  })
})

describe('a component whose processes could be tracked on node n1', () => {
  function tracked(level: number = FEATURE_LEVEL) {
    const side = new ManagerSide(SERVICE, {}, level).start()
    side.submit(1, { do: 'copies', tracking: { [side.component('a', 1)]: 'tracked' } })
    return side
  }
  const onStandby = (side: ManagerSide) =>
    leavesProcesses(side.context, side.manager.catalog!.components.get(side.component('a', 2))!)

  it('is assumed to be trackable on node n2 too until its start command changes, except in older clusters', () => {
    assert.equal(onStandby(tracked(V0_3_LEVEL)), undefined)
    for (const [path, expected] of [
      ['/disk', true],
      ['/a', undefined],
    ] as const) {
      const side = tracked()
      side.submit(1, { do: 'replace', model: readModel(SERVICE.replace(path, '/new')) })
      side.obey()
      assert.equal(onStandby(side), expected)
    }
  })

  it('has an inconclusive cleanup on node n2 attributed to a manual restart that was seen on n1', () => {
    const side = tracked()
    side.submit(1, { do: 'copies', tracking: { [side.component('a', 1)]: 'escaped' } })
    side.doubt = 'never_up'
    side.fails = order => /^n2 \w+ a$/.test(order)
    side.submit(1, { do: 'administer', operation: 'swap', name: INSTANCE })
    side.obey()
    assert.match(side.explain(INSTANCE), /s-n2 could not be cleaned up.*as after a restart by hand/)
  })

  it('is reported as untracked, and not restarted, if its monitor succeeds after its processes have exited', () => {
    const side = tracked()
    side.submit(1, { do: 'copies', tracking: { [side.component('a', 1)]: 'escaped' } })
    assert.deepEqual([side.obey(), onStandby(side)], [[], false])
    assert.match(runStateLines(side.context, INSTANCE).join('\n'), /On n1, a .* running .*absence is no evidence/)
  })
})
