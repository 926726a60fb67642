// A reload: when each node reads its file, how and in which order the map changes, and which notifications clients get.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../../src/base/cs-errors.js'
import * as wire from '../../../../../src/base/wire/cfg.js'
import type { MapValue } from '../../../../../src/engine/config/map.js'
import { CHANGES_TOLD_MAX, RELOAD_ERROR_KEY, RELOAD_ERROR_MAX } from '../../../../../src/engine/services/cfg/reload.js'
import { RELOADS_WAITING_MAX } from '../../../../../src/engine/services/cfg/service.js'
import type { ConfigurationRead, MapEntry, ValidConfiguration } from '../../../../../src/engine/services/cfg/types.js'
import { type CfgNode, cfgNodes, request } from '../../../../support/engine/cfg-node.js'
import { FakeCluster } from '../../../../support/engine/fake-ring.js'

const RELOAD = request(7)
const RELOADED = 14

const str = (value: string): MapValue => ({ type: 'str', value })
const u32 = (value: number): MapValue => ({ type: 'u32', value })

function entries(values: Readonly<Record<string, MapValue>>): MapEntry[] {
  return Object.entries(values).map(([key, value]) => ({ key, value }))
}

function valid(
  file: Readonly<Record<string, MapValue>>,
  derived: Readonly<Record<string, MapValue>> = {},
  more: Partial<ValidConfiguration> = {},
): ValidConfiguration {
  return {
    kind: 'valid',
    file: entries(file),
    derived: entries(derived),
    nodes: [],
    ...more,
  }
}

const UNREADABLE: ConfigurationRead = { kind: 'unreadable', problem: 'parser error: x:4: something' }

class Fixture {
  readonly cluster = new FakeCluster()
  readonly nodes: CfgNode[]
  readonly node: CfgNode

  constructor(count = 1, map: Readonly<Record<string, MapValue>> = {}) {
    this.nodes = cfgNodes(this.cluster, count)
    this.node = this.nodes[0]!
    for (const node of this.nodes) for (const [key, value] of Object.entries(map)) node.map.set(key, value)
  }

  run(): void {
    this.cluster.run(this.cluster.rings.at(-1)!)
  }

  /** Orders a reload on the first node, up to the point where files are read. */
  order() {
    const program = this.node.connect()
    program.send(RELOAD)
    this.run()
    return program
  }
}

