import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NodeTimes } from '../../../../src/failover/agent/leases/node-times.js'
import type { AgentFacts } from '../../../../src/failover/manager/node-agents.js'
import { FEATURE_LEVEL, RULE_LEVELS } from '../../../../src/replication/consensus/feature-rules.js'
import { ManagerSide } from '../../../support/availability/manager-side.js'

const service = (name: string, keys: string) =>
  `service = ${name} {\nnodes = n1 n2\ncomponent = ${name} {\n${keys}\n}\n}\n`
const SLOW = 'run = /db\ncleanup = /stop\nstop_timeout = 60000'
const SERVICES = service('web', 'run = /web') + service('db', SLOW)
const FENCE = 'node = n1 {\nfence = /fence\n}\n'
const WEB = 'safSu=web-n1,safSg=web,safApp=web'
const FACTS = { endsWithinMs: 61_000, unitWaits: { [WEB]: 1000 }, stopHash: 'first' }
const NOTICE = { do: 'stop-notice', node: 'n1', hash: 'first' } as const
const OLD_LEVEL = RULE_LEVELS.earlyRelease - 1

/** Both services are active on n1. */
function started(text = SERVICES, facts: AgentFacts = {}, level: number = FEATURE_LEVEL): ManagerSide {
  const side = new ManagerSide(text.replace(/^(safAmfCluster.*\n)?/, '$&fencing = none\n'), {}, level)
  side.join(1, { ...FACTS, ...facts })
  side.join(2, { quorum: facts.quorum ?? 'majority' })
  side.obey()
  return side
}

describe('the units of a lost node', () => {
  it('are released each after its own wait, and the node stays lost until the longest', () => {
    const side = started()
    side.lose(1)
    assert.match(side.explain(WEB), /the components of unit web-n1 stop within 1 s of the loss/)
    side.expire('units within 1000')
    assert.deepEqual(side.obey(), ['n2 instantiate web'])
    assert.match(side.explain('safAmfNode=n1'), /is lost .* its components stop within 61 s/)
    side.expire('lost')
    assert.deepEqual(side.obey(), ['n2 instantiate db'])
  })

  it('start elsewhere only after the instances that they need, even if they are released earlier', () => {
    const unit = (name: string, node: string) =>
      `safSu = ${name}-${node} {\nsaAmfSUHostedByNode = ${node}\nsafComp = ${name} {\nsaAmfCompCategory = local\n` +
      `saAmfCompCapability = x_active_or_y_standby\nsaAmfCompInstantiateCmd = /run\nsaAmfCompCsTypes {\n${name}\n}\n}\n}\n`
    const group = (name: string, more = '') =>
      `safSg = ${name} {\nsaAmfSGRedundancyModel = 2n\n${unit(name, 'n1')}${unit(name, 'n2')}}\n` +
      `safSi = ${name} {\nsaAmfSIProtectedbySG = ${name}\nsafCsi = p {\nsaAmfCSTypeName = ${name}\n}\n${more}}\n`
    const application = `safApp = a {\n${group('disk')}${group('app', 'safDepend = disk {\n}\n')}}\n`
    const text = `safAmfCluster = c {\nsafAmfNode = n1 {\n}\nsafAmfNode = n2 {\n}\n${application}}\n`
    const side = started(text, { unitWaits: { 'safSu=app-n1,safSg=app,safApp=a': 1000 } })
    side.lose(1)
    side.expire('units within 1000')
    assert.deepEqual(side.obey(), [])
    side.expire('lost')
    assert.deepEqual(side.obey(), ['n2 instantiate disk', 'n2 instantiate app'])
  })

  it('wait anew after each heartbeat, for the times that it has', () => {
    const side = started()
    const { number } = side.timer('units')!
    side.submit(1, { do: 'alive', ...FACTS })
    assert.equal(side.submit(2, { do: 'time', number }).isDone, false)
    side.submit(1, { do: 'alive', endsWithinMs: 61_000 })
    assert.equal(side.timer('units'), undefined)
  })

  it('are not released by a timer alone if the lease may have been renewed in memory', () => {
    const side = started(SERVICES, { renewsInMemory: true })
    side.expire('units')
    assert.deepEqual(side.obey(), [])
    side.submit(2, { do: 'time', number: side.timer('units')!.number, isSilent: true })
    assert.deepEqual(side.obey(), ['n2 instantiate web'])
  })

  it('are all released by a stop notice, but only once the agent has left the group', () => {
    const side = started()
    assert.equal(side.submit(2, NOTICE).isDone, true)
    assert.deepEqual(side.obey(), [])
    side.lose(1)
    assert.deepEqual(side.obey(), ['n2 instantiate web, n2 instantiate db'])
    assert.match(side.explain(WEB), /its guard has reported that its components have stopped/)
  })

  it('are not released by the notice of another agent, or of another node', () => {
    for (const facts of [{ stopHash: 'second' }, {}]) {
      const side = started()
      side.join(1, facts)
      side.lose(1)
      for (const node of ['n1', 'n2', 'n9']) assert.equal(side.submit(2, { ...NOTICE, node }).isDone, false)
    }
  })

  const failCleanup = (side: ManagerSide): ManagerSide => {
    side.fails = words => words === 'n1 cleanup db'
    side.crash('db', 1)
    side.obey()
    return side
  }
  for (const [words, create] of Object.entries({
    'it has a fence agent': () => started(SERVICES + FENCE),
    'it has a watchdog': () => started(SERVICES, { hasWatchdog: true }),
    'it has reported a failed cleanup': () => failCleanup(started()),
    'the manager follows the quorum': () => started(SERVICES, { quorum: 'follow' }),
  })) {
    it(`keep the wait of the node if ${words}`, () => {
      const side = create()
      side.expire('units')
      assert.equal(side.manager.hasJoined({ nodeId: 1, pid: 1 }), true)
      side.lose(1)
      side.submit(2, NOTICE)
      assert.deepEqual(side.obey(), [])
      assert.equal(side.context.hasEnded(side.context.catalog.units.get(WEB)!), false)
    })
  }

  it('keep the wait of the node at the level of the previous release, whose state has no new field', () => {
    const side = started(SERVICES, {}, OLD_LEVEL)
    assert.doesNotMatch(new TextDecoder().decode(side.manager.snapshot()), /unitWaits|stopHash|units within/)
    assert.throws(() => side.submit(2, NOTICE), /unknown command/)
  })
})

