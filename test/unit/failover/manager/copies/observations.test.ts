// The manager's rule for copies from feature level 6 on. The service runs on n1, and n3 has the copy.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { ReportedObservation } from '../../../../../src/failover/manager/copies/evidence-codec.js'
import { probeIdOf } from '../../../../../src/failover/manager/copies/probe-rounds.js'
import { explainAmf } from '../../../../../src/failover/manager/explanations/explain.js'
import { checkAmf } from '../../../../../src/failover/manager/explanations/problems.js'
import { runStateLines } from '../../../../../src/failover/manager/explanations/run-state-lines.js'
import { needsFence } from '../../../../../src/failover/manager/fencing.js'
import { AmfManager } from '../../../../../src/failover/manager/manager.js'
import { digestOf } from '../../../../../src/failover/manager/model/model-copies.js'
import type { Observation } from '../../../../../src/failover/manager/state.js'
import { FEATURE_LEVEL, V0_2_LEVEL } from '../../../../../src/replication/consensus/feature-rules.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../../support/availability/manager-side.js'

const SERVICE =
  'fencing = none\nservice = s {\nnodes = n1 n2 n3\ncomponent = a {\nstart = /a\nstop = /b\nmonitor = /c\n}\n}\n'
const FENCED = `${SERVICE}${[1, 2, 3].map(node => `node = n${node} {\nfence = fence_x\n}\n`).join('')}`
const ADDRESS = SERVICE.replace(/start.*\/c/s, 'address = 192.0.2.1/24')
const [N1, N3, INSTANCE] = ['safAmfNode=n1', 'safAmfNode=n3', 'safSi=s,safApp=s']
const unitOn = (node: number): string => `safSu=s-n${node},safSg=s,safApp=s`
const COPY = `safComp=a,${unitOn(3)}`
const RUNNING: Observation = { state: 'running', evidence: 'its monitor succeeds' }
const UNKNOWN: Observation = { state: 'unknown', evidence: 'its monitor has timed out' }
const STOPPED: Observation = { state: 'stopped', evidence: 'its monitor exits with 1' }
const TAKEOVER = ['n2 instantiate a']

function started(text = SERVICE, level: number = FEATURE_LEVEL, facts = {}): ManagerSide {
  const side = new ManagerSide(text, { probed: digestOf(readModel(text)), ...facts }, level).start()
  for (const node of text === ADDRESS ? [1, 2, 3] : []) side.submit(node, { do: 'fitness', unit: unitOn(node) })
  side.obey()
  return side
}

function report(side: ManagerSide, observation: ReportedObservation & Observation, node = 3): void {
  side.submit(node, { do: 'copies', observed: { [side.component('a', node)]: observation } })
}

function reportOlder(side: ManagerSide, fields = {}): void {
  side.submit(3, { do: 'copies', copies: [], probed: probeIdOf(side.manager.state!), ...fields })
}

function reportAddress(side: ManagerSide, isTaken: boolean): void {
  side.submit(3, { do: 'fitness', unit: unitOn(3), ...(isTaken && { link: 'taken', isTaken }) })
}

function outlastLease(side: ManagerSide, node = 3): void {
  side.lose(node)
  side.expire(`lost safAmfNode=n${node}`)
}

/** Returns the orders that follow when the active node leaves. */
function failOver(side: ManagerSide): readonly string[] {
  side.submit(1, { do: 'leave' })
  return side.obey()
}

describe('a container component in an unknown state, whose container engine has crashed,', () => {
  function crashed(): ManagerSide {
    const side = started(SERVICE.replace('component = a', 'component = engine {\nrun = /e\n}\ncomponent = a'))
    side.crash('engine', 1)
    for (const isInconclusive of [false, true]) {
      const [{ number }] = side.manager.ordersOf({ nodeId: 1, pid: 1 }) as [never]
      side.submit(1, { do: 'answer', number, isDone: false, isInconclusive })
    }
    return side
  }

  it('restarts on the same node after the engine', () => {
    assert.deepEqual(crashed().obey(), ['n1 cleanup engine', 'n1 instantiate engine', 'n1 instantiate a'])
  })

  it('needs a successful cleanup before it moves to another node', () => {
    const side = crashed()
    side.fails = order => order === 'n1 instantiate engine' || order === 'n1 cleanup a'
    assert.doesNotMatch(side.obey().join(), /n[23]/)
    side.fails = () => false
    side.expire('cleanup')
    assert.deepEqual(side.obey(), ['n1 cleanup a', 'n2 instantiate engine', 'n2 instantiate a'])
  })
})

