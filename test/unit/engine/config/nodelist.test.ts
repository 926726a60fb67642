import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { configured, fakeHost, firstProblem, loadText } from '../../../support/engine/config-host.js'

interface Node {
  readonly [key: string]: string | number
}

/** A file with a nodelist: lines for the totem section, one record per node. */
function file(totem: string, ...nodes: readonly Node[]): string {
  const node = (keys: Node) =>
    `  node {\n${Object.entries(keys)
      .map(([key, value]) => `    ${key}: ${value}\n`)
      .join('')}  }\n`
  return `totem {\n  version: 2\n${totem}\n}\nnodelist {\n${nodes.map(node).join('')}}\n`
}

const ONE = { ring0_addr: '127.0.0.1' }
const TWO = { ring0_addr: '203.0.113.2' }

describe('a nodelist with the udpu transport', () => {
  it('generates node ids from the IPv4 addresses in network byte order', () => {
    const configuration = configured(file('transport: udpu', ONE, { ...TWO, name: 'beta' }))
    assert.equal(configuration.nodeId, 2130706433)
    assert.equal(configuration.localNodePosition, 0)
    assert.equal(configuration.localAddress, '127.0.0.1')
    assert.equal(configuration.mcastPort, 5405)
    assert.deepEqual(configuration.members, [
      { nodeId: 2130706433, addresses: ['127.0.0.1'], family: 4 },
      { nodeId: 3405803778, name: 'beta', addresses: ['203.0.113.2'], family: 4 },
    ])
    assert.deepEqual(configuration.refusals, [])
  })

  it('clears the high bit of generated ids with clear_node_high_bit', () => {
    const { members } = configured(file('transport: udpu\nclear_node_high_bit: yes', ONE, TWO))
    assert.deepEqual(
      members.map(member => member.nodeId),
      [2130706433, 1258320130],
    )
  })

  it('orders members by their cmap keys, so that position 10 comes before position 2', () => {
    const nodes = Array.from({ length: 11 }, (_, i) => ({ ring0_addr: `127.0.0.${i + 1}`, nodeid: i + 1 }))
    const { members } = configured(file('transport: udpu', ...nodes))
    assert.deepEqual(
      members.map(member => member.nodeId),
      [1, 2, 11, 3, 4, 5, 6, 7, 8, 9, 10],
    )
  })

  it('may have at most 384 nodes, the limit of a ring', () => {
    const nodes = (count: number) =>
      Array.from({ length: count }, (_, i) => ({ ring0_addr: `127.0.${i >> 7}.${(i & 127) + 1}`, nodeid: i + 1 }))
    assert.equal(configured(file('transport: udpu', ...nodes(384))).members.length, 384)
    const { message, key } = firstProblem(file('transport: udpu', ...nodes(385)))
    assert.match(message, /The nodelist has 385 nodes; a ring can have 384$/)
    assert.equal(key, 'nodelist.node.384.ring0_addr')
  })

  it('works on IPv6 with explicit node ids, and reduces the frame size to fit a packet', () => {
    const configuration = configured(
      file('transport: udpu', { ring0_addr: '::1', nodeid: 1 }, { ring0_addr: '2001:DB8:0::2', nodeid: 2 }),
    )
    assert.equal(configuration.family, 6)
    assert.equal(configuration.members[1]?.addresses[0], '2001:db8::2')
    assert.equal(configuration.netMtu, 1500)
    assert.equal(configuration.totem.netMtu, 1452)
  })

  it('skips a node without an address, with a warning', () => {
    const configuration = configured(file('transport: udpu', ONE, { nodeid: 9 }))
    assert.equal(configuration.members.length, 1)
    assert.match(configuration.warnings[0]?.message ?? '', /node 9 of the nodelist has no ring0_addr/)
  })
})