describe('the wait that an agent announces for a unit', () => {
  const LOCAL = { stopMs: 0, addresses: { goneWithinMs: 0 } }
  const GUARD = { commandTimes: () => new Map<string, number>() }
  const timesOf = (side: ManagerSide, guard = GUARD, watchdogMs?: number, quorum: 'majority' | 'follow' = 'majority') =>
    new NodeTimes('n1', { ms: 8030, decisionMs: undefined, quorum }, guard).read(side.context, watchdogMs, LOCAL)

  it('is that of a node without the slower service, with or without an address', () => {
    for (const keys of ['run = /web', 'address = 192.0.2.100/24']) {
      const { endsWithinMs } = timesOf(started(service('web', keys)))
      assert.deepEqual(timesOf(started(service('web', keys) + service('db', SLOW))).unitWaits, { [WEB]: endsWithinMs })
    }
  })

  it('covers the commands that the guard has from an earlier model', () => {
    const { unitWaits } = timesOf(started(), { ...GUARD, commandTimes: () => new Map([[WEB, 5000]]) })
    assert.equal(unitWaits![WEB], timesOf(started()).unitWaits![WEB]! + 5000)
  })

  it('covers the units that depend on it, even through another node, but not those that it needs', () => {
    const group = (name: string, node: string, needed: string, keys = '') =>
      `safSg = ${name} {\nsaAmfSGRedundancyModel = 2n\nsafSu = ${name} {\nsaAmfSUHostedByNode = ${node}\n` +
      `safComp = c {\nsaAmfCompCategory = local\nsaAmfCompCapability = x_active_or_y_standby\n` +
      `saAmfCompInstantiateCmd = /run\n${keys}saAmfCompCsTypes {\n${name}\n}\n}\n}\n}\n` +
      `safSi = ${name} {\nsaAmfSIProtectedbySG = ${name}\nsafCsi = p {\nsaAmfCSTypeName = ${name}\n}\n` +
      `${needed && `safDepend = ${needed} {\n}\n`}}\n`
    const groups = [
      group('disk', 'n1', ''),
      group('db', 'n2', 'disk'),
      group('app', 'n1', 'db', 'saAmfCompCleanupCmd = /stop\n'),
      group('proxy', 'n1', 'app'),
    ]
    const nodes = 'safAmfNode = n1 {\n}\nsafAmfNode = n2 {\n}\n'
    const side = started(`safAmfCluster = c {\n${nodes}safApp = a {\n${groups.join('')}}\n}\n`)
    assert.deepEqual(Object.keys(timesOf(side).unitWaits!), ['safSu=proxy,safSg=proxy,safApp=a'])
  })

  it('is omitted where the guard would not enforce it, or the manager would ignore it', () => {
    const failed = started()
    failed.fails = order => order === 'n1 cleanup db'
    failed.submit(1, { do: 'error', component: failed.component('db', 1), recovery: 'no_recommendation', reason: '' })
    failed.obey()
    for (const times of [
      timesOf(failed),
      timesOf(started(), GUARD, 5000),
      timesOf(started(), GUARD, undefined, 'follow'),
      timesOf(started(SERVICES + FENCE)),
    ])
      assert.equal(times.unitWaits, undefined)
  })

  it('is shown by explain, with the stop notice', () => {
    const side = started()
    const { leaseMs, stopMs, ...times } = timesOf(side)
    const takeover = { leaseMs, stopMs, ringChangeMs: 8030, deviceMs: 0 }
    side.submit(1, { do: 'alive', ...FACTS, endsWithinMs: times.endsWithinMs, unitWaits: times.unitWaits!, takeover })
    assert.match(
      side.explain('safSi=web,safApp=web'),
      /within 11.5 s:\n.*lease.*\n {2}552 ms as a safety margin\nIf only/,
    )
    assert.match(side.explain('safSi=db,safApp=db'), /within 71.5 s:\n.*\n {2}60 s to stop component db/)
  })
})
