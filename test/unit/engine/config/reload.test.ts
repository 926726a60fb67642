// Files that are read again, and timers and log settings of a map that changes.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { unchangeableKeys } from '../../../../src/engine/config/keys.js'
import { ConfigMap, type MapValue } from '../../../../src/engine/config/map.js'
import { type Reread, rereadConfiguration } from '../../../../src/engine/config/reload.js'
import { SCHEMA } from '../../../../src/engine/config/schema.js'
import { type TuningFacts, tune, tuneLogging } from '../../../../src/engine/config/tuning.js'
import type { Configuration } from '../../../../src/engine/config/types.js'
import { configured, fakeHost } from '../../../support/engine/config-host.js'

function node(i: number, address = `127.0.0.${i}`): string {
  return `node {\nring0_addr: ${address}\nnodeid: ${i}\n}\n`
}

function file(totem = '', list = node(1) + node(2), more = ''): string {
  return `totem {\nversion: 2\ncluster_name: one\ntransport: udpu\n${totem}}\nnodelist {\n${list}}\n${more}`
}

const START = configured(file('token: 1000\n'))

function reread(text: string, start: Configuration = START): Reread {
  const options = {
    path: 'corosync.conf',
    read: (name: string) => {
      if (name === 'corosync.conf' && text !== '') return Buffer.from(text)
      throw Object.assign(new Error('no such file'), { code: 'ENOENT', errno: -2, syscall: 'open' })
    },
    list: () => [],
    host: fakeHost(),
    environment: {},
  }
  return rereadConfiguration(options, start)
}

function good(text: string, start?: Configuration) {
  const result = reread(text, start)
  assert.ok(result.ok, result.ok ? '' : result.problem)
  return result
}

function bad(text: string, start?: Configuration) {
  const result = reread(text, start)
  assert.ok(!result.ok)
  return result
}

const shown = (entries: readonly (readonly [string, MapValue])[]) =>
  Object.fromEntries(entries.map(([key, value]) => [key, value.value]))

describe('a reloaded configuration file', () => {
  it('yields both the values in the file and the values derived from them', () => {
    const { file: said, derived, configuration } = good(file('token: 2000\n'))
    assert.deepEqual(shown(said), {
      'nodelist.node.0.nodeid': 1,
      'nodelist.node.0.ring0_addr': '127.0.0.1',
      'nodelist.node.1.nodeid': 2,
      'nodelist.node.1.ring0_addr': '127.0.0.2',
      'totem.cluster_name': 'one',
      'totem.token': 2000,
      'totem.transport': 'udpu',
      'totem.version': 2,
    })
    const follows = shown(derived)
    assert.equal(follows['nodelist.local_node_pos'], 0)
    assert.equal(follows['runtime.config.totem.token'], 2000)
    assert.equal(follows['runtime.config.totem.consensus'], 2400)
    assert.equal(configuration.totem.tokenTimeoutMs, 2000)
  })

  it('does not set the derived cmap keys that are written only at startup, such as bindnetaddr', () => {
    assert.ok(START.map.has('totem.interface.0.bindnetaddr'))
    assert.ok(!('totem.interface.0.bindnetaddr' in shown(good(file()).derived)))
  })

  it('is validated with the running values of keys that cannot change at run time', () => {
    const changed = file()
      .replace('transport: udpu', 'transport: knet')
      .replace('cluster_name: one', 'cluster_name: two')
    const { file: said, configuration } = good(changed)
    assert.equal(configuration.transport, 'udpu')
    // The later comparison with the map reports the difference.
    assert.deepEqual([shown(said)['totem.transport'], shown(said)['totem.cluster_name']], ['knet', 'two'])
    const dropped = good(file().replace('transport: udpu\n', ''))
    assert.equal(dropped.configuration.transport, 'udpu')
    assert.ok(!('totem.transport' in shown(dropped.file)) && !('totem.transport' in shown(dropped.derived)))
    assert.equal(good(file('netmtu: 9000\n')).configuration.totem.netMtu, START.totem.netMtu)
  })

  it('yields the same generated node ids as at startup', () => {
    const list = 'node {\nring0_addr: 127.0.0.1\nnodeid: 1\n}\nnode {\nring0_addr: 127.0.0.9\n}\n'
    assert.equal(shown(good(file('', list)).derived)['nodelist.node.1.nodeid'], 0x7f000009)
  })

  it('updates the node count', () => {
    const { configuration } = good(file('token: 1000\n', node(1) + node(2) + node(3)))
    assert.equal(configuration.totem.tokenTimeoutMs, 1650)
    assert.deepEqual(
      configuration.members.map(member => member.nodeId),
      [1, 2, 3],
    )
  })

  it('is rejected with the location of a syntax error', () => {
    assert.deepEqual(bad(file('token: 2s\n')), {
      ok: false,
      readable: false,
      problem:
        'parser error: corosync.conf:5: Value of key "totem.token" is expected to be integer in range (0..4294967295), but "2s" was given',
    })
    assert.match(bad(`${file()}x {\n`).problem, /^parser error: corosync\.conf:\d+: Missing closing brace$/)
  })

  it('is rejected with an error if it no longer exists', () => {
    assert.deepEqual(bad(''), {
      ok: false,
      readable: false,
      problem: "Can't read file corosync.conf: No such file or directory",
    })
  })

  it('is rejected with the reason if it is invalid', () => {
    const warning = bad(file('token_warning: 200\n'))
    assert.deepEqual(
      [warning.readable, warning.problem],
      [
        true,
        'Configuration is not valid: parse error in config: The token warning parameter (200%) must be between 0 (disabled) and 100.',
      ],
    )
    const logging = bad(file('', undefined, 'logging {\ntimestamp: sometimes\n}\n'))
    assert.deepEqual(
      [logging.readable, logging.problem],
      [true, 'Configuration is not valid: parse error in config: unknown value for timestamp.'],
    )
  })

  it('is rejected with the line and a correction if an address is invalid', () => {
    const { problem } = bad(file('', node(1) + node(2).replace(/ring0_addr: \S+/, '$&/24')))
    assert.match(problem, /corosync\.conf:\d+: remove the prefix length "\/24"/)
  })

  it('cannot change the id of this node, remove this node, or add or remove the nodelist', () => {
    assert.match(
      bad(file('', node(1).replace('nodeid: 1', 'nodeid: 7') + node(2))).problem,
      /nodeid of this node changed from 1/,
    )
    assert.match(bad(file('', node(3, '10.1.1.1'))).problem, /No valid name found for local host/)
    const legacy = 'totem {\nversion: 2\nsecauth: off\ntransport: udpu\ninterface {\nbindnetaddr: 127.0.0.1\n}\n}\n'
    assert.match(bad(legacy).problem, /no longer has a nodelist/)
    assert.match(bad(file(), configured(legacy)).problem, /has a nodelist/)
  })
})

