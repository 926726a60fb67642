import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { checkAmf } from '../../../../../src/library/availability/manager/explanations/problems.js'
import {
  FEATURE_LEVEL,
  V0_1_LEVEL,
  V0_4_LEVEL,
  V0_5_LEVEL,
} from '../../../../../src/library/replication/consensus/feature-rules.js'
import { readModel } from '../../../../support/availability/amf-models.js'
import { ManagerSide } from '../../../../support/availability/manager-side.js'

const SERVICE = 'service = s {\nnodes = n1 n2\ncomponent = a {\nrun = /a\n}\n}\n'
const DECLARED = `fencing = none\n${SERVICE}`
const WATCHDOGS = ['n1', 'n2'].map(name => `node = ${name} {\nwatchdog = /dev/watchdog\n}\n`).join('')
const TAKEOVER = ['n2 instantiate a']

function running(text: string, level: number = FEATURE_LEVEL, facts = {}): ManagerSide {
  const side = new ManagerSide(text, facts, level).start()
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

  it('counts as new if the cluster has started at level 4, because the release of a voter was unknown', () => {
    assert.deepEqual(loseActive(running(SERVICE, V0_1_LEVEL)), [])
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
    for (const level of [V0_4_LEVEL, V0_5_LEVEL]) {
      const side = running(SERVICE, level)
      load(side, SERVICE)
      assert.deepEqual(kindsOf(side), ['fencing_missing n1', 'fencing_missing n2'])
      assert.deepEqual(loseActive(side), TAKEOVER)
    }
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
