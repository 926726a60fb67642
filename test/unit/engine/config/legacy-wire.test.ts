// What the wire generations 1.4 and 2.4 have besides the rest: derived from old files, and refused where a file asks
// for what only the other generations have. The start itself is refused in one place.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import type { Configuration, HostInfo, LoadOptions } from '../../../../src/engine/config/index.js'
import { fakeHost, loadText } from '../../../support/engine/config-host.js'
import { describeCapture } from '../../../support/engine/config-samples.js'

const KEY = Uint8Array.from({ length: 128 }, (_, i) => (i * i * 7 + i) % 251)
const host = fakeHost({ interfaces: ['127.0.0.1/8', '10.78.0.1/24', '10.78.1.1/24', 'fd78::1/64'] })

interface Extra {
  readonly key?: Uint8Array
  readonly files?: readonly string[]
  readonly on?: HostInfo
}

function load(text: string, { key = KEY, files = [], on = host }: Extra = {}) {
  const options: Partial<LoadOptions> = {
    read: file => (file === 'corosync.conf' ? Buffer.from(text) : key),
    list: directory => (directory === '/state' ? files : []),
    environment: { STATE_DIRECTORY: '/state' },
  }
  return loadText(text, on, options)
}

function good(text: string, extra?: Extra): Configuration {
  const result = load(text, extra)
  assert.ok(result.ok, result.ok ? '' : result.problems[0]?.message)
  assert.deepEqual(result.configuration.refusals, [])
  return result.configuration
}

function problem(text: string, extra?: Extra) {
  const result = load(text, extra)
  assert.ok(!result.ok, 'the file was accepted')
  return result.problems[0]!
}

const ring = (number: number, more = '') =>
  `interface {\nringnumber: ${number}\nbindnetaddr: 10.78.${number}.0\nmcastaddr: 239.192.78.${number + 1}\nmcastport: 5405\n${more}}\n`
const old = (totem = '', rest = '') => `totem {\nversion: 2\n${totem}${ring(0)}}\n${rest}`
const two = (totem: string) => `totem {\nversion: 2\n${totem}${ring(0)}${ring(1)}}\n`

describe('the wire protocol version that corosync.conf selects', () => {
  it('is 1.4 without a nodelist, and 3 with one', () => {
    assert.equal(good(old('secauth: off\n')).wire, '1.4')
    const text = 'totem {\nversion: 2\n}\nnodelist {\nnode {\nnodeid: 1\nring0_addr: 10.78.0.1\n}\n}\n'
    assert.equal(good(text).wire, '3')
    assert.equal(good(text).legacyWire, undefined)
    assert.equal(good(text).map.has('runtime.totem.wire'), false)
  })

  it('is shown in cmap and in the table of effective settings', () => {
    const { map, effective } = good(two('rrp_mode: passive\n'))
    assert.equal(map.getString('runtime.totem.wire'), '1.4')
    const table = Object.fromEntries(effective.map(({ key, value }) => [key, value]))
    assert.equal(table['totem.wire'], '1.4')
    assert.equal(table['security of packets'], 'cipher sober')
    assert.equal(table['totem.rrp_problem_count_mcast_threshold'], '100')
    assert.equal(table.compatibility, 'whitetank')
  })

  it('is 2.4 only if the file sets "wire: 2.4"', () => {
    assert.equal(good(old('wire: 2.4\n')).wire, '2.4')
    assert.match(problem(old('crypto_cipher: aes256\n')).help, /add "wire: 2\.4"/)
  })

  it('stays 3 for a legacy file if the node has already run version 3, with a warning to add "wire: 3"', () => {
    const id = 0x01004e0a
    const files = [`ringid_${id}`]
    const { wire, warnings, legacyWire } = good(old('secauth: off\n'), { files })
    assert.deepEqual([wire, legacyWire], ['3', undefined])
    const said = warnings.find(({ key }) => key === 'totem.wire')?.message
    assert.match(said ?? '', /\/state\/ringid_16797194.* Add "wire: 3" to the totem section/)
    assert.equal(good(old('secauth: off\nnodeid: 7\n'), { files: ['ringid_7'] }).wire, '3')
    assert.equal(good(old('crypto_cipher: none\ncrypto_hash: none\n'), { files }).wire, '3')
    // These configurations cannot have run on the wire of 3, whatever the ring id file suggests.
    assert.equal(good(old(), { files }).wire, '1.4')
    assert.equal(good(two('secauth: off\nrrp_mode: passive\n'), { files }).wire, '1.4')
    // A name decides, and so does a ring of 1.4.
    assert.equal(good(old('secauth: off\nwire: 1.4\n'), { files }).wire, '1.4')
    assert.equal(good(old('secauth: off\n'), { files: ['ringid_10.78.0.1'] }).wire, '1.4')
  })

  it('determines the name of the ring id file', () => {
    assert.equal(good(old('secauth: off\n')).legacyWire?.ringIdFile, 'ringid_10.78.0.1')
  })
})