describe('a reloaded knet configuration', () => {
  const text = (totem: string, links = [0, 1]) => {
    const node = (id: number) =>
      `node {\nnodeid: ${id}\nname: n${id}\n${links.map(link => `ring${link}_addr: 127.0.${link}.${id}\n`).join('')}}\n`
    return `totem {\nversion: 2\ntransport: knet\n${totem}}\nnodelist {\n${node(1)}${node(2)}}\n`
  }
  const named = fakeHost({ hostname: 'n1' })
  const again = (changed: string, start: string, host = named) =>
    rereadConfiguration(
      { path: 'corosync.conf', read: () => Buffer.from(changed), list: () => [], host, environment: {} },
      configured(start, host),
    )

  it('still identifies this node after the link that identified it is removed', () => {
    const result = again(text('', [1]), text(''), fakeHost({ hostname: 'elsewhere' }))
    assert.ok(result.ok, result.ok ? '' : result.problem)
    assert.deepEqual(
      result.configuration.links.map(link => link.localAddress),
      ['127.0.1.1'],
    )
  })

  it('is rejected with an error about the encryption key if that key is unusable', () => {
    const result = again(text('crypto_hash: sha256\nkey: short\n'), text(''))
    assert.match(
      result.ok ? '' : result.problem,
      /^Crypto configuration is not valid: key is too short \(the key needs/,
    )
  })
})

describe('the configuration keys that cannot change at run time', () => {
  it('match those marked in the schema of configuration keys', () => {
    const refused = SCHEMA.filter(schema => schema.reload === 'refused').map(schema => schema.path)
    assert.deepEqual([...unchangeableKeys()].sort(), refused.sort())
  })

  it('are reported in the same order as by the C daemon if a reload changes them', () => {
    const spoken = ['totem.netmtu', 'totem.transport', 'totem.cluster_name']
    assert.deepEqual(
      unchangeableKeys().filter(key => spoken.includes(key)),
      spoken,
    )
  })
})

const FACTS: TuningFacts = { transport: 'udpu', family: 4, netMtu: 1500, defaults: '3', legacy: false }

describe('Totem timeouts read from cmap at run time', () => {
  const mapOf = (values: Readonly<Record<string, MapValue>>) => {
    const map = new ConfigMap()
    for (const [key, value] of Object.entries(values)) map.set(key, value)
    return map
  }

  it('match those of an equivalent configuration file', () => {
    const tuned = tune(START.map, { ...FACTS, netMtu: START.netMtu })
    assert.ok(tuned.ok)
    assert.deepEqual(tuned.totem, START.totem)
    for (const [key, value] of tuned.published) assert.deepEqual(START.map.get(key), value, key)
    assert.equal(tuned.blockUnlistedIps, true)
  })

  it('are read without changing the map', () => {
    const map = mapOf({ 'totem.token': { type: 'u32', value: 1000 } })
    tune(map, FACTS)
    assert.deepEqual(map.keys(), ['totem.token'])
  })

  it('ignore the node count for legacy files', () => {
    const map = mapOf({
      'totem.token': { type: 'u32', value: 1000 },
      ...Object.fromEntries([0, 1, 2].map(i => [`nodelist.node.${i}.ring0_addr`, { type: 'str', value: 'x' }])),
    })
    const [old, young] = [tune(map, { ...FACTS, defaults: '1.4', legacy: true }), tune(map, FACTS)]
    assert.ok(old.ok && young.ok)
    assert.deepEqual([old.totem.tokenTimeoutMs, young.totem.tokenTimeoutMs], [1000, 1650])
  })

  it('use the member count for legacy files with the 2.4 protocol', () => {
    const map = mapOf({
      'totem.token': { type: 'u32', value: 1000 },
      ...Object.fromEntries([0, 1, 2].map(i => [`totem.interface.0.member.${i}`, { type: 'str', value: 'x' }])),
    })
    const token = (defaults: '1.4' | '2.4') => {
      const tuned = tune(map, { ...FACTS, defaults, legacy: true })
      return tuned.ok && tuned.totem.tokenTimeoutMs
    }
    assert.deepEqual([token('1.4'), token('2.4')], [1000, 1650])
  })

  it('are rejected if they are invalid', () => {
    const tuned = tune(mapOf({ 'totem.join': { type: 'u32', value: 29 } }), FACTS)
    assert.deepEqual(tuned, {
      ok: false,
      problem: 'parse error in config: The join timeout parameter (29 ms) may not be less than (30 ms).',
    })
  })
})

describe('knet settings read from cmap at run time', () => {
  const node = (id: number) =>
    `node {\nnodeid: ${id}\nname: n${id}\nring0_addr: 127.0.0.${id}\nring2_addr: 127.0.2.${id}\n}\n`
  const start = configured(
    `totem {\nversion: 2\ninterface {\nlinknumber: 2\nknet_pong_count: 5\n}\n}\nnodelist {\n${node(1)}${node(2)}}\n`,
    fakeHost({ interfaces: ['127.0.0.1/8'], hostname: 'n1' }),
  )
  const facts: TuningFacts = { ...FACTS, transport: 'knet', netMtu: 65536 }

  it('match those of an equivalent configuration file', () => {
    const tuned = tune(start.map, facts)
    assert.ok(tuned.ok && tuned.knet !== undefined)
    const { links, ports, warnings, ...rest } = tuned.knet
    assert.deepEqual(rest, start.knet)
    assert.deepEqual(ports.slice(0, 3), [5405, 5406, 5407])
    assert.deepEqual(warnings, [])
    for (const number of [0, 2]) {
      assert.deepEqual(links[number], start.links.find(link => link.number === number)?.knet)
    }
    assert.equal(links[1], undefined)
    assert.deepEqual(new Map(tuned.published).get('runtime.config.totem.interface.2.knet_ping_timeout'), {
      type: 'u32',
      value: 600,
    })
  })

  it('cause warnings if knet does not accept them', () => {
    start.map.set('totem.knet_mtu', { type: 'u32', value: 65536 })
    const tuned = tune(start.map, facts)
    assert.ok(tuned.ok)
    assert.match(tuned.knet?.warnings[0]?.message ?? '', /^knet_handle_pmtud_set failed/)
  })
})

describe('log settings read from cmap at run time', () => {
  const text = (value: string): MapValue => ({ type: 'str', value })

  it('match those of an equivalent configuration file', () => {
    const tuned = tuneLogging([['logging.debug', text('on')]], '3', () => {})
    assert.ok(tuned.ok)
    assert.deepEqual(tuned.logging, configured(file('', undefined, 'logging {\ndebug: on\n}\n')).logging)
  })

  it('are rejected if they are invalid', () => {
    assert.deepEqual(
      tuneLogging([['logging.debug', text('bad')]], '3', () => {}),
      {
        ok: false,
        problem: 'parse error in config: unknown value for debug.',
      },
    )
    const denied = () => {
      throw Object.assign(new Error('no'), { code: 'EACCES', errno: -13, syscall: 'open' })
    }
    const tuned = tuneLogging([['logging.logfile', text('/x')]], '3', denied)
    assert.ok(!tuned.ok && /Can't open logfile '\/x' for reason: Permission denied \(13\)/.test(tuned.problem))
  })
})

describe('a reload of a legacy file that starts Pacemaker', () => {
  it('keeps the votequorum settings that were derived at startup', () => {
    const members = [1, 2].map(i => `member {\nmemberaddr: 127.0.0.${i}\n}\n`).join('')
    const totem = `version: 2\nsecauth: off\ntransport: udpu\ninterface {\nbindnetaddr: 127.0.0.1\nmcastport: 5405\n${members}}`
    const text = `totem {\n${totem}\n}\nservice {\nname: pacemaker\nver: 1\n}\n`
    const derived = shown(good(text, configured(text)).derived)
    assert.deepEqual([derived['quorum.expected_votes'], derived['quorum.two_node']], [2, 1])
  })
})