describe('the shared_state key of a node in the nodelist', () => {
  const load = (...shared: readonly (string | undefined)[]) =>
    configured(file('transport: udpu', ...nodesWith(...shared)))
  const nodesWith = (...shared: readonly (string | undefined)[]) =>
    shared.map((word, i) => ({
      ring0_addr: `127.0.0.${i + 1}`,
      nodeid: i + 1,
      ...(word === undefined ? {} : { shared_state: word }),
    }))
  const warnings = (...shared: readonly (string | undefined)[]) =>
    load(...shared).warnings.map(({ message }) => message)

  it('is stored in cmap as a string, as C daemons store it', () => {
    const { map } = load(undefined, 'yes', undefined, 'no')
    assert.equal(map.getString('nodelist.node.3.shared_state'), 'no')
    assert.deepEqual(warnings(undefined, 'yes', undefined, 'no'), [])
  })

  it('is ignored with a warning unless it is yes or no', () => {
    assert.deepEqual(warnings(undefined, 'No'), [
      'nodelist.node.1.shared_state: "No" is ignored, because only yes and no are recognised.',
    ])
  })

  it('cannot be "no" on every node, and causes a warning if it leaves a larger cluster with fewer than three replicas', () => {
    const problem = firstProblem(file('transport: udpu', ...nodesWith('no', 'no', 'no')))
    assert.equal(
      problem.message,
      'parse error in config: No node holds a replica of the coordination services: all have shared_state: no',
    )
    assert.equal(problem.key, 'nodelist.node.0.shared_state')
    assert.match(
      warnings(undefined, 'no', undefined)[0] ?? '',
      /^Only nodes 1 and 3 hold a replica of the coordination services/,
    )
    assert.match(warnings('no', 'no', 'yes')[0] ?? '', /^Only node 3 holds a replica of the coordination services/)
    assert.deepEqual(warnings(undefined, 'no'), [])
  })
})

describe('a configuration with the udp multicast transport', () => {
  const udp = (more: string, ...nodes: readonly Node[]) => configured(file(`transport: udp\n${more}`, ...nodes))

  it('derives its multicast address from the cluster name, with the last byte modulo 255', () => {
    const groups = { demo: '239.192.5.3', tools: '239.192.13.204', old: '239.192.2.250', tatest: '239.192.27.57' }
    for (const [name, group] of Object.entries(groups)) {
      const configuration = udp(`cluster_name: ${name}`, ONE)
      assert.equal(configuration.mcastAddress, group)
      assert.equal(configuration.map.getString('totem.interface.0.mcastaddr'), group)
    }
    const ipv6 = udp('cluster_name: demo\nip_version: ipv6', { ring0_addr: '::1', nodeid: 1 })
    assert.equal(ipv6.mcastAddress, 'ff15::5fd')
  })

  it('treats the bytes of the cluster name as signed when it derives the multicast address', () => {
    assert.equal(udp('cluster_name: ü', ONE).mcastAddress, '239.192.255.66')
  })

  it('takes the address, port and ttl from the interface section, or uses broadcast', () => {
    const configuration = udp('interface {\nmcastaddr: 239.1.2.3\nmcastport: 6000\nttl: 4\n}', ONE)
    assert.deepEqual(
      [configuration.mcastAddress, configuration.mcastPort, configuration.ttl, configuration.broadcast],
      ['239.1.2.3', 6000, 4, false],
    )
    const broadcast = udp('interface {\nbroadcast: yes\n}', ONE)
    assert.deepEqual([broadcast.mcastAddress, broadcast.broadcast], ['255.255.255.255', true])
  })

  it("is rejected without a valid multicast address of the node's address family", () => {
    const message = (more: string, node: Node = ONE) => firstProblem(file(`transport: udp\n${more}`, node)).message
    assert.match(message(''), /No multicast address specified for interface 0$/)
    assert.match(message('interface {\nmcastaddr: 10.0.0.1\n}'), /not a correct multicast address for interface 0$/)
    const mixed = 'ip_version: ipv6-4\ninterface {\nmcastaddr: 239.1.1.1\n}'
    assert.match(message(mixed, { ring0_addr: '::1', nodeid: 1 }), /family does not match bind address family/)
  })
})