describe('a failed cleanup of a component that never started successfully', () => {
  it('blocks the service, but gets the node fenced only once the node is lost', () => {
    const side = started(FENCED)
    side.submit(1, { do: 'leave' })
    const orders = () => side.manager.ordersOf({ nodeId: 2, pid: 2 })
    for (let [order] = orders(); order !== undefined; [order] = orders()) {
      const isCleanup = order.kind === 'cleanup'
      side.submit(2, {
        do: 'answer',
        number: order.number,
        isDone: false,
        isInconclusive: isCleanup,
        hasNotRun: isCleanup,
      })
    }
    assert.deepEqual([side.obey(), side.submit(3, { do: 'fence', node: 'n2' }).isDone], [[], false])
    assert.match(side.explain(INSTANCE), /corosync-amf repair s-n2/)
    side.lose(2)
    assert.ok(side.submit(3, { do: 'fence', node: 'n2' }).isDone)
  })
})

describe('a stray copy of a component on a standby node', () => {
  it('delays a new configuration that removes that node from the service, or renames the component', () => {
    for (const text of [SERVICE.replace(' n3', ''), SERVICE.replace('= a', '= b')]) {
      const side = started()
      report(side, RUNNING)
      side.submit(1, { do: 'replace', model: readModel(text) })
      assert.deepEqual(side.obey(), [])
      assert.ok(side.manager.catalog!.components.has(COPY))
      report(side, STOPPED)
      side.obey()
      assert.ok(!side.manager.catalog!.components.has(COPY))
    }
  })

  for (const observation of [RUNNING, UNKNOWN]) {
    it(`blocks a takeover while its state is "${observation.state}", but gets no node fenced`, () => {
      const side = started(FENCED)
      report(side, observation)
      assert.deepEqual([side.obey(), failOver(side), needsFence(side.context, N3)], [[], [], false])
      report(side, STOPPED)
      assert.deepEqual(side.obey(), TAKEOVER)
    })
  }

  it('gets its node fenced if its cleanup has failed', () => {
    const side = started(FENCED)
    report(side, { ...RUNNING, isStuck: true })
    assert.deepEqual([failOver(side), needsFence(side.context, N3)], [[], true])
  })

  it('blocks a start on that same node only while it is known to be running', () => {
    const side = started()
    report(side, RUNNING, 2)
    assert.deepEqual(failOver(side), [])
    report(side, UNKNOWN, 2)
    assert.deepEqual(side.obey(), TAKEOVER)
  })

  it('is reported only once', () => {
    for (const observation of [RUNNING, STOPPED, { ...RUNNING, isStuck: true } as const]) {
      const side = started()
      const isNews = (): boolean => side.context.copies.isNews(N3, { observed: { [COPY]: observation } })
      assert.equal(isNews(), true)
      report(side, observation)
      assert.equal(isNews(), false)
    }
  })

  it('is explained with its evidence, and with the command that resolves it', () => {
    const side = started()
    report(side, STOPPED, 2)
    report(side, UNKNOWN)
    assert.match(
      runStateLines(side.context, INSTANCE).join('\n'),
      /n1.* running \(.*\n.*n2.* stopped \(last evidence: its monitor exits with 1.*\n.*n3.* unknown \(last evidence: its monitor has timed out/,
    )
    assert.ok(checkAmf(side.context).problems.some(({ kind }) => kind === 'possible_copy'))
    failOver(side)
    assert.match(side.explain(INSTANCE), /n3 may have a copy.*timed out.*probe = no/s)
    outlastLease(side)
    assert.match(side.explain(INSTANCE), /corosync-amf confirm-down n3/)
  })
})

describe('an absent node that had a stray copy of a component', () => {
  const ends: Record<string, (side: ManagerSide) => unknown> = {
    'an administrator confirms that it is down': side => side.submit(2, { do: 'confirm-down', node: 'n3' }),
    'it returns and reports the copy as stopped': side => side.join(3, { observed: { [COPY]: STOPPED } }),
  }
  for (const [name, end] of Object.entries(ends)) {
    it(`blocks a takeover, even after its lease and watchdog have timed out, until ${name}`, () => {
      for (const hasWatchdog of [false, true]) {
        const side = started(SERVICE, FEATURE_LEVEL, { hasWatchdog })
        report(side, RUNNING)
        outlastLease(side)
        assert.deepEqual(failOver(side), [])
        end(side)
        assert.deepEqual(side.obey(), TAKEOVER)
      }
    })
  }

  it('is fenced immediately if it is lost, and blocks a takeover until the fencing succeeds', () => {
    for (const isDone of [false, true]) {
      const side = started(FENCED)
      report(side, RUNNING)
      side.lose(3)
      side.submit(2, { do: 'fenced', number: side.submit(2, { do: 'fence', node: 'n3' }).claim!, isDone })
      assert.deepEqual(failOver(side), isDone ? TAKEOVER : [])
    }
  })

  it('is given time to return before it is fenced if it left cleanly', () => {
    const side = started(FENCED)
    side.submit(3, { do: 'leave', observed: { [COPY]: RUNNING } })
    assert.deepEqual([failOver(side), needsFence(side.context, N3)], [[], false])
    side.expire('strays')
    assert.deepEqual([side.obey(), needsFence(side.context, N3)], [[], true])
  })

  it('blocks nothing if it stopped the copy before it left', () => {
    const side = started(FENCED)
    report(side, RUNNING)
    side.submit(3, { do: 'leave', observed: { [COPY]: STOPPED } })
    assert.deepEqual([failOver(side), needsFence(side.context, N3), side.timer('strays')], [TAKEOVER, false, undefined])
  })

  it('also blocks a takeover if the stray component is a floating address', () => {
    const side = started(ADDRESS)
    reportAddress(side, true)
    outlastLease(side)
    assert.deepEqual(failOver(side), [])
    side.submit(2, { do: 'confirm-down', node: 'n3' })
    assert.deepEqual(side.obey(), TAKEOVER)
  })
})

describe('a crashed component whose stop and monitor both fail', () => {
  /** Fails the pending order of n1, and returns its kind. */
  function fail(side: ManagerSide): string | undefined {
    const { order } = side.manager.state!.components.get(side.component('a', 1))!
    if (order) side.submit(1, { do: 'answer', number: order.number, isDone: false, isInconclusive: true })
    return order?.kind
  }

  function crashed(text: string, level?: number): ManagerSide {
    const side = started(text, level)
    side.crash('a', 1)
    assert.equal(fail(side), 'cleanup')
    return side
  }

  it('restarts on the same node, except in an older cluster (below feature level 6)', () => {
    const side = crashed(FENCED)
    assert.deepEqual([needsFence(side.context, N1), side.obey()], [false, ['n1 instantiate a']])
    assert.deepEqual(failOver(side), TAKEOVER)
    assert.deepEqual(crashed(FENCED, V0_2_LEVEL).obey(), [])
  })

  it('gets its node fenced when the restart attempts are exhausted, and starts nowhere else', () => {
    const side = crashed(FENCED)
    const kinds = Array.from({ length: 5 }, () => fail(side))
    assert.deepEqual(kinds, ['instantiate', 'cleanup', 'instantiate', 'cleanup', undefined])
    assert.deepEqual([side.obey(), needsFence(side.context, N1)], [[], true])
  })

  it('is not taken over at lease expiry if its node is lost during the restart', () => {
    const side = crashed(SERVICE)
    outlastLease(side, 1)
    assert.deepEqual(side.obey(), [])
    side.submit(2, { do: 'confirm-down', node: 'n1' })
    assert.deepEqual(side.obey(), TAKEOVER)
  })
})

describe("the upgrade of the availability manager's state from the format of version 0.2.0", () => {
  type Step = (side: ManagerSide) => unknown
  const fields: Record<string, readonly [set: Step, clear: Step]> = {
    strays: [
      side => {
        side.submit(3, { do: 'leave' })
        side.submit(3, { do: 'strays', node: 'n3', components: [COPY] })
      },
      side => side.join(3),
    ],
    isStray: [
      side => side.join(3, { failed: [{ component: COPY, reason: 'it hangs' }] }),
      side => side.expire('cleanup'),
    ],
    copies: [side => reportOlder(side, { copies: [COPY] }), reportOlder],
    unprobed: [side => side.join(3, { probed: 'older' }), reportOlder],
    lingering: [
      side => {
        side.join(3, { probed: 'older' })
        failOver(side)
        for (let round = 0; round < 2; round++) reportOlder(side, { lingering: [COPY] })
      },
      reportOlder,
    ],
    isTaken: [side => reportAddress(side, true), side => reportAddress(side, false)],
  }
  for (const [field, [set, clear]] of Object.entries(fields)) {
    it(`converts the old field "${field}" into a record of a possibly running component, which blocks a takeover`, () => {
      const side = started(field === 'isTaken' ? ADDRESS : SERVICE, V0_2_LEVEL)
      const hasField = (): boolean =>
        new RegExp(`"${field}":(true|\\["saf)`).test(`${Buffer.from(side.manager.snapshot())}`)
      set(side)
      assert.equal(hasField(), true)
      side.manager.featureLevelChanged(FEATURE_LEVEL)
      assert.deepEqual([failOver(side), hasField()], [[], false])
      side.manager.restore(side.manager.snapshot())
      clear(side)
      assert.deepEqual(side.obey().slice(-1), TAKEOVER)
    })
  }
})

describe('an availability agent of version 0.2.0 in a newer cluster (feature level 6)', () => {
  for (const field of ['copies', 'lingering']) {
    it(`blocks a takeover while it reports a stray copy of a component in the old field "${field}"`, () => {
      const side = started()
      reportOlder(side, { [field]: [COPY] })
      assert.deepEqual(failOver(side), [])
      reportOlder(side)
      assert.deepEqual(side.obey(), TAKEOVER)
    })
  }

  it('clears a stray copy of a component that survived its stop only by reporting a new check', () => {
    const side = started()
    reportOlder(side, { lingering: [COPY] })
    side.submit(3, { do: 'copies', copies: [] })
    assert.deepEqual(failOver(side), [])
  })

  it('does not block a takeover by reporting a stray copy whose monitor can never fail', () => {
    const side = started(SERVICE.replace('/c', '/bin/true'))
    reportOlder(side, { lingering: [COPY] })
    assert.deepEqual(failOver(side), TAKEOVER)
  })
})

describe('a planned move or restart of a service', () => {
  const COMMANDS = [
    { do: 'administer', operation: 'swap', name: INSTANCE },
    { do: 'swap', name: INSTANCE, to: 'n2' },
    { do: 'administer', operation: 'restart', name: unitOn(1) },
  ] as const

  it('is refused while a lost node may run a stray copy of it, because the service could not start again', () => {
    const side = started()
    report(side, RUNNING)
    outlastLease(side)
    for (const command of COMMANDS) assert.match(side.submit(1, command).reason!, /n3 may (have a copy|be active)/)
    assert.deepEqual(side.obey(), [])
  })

  it('is refused while the monitor of a third node hangs, and accepted once it reports a stop', () => {
    for (const command of COMMANDS) {
      const side = started()
      report(side, UNKNOWN)
      assert.match(side.submit(1, command).reason ?? '', /node n3 may have a copy: its monitor has timed out/)
      assert.deepEqual(side.obey(), [])
      report(side, STOPPED)
      assert.ok(side.submit(1, command).isDone)
    }
  })

  it('is refused while a lost node may be quorate, except for a restart on the same node or in an older cluster', () => {
    for (const level of [FEATURE_LEVEL, V0_2_LEVEL]) {
      const side = started(SERVICE, level, { quorum: 'split' })
      outlastLease(side)
      assert.ok(side.submit(1, COMMANDS[2]).isDone)
      assert.equal(side.obey().at(-1), 'n1 instantiate a')
      assert.equal(side.submit(1, COMMANDS[0]).isDone, level === V0_2_LEVEL)
    }
  })

  it('does not fail back until the preferred node can start the service', () => {
    const side = new ManagerSide(SERVICE, {}, FEATURE_LEVEL)
    Object.assign(side.context.groupOf(unitOn(1)).group, { isAdjusted: true })
    side.start()
    side.submit(1, COMMANDS[0])
    side.obey()
    report(side, UNKNOWN)
    assert.ok(!side.submit(1, { do: 'administer', operation: 'adjust', name: 'safSg=s,safApp=s' }).isDone)
    side.expire('adjust')
    assert.deepEqual(side.obey(), [])
    report(side, STOPPED)
    side.expire('adjust')
    assert.equal(side.obey().at(-1), 'n1 instantiate a')
  })

  it('is refused while the monitor on the target node hangs', () => {
    const side = started()
    report(side, UNKNOWN, 2)
    assert.match(side.submit(1, COMMANDS[0]).reason ?? '', /node n2 may have a copy: its monitor has timed out/)
    assert.deepEqual(side.obey(), [])
  })

  it('is refused if a dependent service could not start again', () => {
    const side = started(SERVICE + SERVICE.replace(/.*= s /s, 'service = web ').replace('= a', '= b'))
    const web = side.context.catalog.instances.get('safSi=web,safApp=web')!
    Object.assign(web, { needed: [{ dn: INSTANCE, toleranceMs: 0 }] })
    side.submit(3, { do: 'copies', observed: { [side.component('b', 3)]: UNKNOWN } })
    for (const command of COMMANDS)
      assert.match(side.submit(1, command).reason ?? '', /^the dependent safSi=web,safApp=web could not start again/)
    assert.deepEqual(side.obey(), [])
  })

  it('is refused while the target or a third node has a stray copy whose stop has failed', () => {
    for (const command of COMMANDS) {
      for (const node of [2, 3]) {
        const side = started()
        report(side, { ...RUNNING, hasStopFailed: true }, node)
        const { reason = '', isPending } = side.submit(1, command)
        assert.match(reason, new RegExp(`node n${node} may have a copy: its monitor succeeds, and its stop has failed`))
        assert.deepEqual([isPending, side.obey()], [undefined, []])
        report(side, STOPPED, node)
        assert.ok(side.submit(1, command).isDone)
      }
    }
  })

  it('stops nothing until a node that has just joined has checked for stray copies of the service', () => {
    for (const observed of [undefined, { [COPY]: UNKNOWN }, { [COPY]: RUNNING }]) {
      const side = started()
      side.join(3, { probed: 'older', observed })
      assert.deepEqual([side.submit(1, COMMANDS[1]).isPending, side.obey()], [true, []])
      reportOlder(side)
      assert.ok(side.submit(1, COMMANDS[1]).isDone)
      assert.deepEqual(side.obey().slice(-1), TAKEOVER)
    }
  })

  it('stops nothing while an agent is stopping a stray copy of a systemd unit', () => {
    const side = started(SERVICE.replace(/start.*\/c/s, 'systemd = a.service'))
    report(side, RUNNING)
    assert.deepEqual([side.submit(1, COMMANDS[1]).isPending, side.obey()], [true, []])
  })

  it('starts the service only after a stray copy that an older agent reports has stopped', () => {
    const side = started()
    side.join(3, { copies: [COPY] })
    assert.ok(side.submit(1, COMMANDS[1]).isDone)
    assert.doesNotMatch(side.obey().join(), /instantiate/)
    reportOlder(side)
    assert.deepEqual(side.obey(), TAKEOVER)
  })

  it('is accepted despite a stray copy that its agent has not yet tried to stop', () => {
    for (const command of COMMANDS) {
      const side = started()
      report(side, RUNNING)
      assert.ok(side.submit(1, command).isDone)
    }
  })
})

describe('the output of corosync-amf explain', () => {
  const explained = (side: ManagerSide): string => explainAmf(side.manager.state!, INSTANCE)!.join(' ')

  it("names another service's failed cleanup if that makes a takeover wait for confirm-down", () => {
    const side = started(SERVICE + SERVICE.replace(/.*= s /s, 'service = db ').replace('= a', '= b'))
    side.fails = order => order === 'n1 cleanup b'
    side.crash('b', 1)
    side.obey()
    outlastLease(side, 1)
    assert.match(
      explained(side),
      /may still run its components, because the cleanup of component b of db-n1 has failed/,
    )
  })

  it('does not describe a stopped unit as running', () => {
    assert.match(started().explain(unitOn(3)), /^Unit s-n3 is on node n3 and has no assignment/)
  })

  it('uses the name of the service in the command that ends maintenance mode', () => {
    const side = started(SERVICE, FEATURE_LEVEL, { held: [] })
    assert.ok(side.submit(1, { do: 'maintenance', name: INSTANCE, isOn: true }).isDone)
    assert.match(side.explain(INSTANCE), /corosync-amf maintenance off s$/m)
  })

  it('describes how to bypass a standby whose commands hang, and warns that it will be fenced after it leaves', () => {
    const side = started(FENCED)
    report(side, UNKNOWN)
    assert.match(explained(side), /If its commands hang, stop corosync .* corosync-amf confirm-down n3/)
    side.submit(3, { do: 'leave' })
    assert.match(explained(side), /n3 has no agent.* it is fenced after 30 s without an agent/)
    assert.deepEqual(failOver(side), [])
    side.submit(2, { do: 'confirm-down', node: 'n3' })
    assert.deepEqual(side.obey(), TAKEOVER)
  })
})

describe('the stored evidence on whether a standby runs a stray copy of a component', () => {
  const DOWN = { state: 'stopped', evidence: 'the node was fenced or confirmed down' }
  const REPORTED = { state: 'unknown', evidence: 'its agent has reported a possible copy' }
  const textOf = (manager: AmfManager) => Buffer.from(manager.snapshot()).toString()
  const storedOf = (manager: AmfManager) => new Map(JSON.parse(textOf(manager)).observations.map)
  const OTHER = `safComp=a,${unitOn(2)}`

  /** n3 was confirmed down, and n2 may have a copy. */
  function withEvidence(level: number): ManagerSide {
    const side = started(SERVICE, level)
    report(side, RUNNING)
    outlastLease(side)
    side.submit(2, { do: 'confirm-down', node: 'n3' })
    side.submit(2, { do: 'copies', copies: [OTHER] })
    return side
  }

  function restored(snapshot: Uint8Array, level: number): AmfManager {
    const manager = new AmfManager()
    manager.featureLevelChanged(level)
    manager.restore(snapshot)
    return manager
  }

  it('consists only of a text in an older cluster (feature level 6)', () => {
    const stored = storedOf(withEvidence(6).manager)
    assert.equal(JSON.stringify([stored.get(COPY), stored.get(OTHER)]), JSON.stringify([DOWN, REPORTED]))
  })

  it('consists of a reason code and a text in a current cluster (feature level 7)', () => {
    const stored = storedOf(withEvidence(7).manager)
    assert.deepEqual(stored.get(COPY), { ...DOWN, code: 'node_down' })
    assert.deepEqual(stored.get(OTHER), { ...REPORTED, code: 'reported_copy' })
  })

  it('is the same after a log replay as after loading a snapshot from before or after a cluster upgrade', () => {
    const { manager } = withEvidence(6)
    const loaded = [restored(manager.snapshot(), 6), restored(manager.snapshot(), 7)]
    assert.equal(textOf(loaded[0]!), textOf(manager))
    for (const each of [manager, ...loaded]) each.featureLevelChanged(7)
    for (const each of [...loaded, restored(manager.snapshot(), 7)]) {
      assert.deepEqual(each.state!.observations, manager.state!.observations)
      assert.equal(textOf(each), textOf(manager))
    }
  })

  it('keeps its reason code, whatever its text says', () => {
    const text = textOf(withEvidence(7).manager).replace(DOWN.evidence, 'it is down')
    assert.equal(restored(Buffer.from(text), 7).state!.observations!.get(COPY)!.code, 'node_down')
  })

  it("ignores the reason code in an agent's report, since version 0.3.0 would ignore that code too", () => {
    const side = started(SERVICE, 6)
    report(side, { ...UNKNOWN, code: 'reported_copy' })
    assert.deepEqual(side.manager.state!.observations!.get(COPY), UNKNOWN)
  })
})

describe('a component stop that fails while its processes still run', () => {
  for (const [level, isKillDue] of [
    [6, undefined],
    [7, true],
  ] as const) {
    it(`gets ${isKillDue ? 'a' : 'no'} "SIGKILL follows" flag in the event history of ${isKillDue ? 'a current' : 'an older'} cluster`, () => {
      const side = started(SERVICE, level)
      side.submit(1, { do: 'administer', operation: 'lock', name: unitOn(1) })
      const [{ number }] = side.manager.ordersOf({ nodeId: 1, pid: 1 }) as [never]
      side.submit(1, { do: 'answer', number, isDone: false, reason: 'it hangs', isKillDue: true })
      assert.equal(side.manager.state!.events.find(({ what }) => what === 'refused')!.isKillDue, isKillDue)
    })
  }
})
