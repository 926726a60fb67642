import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { configured, fakeHost, firstProblem, loadText } from '../../../support/engine/config-host.js'

const host = fakeHost({ interfaces: ['127.0.0.1/8', '10.70.0.1/24', '2001:db8::1/64'] })

function file(totem: string, rest = ''): string {
  return `totem {\n  version: 2\n${totem}\n}\n${rest}`
}

function members(...addresses: string[]): string {
  return addresses.map(address => `member {\nmemberaddr: ${address}\n}\n`).join('')
}

const SEED = file(
  `  secauth: off
  transport: udpu
  interface {
    ringnumber: 0
    bindnetaddr: 10.70.0.0
    mcastport: 5405
    ttl: 1
    ${members('10.70.0.1', '10.70.0.2')}
  }`,
  'service {\n  name: pacemaker\n  ver: 0\n}\n',
)

describe('a two-node configuration file of corosync 1.x', () => {
  it('loads with peers from its member list, and with the node ids and defaults of 1.x', () => {
    const configuration = configured(SEED, host)
    assert.equal(configuration.legacy, true)
    assert.equal(configuration.wire, '1.4')
    assert.equal(configuration.nodeId, 0x0100460a)
    assert.deepEqual(configuration.members, [
      { nodeId: 0x0100460a, addresses: ['10.70.0.1'], family: 4 },
      { nodeId: 0x0200460a, addresses: ['10.70.0.2'], family: 4 },
    ])
    assert.equal(configuration.localAddress, '10.70.0.1')
    assert.equal(configuration.bindAddress, '10.70.0.0')
    assert.equal(configuration.bindNetwork, '10.70.0.1/24')
    assert.equal(configuration.totem.tokenTimeoutMs, 1000)
    assert.equal(configuration.totem.tokenRetransmitMs, 238)
    assert.equal(configuration.totem.holdMs, 180)
    assert.equal(configuration.logging.timestamp, 'off')
    assert.deepEqual(configuration.refusals, [])
  })

  it('can be extended to 384 members, and no further', () => {
    const listing = (count: number) => {
      const addresses = Array.from({ length: count }, (_, i) => `10.70.${i >> 7}.${(i & 127) + 1}`)
      return SEED.replace(members('10.70.0.1', '10.70.0.2'), members(...addresses))
    }
    assert.equal(configured(listing(384), host).members.length, 384)
    const { message, line } = firstProblem(listing(385), host)
    assert.match(message, /The member list has 385 nodes, this one included; a ring can have 384$/)
    assert.equal(listing(385).split('\n')[line - 1], 'memberaddr: 10.70.3.1')
  })

  it('causes a single warning that it selects the 1.4 protocol', () => {
    const messages = configured(SEED, host).warnings.map(warning => warning.message)
    assert.equal(messages.length, 2)
    assert.match(messages[0] ?? '', /no nodelist, .* uses the protocol of corosync 1\.4\. .* add "wire: 2\.4"/)
    assert.match(messages[1] ?? '', /^Pacemaker needs quorum/)
  })

  it('gets votequorum enabled for Pacemaker, which counted votes itself in 1.x', () => {
    const quorum = (text: string) => {
      const { map, quorumProvider } = configured(text, host)
      const value = (name: string) => map.get(`quorum.${name}`)?.value
      return [quorumProvider, value('expected_votes'), value('two_node')]
    }
    assert.deepEqual(quorum(SEED), ['corosync_votequorum', 2, 1])
    const third = SEED.replace(/(member \{\nmemberaddr: )10\.70\.0\.2/, '$110.70.0.3\n}\n$&')
    assert.deepEqual(quorum(third), ['corosync_votequorum', 3, undefined])
    const service = 'service {\nname: pacemaker\n}\n'
    const multicast = 'secauth: off\ninterface {\nbindnetaddr: 10.70.0.0\nmcastaddr: 226.94.1.1\n}'
    assert.deepEqual(quorum(file(multicast, service)), ['corosync_votequorum', 2, undefined])
    // An explicit provider wins, and other old files stay always quorate.
    const own = 'quorum {\nprovider: corosync_ykd\n}\n'
    assert.deepEqual(quorum(SEED + own), ['corosync_ykd', undefined, undefined])
    assert.deepEqual(quorum(file(multicast)), [undefined, undefined, undefined])
  })

  it('has the "ver" value of its Pacemaker service parsed correctly, even with a trailing comment', () => {
    const version = (ver: string) => configured(SEED.replace(/ver: .*/, `ver: ${ver}`), host).services[0]?.version
    assert.deepEqual(['0', '1', '1 # by systemd', 'x'].map(version), [0, 1, 1, 0])
  })

  it('causes a warning that a configured openais service shares no state with openais nodes', () => {
    const { warnings } = configured(SEED.replace('name: pacemaker', 'name: openais_ckpt'), host)
    assert.match(warnings.at(-1)?.message ?? '', /^service openais_ckpt: .* shares no state with openais nodes/)
  })

  it('yields a member list in file order, without duplicates, that includes the local node', () => {
    const configuration = configured(
      file(
        `secauth: off\ntransport: udpu\ninterface {\nbindnetaddr: 10.70.0.1\n${members('10.70.0.3', '10.70.0.2', '10.70.0.3')}}`,
      ),
      host,
    )
    assert.deepEqual(
      configuration.members.map(member => member.addresses[0]),
      ['10.70.0.3', '10.70.0.2', '10.70.0.1'],
    )
    assert.ok(configuration.warnings.some(({ message }) => /10\.70\.0\.1, .* is not in the member list/.test(message)))
  })

  it('may omit bindnetaddr if a member address belongs to this host', () => {
    const text = file(`secauth: off\ntransport: udpu\ninterface {\n${members('10.70.0.2', '10.70.0.1')}}`)
    assert.equal(configured(text, host).localAddress, '10.70.0.1')
    const foreign = file(`secauth: off\ntransport: udpu\ninterface {\n${members('10.70.0.2')}}`)
    assert.match(firstProblem(foreign, host).message, /No bind network specified/)
  })

  it('may name its totem section "network"', () => {
    assert.equal(configured(SEED.replace('totem {', 'network {'), host).nodeId, 0x0100460a)
  })

  it('honours clear_node_high_bit', () => {
    const text = file(
      `secauth: off\ntransport: udpu\nclear_node_high_bit: yes\ninterface {\nbindnetaddr: 10.70.0.1\n${members('10.70.0.1', '10.70.0.200')}}`,
    )
    assert.equal(configured(text, host).members[1]?.nodeId, 0x4800460a)
  })
})

describe('a multicast configuration file of corosync 1.x', () => {
  const udp = (more: string, totem = '') =>
    file(`secauth: off\n${totem}\ninterface {\nbindnetaddr: 10.70.0.0\n${more}\n}`)

  it('defaults to the udp transport, with no fixed member list', () => {
    const configuration = configured(udp('mcastaddr: 226.94.1.1\nmcastport: 5407\nttl: 3'), host)
    assert.equal(configuration.transport, 'udp')
    assert.deepEqual(configuration.members, [])
    assert.deepEqual(
      [configuration.mcastAddress, configuration.mcastPort, configuration.ttl, configuration.localAddress],
      ['226.94.1.1', 5407, 3, '10.70.0.1'],
    )
    assert.deepEqual(configuration.refusals, [])
  })

  it('may set an explicit node id', () => {
    assert.equal(configured(udp('mcastaddr: 226.94.1.1', 'nodeid: 7'), host).nodeId, 7)
  })

  it('needs a full host address as bindnetaddr with IPv6, and the error suggests one', () => {
    const own = fakeHost({ interfaces: ['127.0.0.1/8', 'fd00:1::1/64'] })
    const text = (address: string) =>
      file(`secauth: off\nnodeid: 1\ninterface {\nbindnetaddr: ${address}\nmcastaddr: ff05::1\n}`)
    assert.match(
      firstProblem(text('fd00:1::'), own).help,
      /a full address of this host, not a network: one of: fd00:1::1$/,
    )
    assert.deepEqual(configured(text('fd00:1::1'), own).refusals, [])
  })

  it('is rejected if no interface of this host matches bindnetaddr', () => {
    const problem = firstProblem(udp('mcastaddr: 226.94.1.1').replace('10.70.0.0', '192.0.2.0'), host)
    assert.match(problem.message, /No interface of this host matches bindnetaddr 192\.0\.2\.0/)
    assert.match(problem.help, /10\.70\.0\.1\/24/)
    assert.equal(problem.line, 6)
  })

  it('needs a different multicast group or port for each of two rings, and cannot have two rings with "wire: 3"', () => {
    const ring = (number: number, port: number) =>
      `interface {\nringnumber: ${number}\nbindnetaddr: 10.70.0.0\nmcastaddr: 226.94.1.1\nmcastport: ${port}\n}\n`
    const text = (port: number, wire = '') =>
      file(`secauth: off\nrrp_mode: passive\n${wire}${ring(0, 5405)}${ring(1, port)}`)
    const problem = firstProblem(text(5406), host)
    assert.match(problem.message, /Interfaces multicast address\/port pair must differ/)
    assert.match(problem.help, /ports that are at least 2 apart$/)
    assert.equal(configured(text(5407), host).links.length, 2)
    // Another port would not help.
    assert.match(firstProblem(text(5406, 'wire: 3\n'), host).help, /^a second ring is not supported/)
    assert.deepEqual(
      configured(text(5407, 'wire: 3\n'), host).refusals.map(refusal => refusal.key),
      ['totem.rrp_mode'],
    )
  })
})

describe('a corosync 1.x file with "wire: 3" and secauth on by default', () => {
  const text = file('wire: 3\ninterface {\nbindnetaddr: 10.70.0.0\nmcastaddr: 226.94.1.1\n}')
  const withKey = (key: Uint8Array) =>
    loadText('', host, {
      read: name => (name === 'corosync.conf' ? Buffer.from(text) : key),
      environment: { COROSYNC_TOTEM_AUTHKEY_FILE: '/key' },
    })

  it('loads if its key exists, but is refused at startup with an error that names secauth', () => {
    const result = withKey(new Uint8Array(128))
    assert.ok(result.ok)
    const [refusal] = result.configuration.refusals
    assert.equal(refusal?.key, 'totem.secauth')
    assert.match(refusal?.message ?? '', /secauth/)
    assert.match(refusal?.help ?? '', /secauth: off/)
  })

  it('is rejected if its key is missing, with advice to set "secauth: off"', () => {
    const problem = firstProblem(text, host)
    assert.equal(problem.message, 'Could not open /etc/corosync/authkey: No such file or directory')
    assert.equal(problem.key, 'totem.secauth')
    assert.match(problem.help, /secauth: off/)
  })
})

describe('a corosync 1.x file cannot run on the corosync 3 protocol', () => {
  it('if it sets a local nodeid, which leaves the ids of the other members unknown', () => {
    const text = file(
      `secauth: off\nwire: 3\ntransport: udpu\nnodeid: 5\ninterface {\nbindnetaddr: 10.70.0.1\n${members('10.70.0.1', '10.70.0.2')}}`,
    )
    assert.deepEqual(
      configured(text, host).refusals.map(refusal => refusal.key),
      ['totem.nodeid'],
    )
  })

  it('if it selects knet without a nodelist', () => {
    const text = file('secauth: off\ntransport: knet\ninterface {\nbindnetaddr: 10.70.0.1\n}')
    assert.match(firstProblem(text, host).message, /No valid name found for local host/)
  })
})

describe('a configuration file with both an interface section and a nodelist', () => {
  it('is not treated as a legacy file', () => {
    const text = `${file('transport: udpu\ninterface {\nbindnetaddr: 10.70.0.0\n}')}nodelist {\nnode {\nring0_addr: 10.70.0.1\n}\n}\n`
    const configuration = configured(text, host)
    assert.equal(configuration.legacy, false)
    assert.equal(configuration.nodeId, 0x0a460001)
  })
})

describe('the service.d directory of corosync 1.x', () => {
  it('is read in addition to the main configuration file', () => {
    const text = file('secauth: off\ninterface {\nbindnetaddr: 10.70.0.0\nmcastaddr: 226.94.1.1\n}')
    const result = loadText('', host, {
      list: directory => (directory === 'service.d' ? ['pcmk'] : []),
      read: name =>
        Buffer.from(
          name === 'corosync.conf' ? text : name === 'service.d/pcmk' ? 'service {\nname: pacemaker\nver: 1\n}\n' : '',
        ),
    })
    assert.ok(result.ok)
    assert.deepEqual(
      result.configuration.services.map(({ name, version, place }) => [name, version, place.file]),
      [['pacemaker', 1, 'service.d/pcmk']],
    )
  })
})