describe('the configuration loader', () => {
  const path = new URL('../../../../../test/data/captures/legacy-configs.txt', import.meta.url)
  for (const each of readFileSync(path, 'utf8').split(/^### /m).slice(1)) {
    const [name = '', ...lines] = each.split('\n')
    if (name.includes('3.1.7')) continue
    const wires = ['1.4', '2.4'].filter(wire => name.includes(`legacy${wire.replace('.', '')}`))
    for (const wire of name.includes('legacy24-udp-plain') ? ['2.4'] : wires) {
      it(`accepts the file of a captured corosync ${wire} cluster with ${describeCapture(name)}`, () => {
        const text = lines
          .join('\n')
          .replaceAll(/(::|nodeid: |10\.78\.0\.)i$/gm, '$11')
          .replace('CIPHER', '3des')
          .replace('HASH', 'md5')
        // Only 2.4 has to be named.
        const named = wire === '1.4' ? text : text.replace('totem {', 'totem {\nwire: 2.4')
        const { nodeId, legacyWire, links } = good(named)
        const rings = text.includes('ringnumber: 1') ? 2 : 1
        assert.equal(links.length, rings)
        assert.match(legacyWire?.ringIdFile ?? '', /^ringid_(10\.78\.0\.1|fd78::1)$/)
        const given = /nodeid: (\d+)/.exec(text)?.[1]
        assert.equal(nodeId, given === undefined ? (wire === '1.4' ? 16797194 : 172883969) : Number(given))
      })
    }
  }
})

describe('node ids with the corosync 1.4 and 2.4 protocols', () => {
  it('default to the IP address, read as little-endian in 1.4 and as big-endian in 2.4', () => {
    assert.equal(good(old('secauth: off\n')).nodeId, 16797194)
    assert.equal(good(old('secauth: off\nwire: 2.4\n')).nodeId, 172883969)
    const high = fakeHost({ interfaces: ['10.78.0.200/24'] })
    assert.equal(good(old('secauth: off\nclear_node_high_bit: yes\n'), { on: high }).nodeId, 0x48004e0a)
  })

  it('must be configured explicitly on an IPv6 network', () => {
    const text = (nodeid: string) =>
      `totem {\nversion: 2\nsecauth: off\n${nodeid}interface {\nbindnetaddr: fd78::1\nmcastaddr: ff15::7801\n}\n}\n`
    assert.match(problem(text('')).message, /An IPV6 network requires that a node ID be specified/)
    assert.equal(good(text('nodeid: 3\n')).legacyWire?.ringIdFile, 'ringid_fd78::1')
  })

  it('are unknown for the other members at startup if the local nodeid is configured explicitly', () => {
    const member = (i: number) => `member {\nmemberaddr: 10.78.0.${i}\n}\n`
    const text = (totem: string) =>
      `totem {\nversion: 2\nsecauth: off\ntransport: udpu\n${totem}interface {\nbindnetaddr: 10.78.0.1\n${member(1)}${member(2)}}\n}\n`
    assert.deepEqual(
      good(text('')).members.map(({ nodeId }) => nodeId),
      [0x01004e0a, 0x02004e0a],
    )
    const { members, legacyWire } = good(text('nodeid: 9\n'))
    assert.deepEqual([members, legacyWire?.memberAddresses], [[], [['10.78.0.1', '10.78.0.2']]])
  })
})

describe('Totem timeouts with the legacy protocols', () => {
  it('have the defaults of corosync 1.4 and 2.4', () => {
    for (const wire of ['1.4', '2.4']) {
      const { totem } = good(old(`secauth: off\nwire: ${wire}\n`))
      const { tokenTimeoutMs, tokenRetransmitMs, holdMs, consensusMs, downcheckMs } = totem
      assert.deepEqual(
        [tokenTimeoutMs, tokenRetransmitMs, holdMs, consensusMs, downcheckMs],
        [1000, 238, 180, 1200, 1000],
      )
    }
  })

  it('grow with the size of the nodelist in 2.4', () => {
    const nodes = [1, 2, 3].map(i => `node {\nring0_addr: 10.78.0.${i}\n}\n`).join('')
    const text = `totem {\nversion: 2\nwire: 2.4\ntransport: udpu\nsecauth: off\n}\nnodelist {\n${nodes}}\n`
    const { totem, nodeId, members } = good(text)
    assert.deepEqual([totem.tokenTimeoutMs, nodeId, members.length], [1650, 172883969, 3])
  })

  it('grow with the member list of ring 0 in 2.4, on any transport and counting duplicates', () => {
    const members = (...hosts: number[]) => hosts.map(host => `member {\nmemberaddr: 10.78.0.${host}\n}\n`).join('')
    const token = (first: string, totem = 'wire: 2.4\n') => {
      const text = `totem {\nversion: 2\nrrp_mode: active\n${totem}${ring(0, first)}${ring(1, members(1, 2, 3))}}\n`
      const { totem: timers, legacyWire } = good(text)
      // Otherwise two daemons would not wait equally long for the token on a broken ring.
      assert.equal(legacyWire?.rings?.parameters.tokenExpiredTimeoutMs, timers.tokenRetransmitMs)
      return timers.tokenTimeoutMs
    }
    assert.equal(token(members(1, 2, 3)), 1650)
    assert.equal(token(members(1, 2, 2, 3)), 2300)
    assert.equal(token(members(1, 2, 3, 4), 'wire: 2.4\ntoken_coefficient: 100\n'), 1200)
    assert.equal(token(members(1, 2)), 1000)
    assert.equal(token(''), 1000)
    assert.equal(token(members(1, 2, 3), ''), 1000)
  })

  it('include a heartbeat timeout if heartbeat_failures_allowed is set', () => {
    assert.equal(
      good(old('secauth: off\nheartbeat_failures_allowed: 2\nmax_network_delay: 60\n')).totem.heartbeatMs,
      536,
    )
  })
})

describe('the payload size of a frame with the legacy protocols', () => {
  /** The payload size after the multicast headers, as real daemons fill it. */
  const body = (text: string) => {
    const { totem, wire } = good(text)
    return totem.netMtu - (wire === '1.4' ? 98 : 2 * 99)
  }

  it('matches that of the C daemons for each cipher and hash', () => {
    assert.equal(body(old('secauth: off\n')), 1374)
    assert.equal(body(old()), 1338)
    const of24 = (cipher: string, hash: string) =>
      body(old(`wire: 2.4\ncrypto_cipher: ${cipher}\ncrypto_hash: ${hash}\n`))
    assert.equal(of24('none', 'none'), 1270)
    assert.equal(of24('aes256', 'sha1'), 1202)
    assert.equal(of24('3des', 'md5'), 1222)
    assert.equal(of24('none', 'sha384'), 1222)
  })

  it('is reduced by the extra header bytes of a second ring', () => {
    assert.equal(body(two('secauth: off\nrrp_mode: active\n')), 1374 - 28)
  })
})

describe('packet encryption with the 1.4 protocol', () => {
  const security = (totem = '', extra?: Extra) => good(old(totem), extra).legacyWire?.security

  it('is on by default, with SOBER-128', () => {
    assert.deepEqual(security(), { wire: '1.4', cipher: 'sober', accept: 'old', threads: 0, key: KEY })
    assert.deepEqual(security('secauth: yes\nthreads: 2\n'), {
      wire: '1.4',
      cipher: 'sober',
      accept: 'old',
      threads: 2,
      key: KEY,
    })
    assert.equal(security('secauth: off\n'), undefined)
  })

  it('uses the NSS packet format for sending only if crypto_accept is "new"', () => {
    const sent = (totem: string) => {
      const found = security(totem)
      return found?.wire === '1.4' ? found.cipher : undefined
    }
    assert.equal(sent('crypto_type: nss\n'), 'sober')
    assert.equal(sent('crypto_type: nss\ncrypto_accept: new\n'), 'nss')
    assert.match(
      problem(old('crypto_type: nss\ncrypto_accept: new\nthreads: 1\n')).message,
      /nss does not work with threads/,
    )
    assert.match(problem(old('crypto_type: aes\n')).help, /use one of: sober, nss/)
  })

  it('uses the first 128 bytes of the key file, and refuses a shorter one', () => {
    for (const wire of ['1.4', '2.4']) {
      const text = old(`wire: ${wire}\n`)
      for (const more of [1, 128, 5000]) {
        const key = Uint8Array.of(...KEY, ...new Uint8Array(more))
        assert.deepEqual(good(text, { key }).legacyWire?.security?.key, KEY)
      }
      const { warnings } = good(text, { key: Uint8Array.of(...new Uint8Array(128), ...KEY) })
      assert.match(warnings[0]?.message ?? '', /is weak/)
      const found = problem(text, { key: KEY.subarray(1) })
      assert.equal(found.message, 'Could only read 1016 bits of 1024 bits from /etc/corosync/authkey.')
      assert.match(found.help, /corosync-keygen$/)
    }
  })
})

describe('packet encryption with the 2.4 protocol', () => {
  const security = (totem: string) => {
    const found = good(old(`wire: 2.4\n${totem}`)).legacyWire?.security
    return found?.wire === '2.4' ? [found.cipher, found.hash, found.key.length] : undefined
  }

  it('is aes256 with sha1 by default', () => {
    assert.deepEqual(security(''), ['aes256', 'sha1', 128])
    assert.deepEqual(security('secauth: off\n'), ['none', 'none', 0])
    assert.deepEqual(security('crypto_type: 3des\ncrypto_hash: md5\n'), ['3des', 'md5', 128])
    assert.deepEqual(security('crypto_cipher: 3des\n'), ['3des', 'sha1', 128])
    assert.deepEqual(security('crypto_cipher: none\ncrypto_hash: sha384\n'), ['none', 'sha384', 128])
  })

  it('refuses unsupported ciphers, and a cipher without a hash', () => {
    assert.match(problem(old('wire: 2.4\ncrypto_hash: none\n')).message, /^crypto_cipher requires crypto_hash/)
    assert.match(problem(old('wire: 2.4\ncrypto_type: sober\n')).message, /^Invalid cipher type/)
    assert.match(problem(old('wire: 2.4\ncrypto_accept: new\n')).help, /set "wire: 1\.4"/)
    // 3des ended with 2.x.
    assert.match(problem(old('wire: 3\nsecauth: off\ncrypto_cipher: 3des\n')).message, /^Invalid cipher type/)
  })
})

describe('the configuration of redundant rings (RRP)', () => {
  it('uses the parameters in the file, and otherwise the defaults of 1.4 and 2.4', () => {
    const { legacyWire, links } = good(two('secauth: off\nrrp_mode: passive\nrrp_problem_count_threshold: 3\n'))
    assert.deepEqual(legacyWire?.rings, {
      mode: 'passive',
      parameters: {
        tokenExpiredTimeoutMs: 238,
        problemCountTimeoutMs: 2000,
        problemCountThreshold: 3,
        problemCountMcastThreshold: 30,
        autorecoveryCheckTimeoutMs: 1000,
      },
    })
    assert.deepEqual(
      links.map(({ localAddress, mcastAddress }) => [localAddress, mcastAddress]),
      [
        ['10.78.0.1', '239.192.78.1'],
        ['10.78.1.1', '239.192.78.2'],
      ],
    )
    const off = good(two('secauth: off\nrrp_mode: active\nrrp_autorecovery_check_timeout: 0\n')).legacyWire?.rings
    assert.equal(off?.parameters.autorecoveryCheckTimeoutMs, 1000)
  })

  it('is rejected with more than two rings, without rrp_mode, or with thresholds that are too low', () => {
    assert.match(problem(two('secauth: off\n')).help, /set "rrp_mode: passive" or "rrp_mode: active"/)
    assert.match(problem(two('secauth: off\nrrp_mode: x\n')).message, /RRP mode "x" specified is invalid/)
    assert.match(
      problem(two('secauth: off\nrrp_mode: active\nrrp_problem_count_threshold: 1\n')).help,
      /use at least 2/,
    )
    assert.match(
      problem(two('secauth: off\nrrp_mode: active\nrrp_problem_count_timeout: 29\n')).help,
      /use at least 30/,
    )
    const third = two('secauth: off\nrrp_mode: active\n').replace(/\}\n$/, `${ring(2)}}\n`)
    assert.match(problem(third).message, /ring number 2 is bigger than allowed maximum 1/)
  })

  it('can come from a 2.4 nodelist whose nodes have no names', () => {
    const nodes = [1, 2].map(i => `node {\nring0_addr: 10.78.0.${i}\nring1_addr: 10.78.1.${i}\n}\n`).join('')
    const text = (mode: string) =>
      `totem {\nversion: 2\nwire: 2.4\ntransport: udpu\nsecauth: off\n${mode}}\nnodelist {\n${nodes}}\n`
    const { legacyWire, members, links } = good(text('rrp_mode: passive\n'))
    assert.deepEqual(members[1]?.addresses, ['10.78.0.2', '10.78.1.2'])
    assert.deepEqual(legacyWire?.memberAddresses, [
      ['10.78.0.1', '10.78.0.2'],
      ['10.78.1.1', '10.78.1.2'],
    ])
    assert.deepEqual(
      links.map(({ mcastPort }) => mcastPort),
      [5405, 5407],
    )
    assert.match(problem(text('')).message, /2 is too many configured interfaces for the rrp_mode setting none/)
  })
})

