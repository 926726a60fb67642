import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { checkAmf } from '../../../../src/failover/manager/explanations/problems.js'
import { nodeReleasedBy, withholdsExpiry } from '../../../../src/failover/manager/fencing.js'
import { modelOriginOf } from '../../../../src/failover/manager/model/model-origin.js'
import {
  FEATURE_LEVEL,
  V0_1_LEVEL,
  V0_4_LEVEL,
  V0_5_LEVEL,
} from '../../../../src/replication/consensus/feature-rules.js'
import { readModel } from '../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../support/availability/manager-side.js'

const SERVICE = 'service = s {\nnodes = n1 n2\ncomponent = a {\nrun = /a\n}\n}\n'
const DECLARED = `fencing = none\n${SERVICE}`
const WATCHDOGS = ['n1', 'n2'].map(name => `node = ${name} {\nwatchdog = /dev/watchdog\n}\n`).join('')
const TAKEOVER = ['n2 instantiate a']

function running(text: string, level: number = FEATURE_LEVEL, facts = {}): ManagerSide {
  const side = new ManagerSide(text, facts, level).start()
  side.manager.featureLevelChanged(FEATURE_LEVEL)
  return side
}

/** What an agent of this release adds at level 8. */
function currentFacts({ context }: ManagerSide) {
  return { takeover: { leaseMs: 900, ringChangeMs: 500, deviceMs: 0, stopMs: 0, origin: modelOriginOf(context.state) } }
}

const joinAsCurrent = (side: ManagerSide, node: number) => side.join(node, currentFacts(side))

/** The evidence must survive a snapshot. */
function upgraded(side: ManagerSide): ManagerSide {
  side.manager.restore(side.manager.snapshot())
  side.manager.featureLevelChanged(FEATURE_LEVEL)
  return side
}

function loseActive(side: ManagerSide): readonly string[] {
  side.lose(1)
  side.expire('lost safAmfNode=n1')
  return side.obey()
}

function load(side: ManagerSide, text: string): readonly string[] {
  assert.ok(side.submit(2, { do: 'replace', model: readModel(text) }).isDone)
  return side.obey()
}

const kindsOf = (side: ManagerSide) => checkAmf(side.context).problems.map(({ kind, name }) => `${kind} ${name}`)

describe('a new model without a choice of fencing', () => {
  it('runs its services, and fails the check', () => {
    const takeover = { leaseMs: 900, ringChangeMs: 500, deviceMs: 0, stopMs: 0 }
    const side = running(SERVICE, FEATURE_LEVEL, { takeover })
    assert.deepEqual(kindsOf(side), ['fencing_missing n1', 'fencing_missing n2'])
    assert.match(checkAmf(side.context).problems[0]!.explanation.join(' '), /'fencing = none'.*confirm-down/)
    assert.match(side.explain('safSi=s,safApp=s'), /only after 'corosync-amf confirm-down n1'.*fencing = none/)
  })

  it('takes over from a lost node only after confirm-down, also after a snapshot', () => {
    const side = running(SERVICE)
    side.manager.restore(side.manager.snapshot())
    assert.deepEqual(loseActive(side), [])
    assert.match(side.explain('safSi=s,safApp=s'), /corosync-amf confirm-down n1/)
    side.submit(2, { do: 'confirm-down', node: 'n1' })
    assert.deepEqual(side.obey(), TAKEOVER)
  })

  it('releases no unit early', () => {
    const side = running(SERVICE, FEATURE_LEVEL, { stopHash: 'hash' })
    side.lose(1)
    assert.ok(side.submit(2, { do: 'stop-notice', node: 'n1', hash: 'hash' }).isDone)
    assert.deepEqual(side.obey(), [])
  })

  it('takes over once fencing = none is loaded, but not for a watchdog that the lost node has never armed', () => {
    const side = running(SERVICE)
    loseActive(side)
    assert.deepEqual(load(side, SERVICE + WATCHDOGS), [])
    assert.deepEqual(load(side, DECLARED), TAKEOVER)
  })

  it('counts as new if it was loaded at level 8, before or after the first join', () => {
    const early = new ManagerSide(SERVICE, {}, V0_5_LEVEL)
    early.manager.featureLevelChanged(FEATURE_LEVEL)
    assert.deepEqual(loseActive(early.start()), [])
    const side = new ManagerSide(SERVICE, {}, V0_5_LEVEL)
    for (const node of [1, 2]) joinAsCurrent(side, node)
    side.obey()
    assert.ok(withholdsExpiry(side.context, 'safAmfNode=n1'))
    assert.deepEqual(loseActive(upgraded(side)), [])
  })

  it('takes a watchdog in place of a fence agent only once it is armed', () => {
    const fenced = SERVICE + WATCHDOGS.replaceAll('watchdog = /dev/watchdog', 'fence = /f')
    const side = new ManagerSide(fenced, {}, V0_5_LEVEL)
    for (const node of [1, 2]) joinAsCurrent(side, node)
    side.obey()
    const released = (text: string) => nodeReleasedBy(side.context, readModel(text))
    assert.equal(released(SERVICE + WATCHDOGS), 'n1', 'it may be lost while the load is pending')
    assert.equal(released(fenced.replaceAll('fence = /f', 'fence = /f\nwatchdog = /dev/watchdog')), undefined)
    assert.deepEqual(loseActive(side), [])
    assert.deepEqual([SERVICE + WATCHDOGS, fenced, DECLARED].map(released), ['n1', undefined, undefined])
    for (const node of [1, 2]) side.join(node, { ...currentFacts(side), hasWatchdog: true })
    assert.equal(released(SERVICE + WATCHDOGS), undefined)
  })

  it('stays new when an agent of 0.5.0 joins later', () => {
    const side = new ManagerSide(SERVICE, {}, V0_5_LEVEL)
    joinAsCurrent(side, 1)
    side.join(2)
    side.submit(1, { do: 'alive', ...currentFacts(side) })
    side.obey()
    assert.deepEqual(loseActive(upgraded(side)), [])
  })
})