describe('a configuration reload request', () => {
  it('makes every node read its file, and is answered by the requesting node', () => {
    const fixture = new Fixture(3)
    const program = fixture.order()
    for (const node of fixture.nodes) {
      assert.deepEqual(node.asked, ['readConfiguration'])
      assert.deepEqual(node.lines(), ['notice CFG Config reload requested by node 1'])
    }
    fixture.nodes[1]!.cfg.configurationRead(UNREADABLE)
    assert.equal(program.answers.length, 0)
    fixture.node.cfg.configurationRead(valid({}))
    assert.deepEqual(program.result(), [RELOADED, CsError.OK])
  })

  it('returns the result of the reload on the local node', () => {
    for (const [read, result] of [
      [UNREADABLE, CsError.INVALID_PARAM],
      [{ kind: 'invalid', problem: 'x' }, CsError.INVALID_PARAM],
      [valid({}), CsError.OK],
    ] as const) {
      const fixture = new Fixture()
      const program = fixture.order()
      fixture.node.cfg.configurationRead(read)
      assert.deepEqual(program.result(), [RELOADED, result])
    }
  })

  it('is queued while the file is being read, and all queued requests share the next read', () => {
    const fixture = new Fixture(2)
    const [one, two, three] = [fixture.order(), fixture.order(), fixture.order()]
    assert.deepEqual(fixture.node.asked, ['readConfiguration'])
    fixture.node.lines()
    fixture.node.cfg.configurationRead(UNREADABLE)
    assert.deepEqual(one.result(), [RELOADED, CsError.INVALID_PARAM])
    assert.deepEqual(fixture.node.asked, ['readConfiguration', 'readConfiguration'])
    assert.equal(two.answers.length + three.answers.length, 0)
    fixture.node.cfg.configurationRead(valid({}))
    assert.deepEqual(two.result(), [RELOADED, CsError.OK])
    assert.deepEqual(three.result(), [RELOADED, CsError.OK])
    const requested = fixture.node.lines().filter(line => line.endsWith('requested by node 1'))
    assert.equal(requested.length, 2)
  })

  it('gets two responses if a client sends it twice', () => {
    const fixture = new Fixture()
    const program = fixture.node.connect()
    program.send(RELOAD)
    program.send(RELOAD)
    fixture.run()
    fixture.node.cfg.configurationRead(valid({}))
    fixture.node.cfg.configurationRead(valid({}))
    assert.deepEqual([program.result(), program.result()].flat(), [RELOADED, CsError.OK, RELOADED, CsError.OK])
    assert.equal(program.answers.length, 0)
  })

  it('is carried out even if its client disconnects, and the response is dropped', () => {
    for (const when of ['before it comes back', 'while the file is read'] as const) {
      const fixture = new Fixture()
      const program = fixture.node.connect()
      program.send(RELOAD)
      if (when === 'while the file is read') fixture.run()
      program.disconnect()
      fixture.run()
      fixture.node.cfg.configurationRead(valid({}))
      assert.deepEqual([fixture.node.asked.at(-1), program.answers.length], ['apply', 0], when)
    }
  })

  it('fails with TRY_AGAIN while the ring accepts no messages', () => {
    const fixture = new Fixture(2)
    fixture.cluster.form([1, 2])
    const program = fixture.node.connect()
    program.send(RELOAD)
    assert.deepEqual(program.result(), [RELOADED, CsError.TRY_AGAIN])
  })

  it('is dropped if too many requests are already queued', () => {
    const fixture = new Fixture(2)
    const buf = new Uint8Array(64)
    const source = { nodeId: 2, connection: 1 }
    for (let i = 0; i < RELOADS_WAITING_MAX + 10; i++) {
      const length = wire.writeCfgSource(wire.CfgFunction.reloadConfig, source, buf, 0, true)
      assert.ok(fixture.nodes[1]!.layer.port.send(buf, 0, length, buf, 0, 0))
    }
    fixture.run()
    fixture.node.lines()
    fixture.node.cfg.configurationRead(valid({}))
    assert.equal(fixture.node.lines().length, RELOADS_WAITING_MAX)
  })

  it('fails with TRY_AGAIN if the node exits before it completes', () => {
    const fixture = new Fixture()
    const [reading, waiting] = [fixture.order(), fixture.order()]
    const sent = fixture.node.connect()
    sent.send(RELOAD)
    fixture.node.layer.exit()
    for (const program of [reading, waiting, sent]) {
      assert.deepEqual(program.result(), [RELOADED, CsError.TRY_AGAIN])
    }
    fixture.node.cfg.configurationRead(valid({}))
    assert.equal(fixture.node.applied.length, 0)
  })

  it('fails with NOT_SUPPORTED on a simulated node, which has no file', () => {
    const [node] = cfgNodes(new FakeCluster(), 1, { bare: true })
    const program = node!.connect()
    program.send(RELOAD)
    assert.deepEqual(program.result(), [RELOADED, CsError.NOT_SUPPORTED])
  })
})