describe('a corosync 1.x or 2.x configuration file', () => {
  it('selects the service synchronisation protocol with the compatibility key', () => {
    assert.equal(good(old('secauth: off\n')).legacyWire?.compatibility, 'whitetank')
    assert.equal(good(old('secauth: off\n', 'compatibility: none\n')).legacyWire?.compatibility, 'none')
  })

  it('may select the YKD quorum provider of 1.x', () => {
    const provider = 'quorum {\nprovider: corosync_quorum_ykd\n}\n'
    assert.equal(good(old('secauth: off\n', provider)).quorumProvider, 'corosync_quorum_ykd')
  })

  it('needs no encryption key with the InfiniBand transport, and causes a warning that packets are unencrypted', () => {
    for (const more of ['', 'secauth: off\nnodeid: 1\n', 'wire: 2.4\ncrypto_cipher: none\ncrypto_hash: sha1\n']) {
      const { transport, legacyWire, warnings } = good(old(`transport: iba\n${more}`), {
        key: new Uint8Array(),
        files: ['ringid_1'],
      })
      assert.deepEqual([transport, legacyWire!.security], ['iba', undefined])
      assert.ok(warnings.some(({ message }) => /sent unencrypted.*transport iba ignores/.test(message)))
    }
  })

  it('is refused if it has settings that the InfiniBand transport does not support', () => {
    const refusal = (lines: string) =>
      problem(`totem {\nversion: 2\nnodeid: 1\ntransport: iba\ninterface {\nmcastport: 5405\n${lines}\n}\n}\n`).message
    assert.match(refusal('bindnetaddr: fd78::1\nmcastaddr: ff05::1'), /does not support IPv6/)
    assert.match(refusal('bindnetaddr: 10.78.0.0\nbroadcast: yes'), /does not support broadcast/)
    assert.match(refusal('bindnetaddr: 10.78.0.0\nmcastaddr: 239.1.1.1\nttl: 2'), /Can only set ttl/)
  })

  it('is refused with a transport that its protocol version does not have', () => {
    assert.match(problem(old('wire: 3\ntransport: iba\n')).message, /Invalid transport type/)
    for (const wire of ['1.4', '2.4']) {
      assert.match(problem(old(`wire: ${wire}\ntransport: knet\n`)).message, /does not have the transport knet/)
    }
  })

  it('loads with a warning if the environment selects an unsupported configuration parser', () => {
    const result = loadText(old('secauth: off\n'), host, {
      environment: { COROSYNC_DEFAULT_CONFIG_IFACE: 'xmlconfig' },
    })
    assert.ok(result.ok)
    const said = result.configuration.warnings.map(({ message }) => message)
    assert.ok(said.some(message => message.startsWith('COROSYNC_DEFAULT_CONFIG_IFACE=xmlconfig is ignored')))
  })
})