describe('host names in the nodelist', () => {
  const names = { here: ['127.0.0.1', '::1'], there: ['2001:db8::2', '203.0.113.2'] }

  it('resolve to the preferred address family, or else to the other family', () => {
    const families = (version: string) =>
      configured(
        file(`transport: udpu\n${version}`, { ring0_addr: 'here', nodeid: 1 }, { ring0_addr: 'there', nodeid: 2 }),
        fakeHost({ names }),
      ).members.map(member => member.addresses[0])
    assert.deepEqual(families(''), ['::1', '2001:db8::2'])
    assert.deepEqual(families('ip_version: ipv4-6'), ['127.0.0.1', '203.0.113.2'])
    assert.deepEqual(families('ip_version: ipv6'), ['::1', '2001:db8::2'])
  })

  it('cause an error if they do not resolve', () => {
    const host = fakeHost({ names })
    const message = (...nodes: readonly Node[]) => firstProblem(file('transport: udpu', ...nodes), host).message
    assert.equal(
      message({ ring0_addr: 'nowhere', name: 'testhost', nodeid: 1 }),
      "failed to parse bindnet address 'nowhere'",
    )
    assert.equal(message(ONE, { ring0_addr: 'nowhere', nodeid: 2 }), "failed to parse node address 'nowhere'")
  })
})

describe('a configuration with the knet transport', () => {
  const ends = [
    { ring0_addr: '127.0.0.1', ring1_addr: '127.0.0.1', nodeid: 1, name: 'a' },
    { ring0_addr: '203.0.113.2', ring1_addr: '198.51.100.2', nodeid: 2, name: 'b' },
  ]

  it('may have separate settings for each link', () => {
    const text = file('link_mode: active\ninterface {\nlinknumber: 1\nknet_pong_count: 3\nmcastport: 7000\n}', ...ends)
    const { links, members, netMtu, knet } = configured(text)
    assert.equal(netMtu, 65536)
    assert.deepEqual(members[1]?.addresses, ['203.0.113.2', '198.51.100.2'])
    assert.deepEqual(
      links.map(link => [link.number, link.mcastPort, link.knet.pingTimeoutMs]),
      [
        [0, 5405, 1500],
        [1, 7000, 1000],
      ],
    )
    assert.deepEqual(knet, { linkMode: 'active', pmtudIntervalMs: 30_000, mtu: 0 })
  })

  it('is rejected if it has an interface section for a link that no node has', () => {
    const only = ends.map(({ ring1_addr, nodeid }) => ({ ring1_addr, nodeid, name: nodeid === 1 ? 'testhost' : 'b' }))
    const { message, help } = firstProblem(file('interface {\nlinknumber: 0\nknet_link_priority: 5\n}', ...only))
    assert.match(message, /Not all nodes have the same number of links/)
    assert.equal(help, 'remove the interface section of link 0: no node has an address on that link')
  })

  it('drops its SCTP links with a warning', () => {
    const { links, members, warnings } = configured(
      file('interface {\nlinknumber: 0\nknet_transport: sctp\n}', ...ends),
    )
    assert.deepEqual(members[1]?.addresses, ['', '198.51.100.2'])
    assert.deepEqual(
      links.map(link => link.number),
      [1],
    )
    assert.match(warnings[0]?.message ?? '', /^knet_link_set_config failed: Protocol not supported \(93\)\. Link 0 /)
  })

  it('is refused at startup if all its links use SCTP', () => {
    const text = file('interface {\nlinknumber: 0\nknet_transport: sctp\n}', { ...ONE, nodeid: 1 })
    assert.equal(configured(text).refusals.at(-1)?.key, 'totem.interface.0.knet_transport')
  })

  it('may set the compression model, threshold and level', () => {
    const compression = (...lines: readonly string[]) =>
      configured(file(`knet_compression_model: zlib\n${lines.join('\n')}`, ...ends)).knet?.compression
    assert.deepEqual(compression(), { model: 'zlib', threshold: 0, level: 0 })
    assert.deepEqual(compression('knet_compression_threshold: 65536', 'knet_compression_level: -1'), {
      model: 'zlib',
      threshold: 65536,
      level: -1,
    })
  })

  it("ignores values that knet rejects, and warns with the C daemon's messages", () => {
    const said = (totem: string) => {
      const { knet, links, warnings } = configured(file(totem, ...ends))
      return { knet, links, message: warnings.map(({ message }) => message.split('.')[0]).join() }
    }
    const interval = said('knet_pmtud_interval: 86401')
    assert.equal(interval.message, 'knet_handle_pmtud_setfreq failed: Invalid argument (22)')
    assert.equal(interval.knet?.pmtudIntervalMs, 60_000)
    assert.equal(said('knet_pmtud_interval: 86400').message, '')
    const mtu = said('knet_mtu: 65536')
    assert.equal(mtu.message, 'knet_handle_pmtud_set failed: Invalid argument (22)')
    assert.equal(mtu.knet?.mtu, 0)
    assert.equal(said('knet_mtu: 65535').knet?.mtu, 65535)
    const threshold = said('knet_compression_model: lz4\nknet_compression_threshold: 65537')
    assert.equal(threshold.message, 'knet_handle_compress failed: Invalid argument (22)')
    assert.equal(threshold.knet?.compression, undefined)
    const pongs = said('token: 60000\ninterface {\nlinknumber: 0\nknet_pong_count: 256\n}')
    assert.equal(pongs.message, 'knet_link_set_pong_count failed: Invalid argument (22)')
    assert.equal(pongs.links[0]?.knet.pongCount, 255)
    const hasty = said('token: 500\ninterface {\nlinknumber: 0\nknet_pong_count: 255\n}')
    assert.equal(hasty.message, 'knet_link_set_ping_timers failed: Invalid argument (22)')
    assert.deepEqual([hasty.links[0]?.knet.pingIntervalMs, hasty.links[0]?.knet.pingTimeoutMs], [1000, 2000])
  })

  it("causes a warning if a link's ping interval exceeds its ping timeout", () => {
    const { warnings } = configured(file('interface {\nlinknumber: 1\nknet_ping_interval: 2000\n}', ...ends))
    assert.match(warnings.map(({ message }) => message).join(), /^Link 1 will rarely come up/)
  })

  it('spaces the default link ports by two if a link has broadcast on, as the C daemon does', () => {
    const ports = (link: number) =>
      configured(file(`interface {\nlinknumber: ${link}\nbroadcast: yes\n}`, ...ends)).links.map(
        ({ mcastPort }) => mcastPort,
      )
    assert.deepEqual(ports(0), [5405, 5407])
    assert.deepEqual(ports(1), [5405, 5407])
  })

  it('may have no link 0', () => {
    const nodes = ends.map(({ ring0_addr, ...rest }, i) => (i === 0 ? { ...rest, name: 'testhost' } : rest))
    const { links, legacy } = configured(file('interface {\nlinknumber: 1\nbindnetaddr: 127.0.0.0\n}', ...nodes))
    assert.deepEqual([legacy, links.map(({ number }) => number)], [false, [1]])
  })

  it('accepts netmtu only from 576 to 65536', () => {
    for (const netMtu of [575, 65537])
      assert.match(firstProblem(file(`netmtu: ${netMtu}`, ...ends)).message, /must be from 576 to 65536/)
    assert.equal(configured(file('netmtu: 576', ...ends)).netMtu, 576)
  })

  it('needs explicit node ids below 65536', () => {
    assert.equal(firstProblem(file('', ONE)).message, 'Knet requires an explicit nodeid for the local node')
    assert.match(
      firstProblem(file('', { ...ONE, nodeid: 65536 })).message,
      /^Knet requires nodeid to be less than 65536/,
    )
    assert.equal(configured(file('', { ...ONE, nodeid: 65535 })).nodeId, 65535)
  })
})