describe('a model with a choice of fencing', () => {
  it('takes over after the lease with fencing = none, or with an armed watchdog', () => {
    for (const side of [running(DECLARED), running(SERVICE + WATCHDOGS, FEATURE_LEVEL, { hasWatchdog: true })]) {
      assert.deepEqual(kindsOf(side), [])
      assert.deepEqual(loseActive(side), TAKEOVER)
    }
  })

  it('does not accept split brain by fencing = none', () => {
    assert.deepEqual(loseActive(running(DECLARED, FEATURE_LEVEL, { quorum: 'split' })), [])
  })

  it('still awaits the fence agent of a node that has one', () => {
    assert.deepEqual(loseActive(running(`${DECLARED}node = n1 {\nfence = /f\n}`)), [])
  })
})

describe('a model that an earlier release has stored without a choice of fencing', () => {
  it('keeps failing over, even if it is loaded again, and fails the check', () => {
    for (const level of [V0_1_LEVEL, V0_4_LEVEL, V0_5_LEVEL]) {
      const side = running(SERVICE, level)
      load(side, SERVICE)
      assert.deepEqual(kindsOf(side), ['fencing_missing n1', 'fencing_missing n2'])
      assert.deepEqual(loseActive(side), TAKEOVER)
    }
  })

  it('keeps failing over after its agents were upgraded at level 8, unless it has changed since', () => {
    for (const [text, orders] of [
      [SERVICE, TAKEOVER],
      [`startup_timeout = 9000\n${SERVICE}`, []],
    ] as const) {
      const side = new ManagerSide(SERVICE, {}, V0_5_LEVEL).start()
      for (const node of [1, 2, 1]) side.submit(node, { do: 'alive', ...currentFacts(side) })
      load(side, text)
      side.submit(2, { do: 'alive', ...currentFacts(side) })
      assert.equal(withholdsExpiry(side.context, 'safAmfNode=n1'), false)
      const warning = checkAmf(side.context).problems[0]!.explanation.join(' ')
      assert.equal(/confirm-down/.test(warning), orders.length === 0)
      assert.deepEqual(loseActive(upgraded(side)), orders)
    }
  })

  it('stays inherited if 0.5.0 has changed it, through a full stop and many reports of upgraded agents', () => {
    const side = new ManagerSide(SERVICE, {}, V0_5_LEVEL).start()
    side.submit(1, { do: 'alive', ...currentFacts(side) })
    load(side, `startup_timeout = 9000\n${SERVICE}`)
    for (let stop = 0; stop < 2; stop++) {
      for (const node of [1, 2]) side.submit(node, { do: 'leave' })
      side.manager.restarted()
      for (const node of [1, 2]) assert.ok(joinAsCurrent(side, node).isDone)
      side.obey()
    }
    assert.deepEqual(loseActive(upgraded(side)), TAKEOVER)
  })

  it('gets its declaration without a restart', () => {
    const side = running(SERVICE, V0_5_LEVEL)
    assert.deepEqual([load(side, DECLARED), kindsOf(side)], [[], []])
  })

  it('does not pass its exemption on to a changed model', () => {
    const side = running(SERVICE, V0_5_LEVEL)
    load(side, `startup_timeout = 9000\n${SERVICE}`)
    assert.deepEqual(loseActive(side), [])
  })
})