describe('a legacy two-node configuration that starts Pacemaker', () => {
  const members = [1, 2].map(n => `member {\nmemberaddr: 10.78.0.${n}\n}\n`).join('')
  const votes = (quorum: string, service = 'pacemaker') => {
    const rest = `service {\nname: ${service}\n}\nquorum {\n${quorum}\n}\n`
    const { map } = good(`totem {\nversion: 2\ntransport: udpu\n${ring(0, members)}}\n${rest}`)
    return ['wait_for_all', 'expected_votes'].map(name => map.get(`quorum.${name}`)?.value)
  }

  it('enables wait_for_all, and expects more votes than one node has', () => {
    assert.deepEqual(votes(''), [1, 2])
    assert.deepEqual(votes('two_node: 1\nexpected_votes: 1'), [1, 2])
    assert.deepEqual(votes('votes: 2'), [1, 3])
    assert.deepEqual(votes('provider: corosync_votequorum\nexpected_votes: 2\ntwo_node: 1'), [1, 2])
  })

  it('leaves wait_for_all off if the file disables wait_for_all or two_node, or drops the Pacemaker service', () => {
    assert.deepEqual(votes('wait_for_all: 0'), [0, 2])
    assert.deepEqual(votes('two_node: 0'), [undefined, 2])
    assert.deepEqual(votes('provider: corosync_votequorum\ntwo_node: 1', 'corosync_cpg'), [undefined, undefined])
  })
})