describe('a nodelist is rejected', () => {
  const message = (...nodes: readonly Node[]) => firstProblem(file('transport: udpu', ...nodes)).message

  it('if the nodes of one link have different address families', () => {
    assert.equal(
      message(ONE, { ring0_addr: '2001:db8::1', nodeid: 4 }),
      'parse error in config: Nodes for link 0 have different IP families (compared 2001:db8::1 with 127.0.0.1)',
    )
  })

  it('if two nodes have the same id, whether configured or generated', () => {
    assert.equal(message(ONE, { ...TWO, nodeid: 2130706433 }), 'Nodeid 2130706433 appears twice in corosync.conf')
    assert.equal(message(ONE, ONE), 'Nodeid 2130706433 appears twice in corosync.conf')
  })

  it('if it has more than one link on a transport other than knet', () => {
    assert.equal(
      message({ ...ONE, ring1_addr: '127.0.0.2', name: 'a' }),
      'parse error in config: 2 is too many configured interfaces for non-Knet transport.',
    )
  })

  it('if only some of its nodes have a second link', () => {
    assert.match(message(ONE, { ...TWO, ring1_addr: '198.51.100.2' }), /No multicast port specified for interface 1$/)
  })
})

describe('an explicit node id is required', () => {
  it('for a node whose address is an IPv6 address or the IPv4 broadcast address', () => {
    const message = (...nodes: readonly Node[]) => firstProblem(file('transport: udpu', ...nodes)).message
    assert.equal(message({ ring0_addr: '::1' }), 'An IPV6 network requires that a node ID be specified')
    assert.equal(
      message(ONE, { ring0_addr: '255.255.255.255' }),
      "An IPV6 network requires that a node ID be specified for address '255.255.255.255'.",
    )
  })
})