describe('a configuration reload', () => {
  const BEFORE = {
    'totem.token': u32(1500),
    'totem.version': u32(2),
    'totem.interface.0.bindnetaddr': str('10.0.0.1'),
    'nodelist.local_node_pos': u32(0),
    'nodelist.node.0.nodeid': u32(1),
    'runtime.config.totem.token': u32(1500),
    'mine.key': str('x'),
    'totem.mykey': str('x'),
  }
  const FILE = { 'nodelist.node.0.nodeid': u32(1), 'totem.token': u32(1700), 'totem.version': u32(2) }
  const DERIVED = { 'nodelist.local_node_pos': u32(0), 'runtime.config.totem.token': u32(1700) }

  function reload(read: ConfigurationRead, before: Readonly<Record<string, MapValue>> = BEFORE) {
    const fixture = new Fixture(1, before)
    const seen = fixture.node.watch()
    fixture.order()
    fixture.node.cfg.configurationRead(read)
    return { seen, node: fixture.node, fixture }
  }

  it('changes cmap keys in the same order as the C daemon', () => {
    const { seen } = reload(valid(FILE, DERIVED))
    assert.deepEqual(seen, [
      'add config.totemconfig_reload_in_progress = 1',
      'add config.reload_in_progress = 1',
      'delete totem.interface.0.bindnetaddr',
      'delete totem.mykey',
      'delete nodelist.local_node_pos',
      'add nodelist.local_node_pos = 0',
      'modify runtime.config.totem.token = 1700',
      'modify totem.token = 1700',
      'add config.reload_status = 1',
      'modify config.totemconfig_reload_in_progress = 0',
      'modify config.reload_in_progress = 0',
    ])
  })

  const told = (node: CfgNode) =>
    node.lines().flatMap(line => (/^notice CFG Config reload: (.*)$/.exec(line) ?? []).slice(1))

  it('logs each changed key', () => {
    const { node } = reload(valid({ ...FILE, 'quorum.expected_votes': u32(3) }, DERIVED))
    assert.deepEqual(told(node), [
      'quorum.expected_votes was added, 3',
      'totem.mykey was removed, was x',
      'totem.token changed from 1500 to 1700',
    ])
    const same = { ...FILE, 'totem.interface.0.bindnetaddr': str('10.0.0.1') }
    assert.deepEqual(told(reload(valid(FILE, DERIVED), { ...same, ...DERIVED }).node), [])
  })

  it('logs a change that needs a restart as pending', () => {
    const link = (address: string, group: string, port: number) => ({
      'totem.interface.0.bindnetaddr': str(address),
      'totem.interface.0.mcastaddr': str(group),
      'totem.interface.0.mcastport': u32(port),
    })
    const [before, after] = [link('10.0.0.1', '239.1.1.1', 5405), link('10.0.0.0', '239.1.1.2', 5407)]
    const lines = [
      'totem.interface.0.bindnetaddr changed from 10.0.0.1 to 10.0.0.0 (takes effect after a restart)',
      'totem.interface.0.mcastaddr changed from 239.1.1.1 to 239.1.1.2 (takes effect after a restart)',
      'totem.interface.0.mcastport changed from 5405 to 5407 (existing links need a restart)',
    ]
    assert.deepEqual(told(reload(valid(after), before).node), lines)
    const nodelist = { 'nodelist.local_node_pos': u32(0), 'nodelist.node.0.ring0_addr': str('10.0.0.1') }
    assert.deepEqual(told(reload(valid({ ...after, ...nodelist }), { ...before, ...nodelist }).node), lines.slice(1))
  })

  it('logs nodelist changes by node id, not by list position', () => {
    const list = (...nodeIds: number[]) =>
      Object.fromEntries(
        nodeIds.flatMap((nodeId, place) => [
          [`nodelist.node.${place}.nodeid`, u32(nodeId)],
          [`nodelist.node.${place}.ring0_addr`, str(`10.0.0.${nodeId}`)],
        ]),
      )
    const read = valid({ ...list(2, 3), 'totem.token': u32(1700) }, { 'nodelist.local_node_pos': u32(0) })
    const before = { ...list(1, 2, 3), 'totem.token': u32(1500), 'nodelist.local_node_pos': u32(1) }
    assert.deepEqual(told(reload(read, before).node), [
      'totem.token changed from 1500 to 1700',
      'node 1: nodeid was removed, was 1',
      'node 1: ring0_addr was removed, was 10.0.0.1',
    ])
  })

  it('logs a limited number of changes, and hides secrets', () => {
    const many = Object.fromEntries(
      Array.from({ length: CHANGES_TOLD_MAX }, (_, i) => [`logging.x${String(i).padStart(2, '0')}`, u32(i)]),
    )
    const before = { 'totem.key': str('old secret') }
    assert.deepEqual(told(reload(valid({ 'totem.key': str('new secret') }), before).node), [
      'totem.key changed from (not shown) to (not shown)',
    ])
    const lines = told(reload(valid(many), before).node)
    assert.equal(lines.length, CHANGES_TOLD_MAX + 1)
    assert.deepEqual([lines[0], lines.at(-1)], ['logging.x00 was added, 0', 'further changes: 1'])
    assert.deepEqual(told(reload(valid({}), before).node), ['totem.key was removed, was (not shown)'])
  })

  it('preserves cmap keys that do not belong to any section of the configuration file', () => {
    const { node } = reload(valid(FILE, DERIVED))
    assert.equal(node.map.getString('mine.key'), 'x')
  })

  it('takes effect after cmap is updated, and before the reload-in-progress flags in cmap are cleared', () => {
    const fixture = new Fixture(1, BEFORE)
    const seen = fixture.node.watch()
    let at = -1
    fixture.node.apply = configuration => {
      at = seen.length
      assert.equal(fixture.node.map.getNumber('totem.token', 'u32'), 1700)
      fixture.node.applied.push(configuration)
    }
    fixture.order()
    fixture.node.cfg.configurationRead(valid(FILE, DERIVED))
    assert.deepEqual([at, seen[at]], [8, 'add config.reload_status = 1'])
  })

  it('only records the error, and clears its in-progress flag, if the file cannot be read', () => {
    const { seen, node } = reload(UNREADABLE)
    assert.deepEqual(seen, [
      'add config.totemconfig_reload_in_progress = 1',
      'add config.reload_error_message = Unable to reload config file: parser error: x:4: something',
      'modify config.totemconfig_reload_in_progress = 0',
    ])
    assert.ok(node.logged.includes('error CFG Unable to reload config file: parser error: x:4: something'))
    assert.ok(!node.asked.includes('apply'))
  })

  const rejected = (reason: string) => [
    'add config.totemconfig_reload_in_progress = 1',
    'add config.reload_in_progress = 1',
    `add config.reload_error_message = ${reason}`,
    'add config.reload_status = 7',
    'modify config.totemconfig_reload_in_progress = 0',
    'modify config.reload_in_progress = 0',
  ]

  it('changes nothing except for recording a failure status if the file is invalid', () => {
    const { seen, node } = reload({ kind: 'invalid', problem: 'Configuration is not valid: too much.' })
    assert.deepEqual(seen, rejected('Configuration is not valid: too much.'))
    assert.ok(node.logged.includes('error CFG Configuration is not valid: too much.'))
    assert.ok(!node.asked.includes('apply'))
  })

  it('changes nothing except for recording a failure status if it would alter links that are in use', () => {
    const fixture = new Fixture(1, BEFORE)
    const seen = fixture.node.watch()
    fixture.node.refusal = 'they are in use'
    fixture.order()
    fixture.node.cfg.configurationRead(valid(FILE, DERIVED))
    assert.deepEqual(seen, rejected('they are in use'))
    const line = 'error CFG they are in use'
    assert.ok(fixture.node.logged.includes(line))
    assert.ok(!fixture.node.asked.includes('apply'))
  })

  it('leaves its failure reason in cmap until a later reload succeeds', () => {
    const { fixture, node } = reload(UNREADABLE)
    fixture.order()
    assert.ok(node.map.has(RELOAD_ERROR_KEY))
    node.cfg.configurationRead(valid(FILE, DERIVED))
    assert.ok(!node.map.has(RELOAD_ERROR_KEY))
  })

  it('records its failure reason as one line of bounded length, whatever the file contains', () => {
    const { node } = reload({ kind: 'invalid', problem: `a\0b\n${'x'.repeat(100_000)}` })
    assert.equal(node.map.getString(RELOAD_ERROR_KEY), 'a b '.padEnd(RELOAD_ERROR_MAX, 'x'))
  })

  it('keeps the old values of keys that cannot change at run time, and logs them', () => {
    const before = { ...BEFORE, 'totem.cluster_name': str('one'), 'totem.transport': str('udpu') }
    const file = { ...FILE, 'totem.cluster_name': str('two'), 'totem.netmtu': u32(1400), 'quorum.provider': str('x') }
    const { node, seen } = reload(valid(file, DERIVED), before)
    const notices = node.logged.filter(line => line.includes('Modified entry'))
    assert.deepEqual(
      notices.map(line => /'(.*)'/.exec(line)?.[1]).toSorted(),
      // Changed, new, new, and gone.
      ['quorum.provider', 'totem.cluster_name', 'totem.netmtu', 'totem.transport'],
    )
    assert.equal(
      notices[0],
      `notice CFG Modified entry '${/'(.*)'/.exec(notices[0]!)?.[1]}' in corosync.conf cannot be changed at run-time`,
    )
    assert.ok(!seen.some(line => /cluster_name|netmtu|provider|transport/.test(line)))
    assert.ok(node.asked.includes('apply'))
  })

  it('succeeds after an earlier reload has failed', () => {
    const { fixture, node } = reload(UNREADABLE)
    const seen = node.watch()
    const program = fixture.order()
    node.cfg.configurationRead(valid(FILE, DERIVED))
    assert.deepEqual(program.result(), [RELOADED, CsError.OK])
    assert.equal(seen.at(-1), 'modify config.reload_in_progress = 0')
  })
})

describe('a new encryption key in a configuration reload', () => {
  it('is activated on each node once that node has loaded it, and the old key is removed afterwards', () => {
    const fixture = new Fixture(2)
    fixture.order()
    const changed = valid(
      {},
      {},
      { crypto: { model: 'nss', cipher: 'aes256', hash: 'sha256', key: new Uint8Array(128) } },
    )
    fixture.node.cfg.configurationRead(changed)
    fixture.run()
    assert.deepEqual(fixture.node.asked.slice(-2), ['activateCrypto', 'cleanUpCrypto'])
    assert.ok(!fixture.nodes[1]!.asked.includes('activateCrypto'))
    fixture.nodes[1]!.cfg.configurationRead(changed)
    fixture.run()
    assert.deepEqual(fixture.nodes[1]!.asked.slice(-2), ['activateCrypto', 'cleanUpCrypto'])
    // Each sends two messages and gets four.
    for (const node of fixture.nodes) {
      const counters = node.layer.table.counters.find(each => each.service === node.cfg)
      const { cryptoReconfig } = wire.CfgFunction
      assert.deepEqual([counters?.sent[cryptoReconfig], counters?.received[cryptoReconfig]], [2, 4])
    }
  })
})