describe('the encryption settings of a file with a nodelist', () => {
  const read = (key: Uint8Array) => (name: string) => {
    if (name === 'corosync.conf') return Buffer.from(file('transport: udpu\nsecauth: on\nkeyfile: /k', ONE))
    assert.equal(name, '/k')
    return key
  }
  const text = (totem: string) => file(totem, { ...ONE, nodeid: 1 })

  it('are rejected if the key is shorter than 128 bytes, before the transport is validated', () => {
    const short = firstProblem('', fakeHost(), { read: read(new Uint8Array(127)) })
    assert.equal(short.message, 'Could only read 1016 bits of minimum 1024 bits from /k.')
    const udpu = firstProblem('', fakeHost(), { read: read(new Uint8Array(128)) })
    assert.match(udpu.message, /only valid for the Knet transport/)
    const missing = firstProblem(text('secauth: on'))
    assert.equal(missing.message, 'Could not open /etc/corosync/authkey: No such file or directory')
    assert.equal(missing.key, 'totem.secauth')
  })

  it('come with the advice to copy the key of another node if the key file is missing', () => {
    assert.match(
      firstProblem(text('secauth: on')).help,
      /needs a key file: copy the key of another node\. For a new cluster, create one with corosync-keygen\./,
    )
  })

  it('count the string terminator in the length of an inline key, as the C daemon does', () => {
    assert.equal(firstProblem(text(`secauth: on\nkey: ${'k'.repeat(126)}`)).message, 'key is too short')
    const { crypto } = configured(text(`secauth: on\nkey: ${'k'.repeat(127)}`))
    assert.deepEqual([crypto?.cipher, crypto?.hash, crypto?.key.length], ['aes256', 'sha256', 128])
    assert.equal(crypto?.key[127], 0)
  })

  it('cause a warning if the key is weak or readable by other users', () => {
    const warnings = (key: Uint8Array, mode: number) => {
      const result = loadText(file('secauth: on\nkeyfile: /k', { ...ONE, nodeid: 1 }), fakeHost(), {
        read: name => (name === '/k' ? key : Buffer.from(file('secauth: on\nkeyfile: /k', { ...ONE, nodeid: 1 }))),
        modeOf: name => (name === '/k' ? mode : 0o644),
      })
      assert.ok(result.ok)
      return result.configuration.warnings.map(({ message }) => message)
    }
    const good = Uint8Array.from({ length: 128 }, (_, i) => (i * i * 7 + i) % 251)
    assert.deepEqual(warnings(good, 0o100440), [])
    assert.match(
      warnings(good, 0o100644).join('|'),
      /^The encryption key in \/k is readable by other users .*chmod go= \/k/,
    )
    assert.match(
      warnings(new Uint8Array(128), 0o400).join('|'),
      /^The encryption key in \/k is weak: all its bytes are equal/,
    )
  })

  it('cause warnings about corosync.conf itself if its inline key is weak or readable', () => {
    const inline = text(`secauth: on\nkey: ${'k'.repeat(127)}`)
    const result = loadText(inline, fakeHost(), { modeOf: () => 0o644 })
    assert.ok(result.ok)
    const [weak, open] = result.configuration.warnings
    assert.match(weak?.message ?? '', /^The encryption key in corosync\.conf is weak: all its bytes/)
    assert.match(open?.message ?? '', /^The encryption key in corosync\.conf is readable/)
  })
})

describe('a file with a nodelist and "wire: 2.4"', () => {
  it('is accepted, and gets the defaults of corosync 2.4', () => {
    const configuration = configured(
      file('transport: udpu\nwire: 2.4\nsecauth: off\ncrypto_cipher: none\ncrypto_hash: none', ONE),
    )
    assert.equal(configuration.wire, '2.4')
    assert.equal(configuration.totem.tokenTimeoutMs, 1000)
    assert.deepEqual(configuration.refusals, [])
  })
})
