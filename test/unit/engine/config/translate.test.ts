// `corosync --translate`: files of 1.x and 2.x as files for corosync 3. What the old daemons accepted has to be
// accepted after the translation.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { translate } from '../../../../src/cli/corosync-translate.js'
import { type Configuration, type HostInfo, loadConfiguration } from '../../../../src/engine/config/index.js'
import { fakeHost, optionsFor } from '../../../support/engine/config-host.js'
import { describeCapture, describeSample } from '../../../support/engine/config-samples.js'

const DATA = fileURLToPath(new URL('../../../../../test/data/config/', import.meta.url))
const KEY = Uint8Array.from({ length: 128 }, (_, i) => (i * i * 7 + i) % 251)
const PATH = '/etc/corosync/corosync.conf'

const host = fakeHost({
  hostname: 'n1',
  interfaces: ['127.0.0.1/8', '10.78.0.1/24', '10.78.1.1/24', 'fd78::1/64'],
  reverse: { '10.78.0.2': 'n2.example.org' },
})

interface Translated {
  readonly status: number
  readonly text: string
  readonly said: string
}

function translated(text: string, on: HostInfo = host, files: Readonly<Record<string, string>> = {}): Translated {
  const out: Uint8Array[] = []
  let said = ''
  const status = translate({
    ...optionsFor(PATH, on),
    read: file => (file === PATH ? Buffer.from(text) : file in files ? Buffer.from(files[file]!) : KEY),
    list: directory =>
      Object.keys(files).flatMap(file => (file.startsWith(`${directory}/`) ? [file.slice(directory.length + 1)] : [])),
    stdout: bytes => out.push(Buffer.from(bytes)),
    stderr: line => {
      said += line
    },
  })
  return { status, text: Buffer.concat(out).toString(), said }
}

/** The configuration of the new file. */
function configurationOf({ text, said }: Translated, on: HostInfo = host): Configuration {
  const result = loadConfiguration({
    ...optionsFor(PATH, on),
    read: file => (file === PATH ? Buffer.from(text) : KEY),
    list: () => [],
  })
  assert.ok(result.ok, `${result.ok ? '' : result.problems[0]?.message}\n${text}\n${said}`)
  return result.configuration
}

function assertAccepted(old: string): void {
  const result = translated(old)
  assert.equal(result.status, 0, result.said)
  const { refusals, wire, legacy, transport, warnings } = configurationOf(result)
  assert.deepEqual([refusals, wire, legacy, warnings], [[], '3', false, []], result.text)
  assert.ok(transport === 'knet' || result.text === old)
  // The new file is one for corosync 3: there is nothing left to translate.
  assert.equal(translated(result.text).text, result.text)
}

describe('corosync --translate produces a valid corosync 3 configuration', () => {
  const { cases } = JSON.parse(readFileSync(join(DATA, 'expected-legacy.json'), 'utf8')) as {
    cases: { id: string; started: boolean }[]
  }
  for (const { id } of cases.filter(({ started }) => started)) {
    it(`from a corosync 1.x file with ${describeSample(id)}`, () =>
      assertAccepted(readFileSync(join(DATA, 'legacy-cases', id, 'corosync.conf'), 'utf8')))
  }

  const recorded = readFileSync(join(DATA, '../captures/legacy-configs.txt'), 'utf8').split(/^### /m).slice(1)
  assert.ok(recorded.length >= 20)
  for (const each of recorded) {
    const [name = '', ...lines] = each.split('\n')
    if (name.includes('3.1.7')) continue
    const text = lines.join('\n').replaceAll(/(::|nodeid: |10\.78\.0\.)i$/gm, '$11')
    const source = `from the file of a captured ${name.startsWith('legacy14') ? '1.4' : '2.4'} cluster`
    if (!text.includes('CIPHER')) it(`${source} with ${describeCapture(name)}`, () => assertAccepted(text))
    else
      for (const [cipher, hash] of [
        ['3des', 'md5'],
        ['aes128', 'sha512'],
        ['none', 'sha384'],
      ])
        it(`${source} with "crypto_cipher: ${cipher}" and "crypto_hash: ${hash}"`, () =>
          assertAccepted(text.replace('CIPHER', cipher!).replace('HASH', hash!)))
  }
})

describe('translating a configuration file that is already valid for corosync 3', () => {
  for (const id of readdirSync(join(DATA, 'cases')).filter(name => name.startsWith('ok-'))) {
    it(`changes nothing in a file with ${describeSample(id)}`, () => {
      const old = readFileSync(join(DATA, 'cases', id, 'corosync.conf'), 'utf8')
      const local = fakeHost()
      const result = translated(old, local)
      assert.equal(result.text.trimEnd(), old.replaceAll('\r', '').trimEnd())
      assert.match(result.said, /works with corosync 3 as it is/)
    })
  }
})

const MANUAL = `# Our cluster
compatibility: whitetank

totem {
	version: 2
	# Authentication costs time.
	secauth: off
	threads: 0
	rrp_mode: passive
	token: 5000
	interface {
		# This host.
		ringnumber: 0
		bindnetaddr: 10.78.0.0
		mcastport: 5405
		member {
			memberaddr: 10.78.0.1
		}
		member {
			memberaddr: 10.78.0.2
		}
	}
	transport: udpu
}

# Everything goes to syslog.
logging {
	to_syslog: yes
	to_file: no
}

service {
	ver: 0
	name: pacemaker
}
`

const TRANSLATED = `# Our cluster

totem {
	version: 2
	# Authentication costs time.
	secauth: off
	token: 5000
	transport: knet
	token_coefficient: 0
}

nodelist {
	node {
		name: n1
		nodeid: 1
		ring0_addr: 10.78.0.1
	}
	node {
		name: n2
		nodeid: 2
		ring0_addr: 10.78.0.2
	}
}

quorum {
	provider: corosync_votequorum
	two_node: 1
}

# Everything goes to syslog.
logging {
	to_syslog: yes
	to_logfile: no
}
`

describe('translating the classic two-node 1.x configuration to corosync 3', () => {
  it('keeps the comments and all settings that still apply', () => {
    const result = translated(MANUAL)
    assert.equal(result.text, TRANSLATED)
    assert.equal(result.status, 0)
  })

  it('reports the changed settings, the dropped settings and the upgrade steps', () => {
    const { said } = translated(MANUAL)
    assert.match(said, /^Old and new nodes cannot talk to each other\. Stop the cluster on all nodes/)
    assert.doesNotMatch(said, /Still to do/)
    assert.match(said, /Changed:\n(.*\n)* {2}- line 23, totem\.transport: knet\. It was udpu/)
    assert.match(said, /Left out:\n(.*\n)* {2}- line 8, totem\.threads: 0/)
    assert.match(said, /- line 32, service pacemaker\. .*systemctl enable pacemaker/)
  })

  it('produces the same file on both hosts', () => {
    const other = fakeHost({
      hostname: 'n2',
      interfaces: ['10.78.0.2/24'],
      reverse: { '10.78.0.1': 'n1.example.org' },
    })
    assert.equal(translated(MANUAL, other).text, TRANSLATED)
  })
})

const multicast = (totem = '', rest = '', more = '') =>
  `totem {\n version: 2\n${totem} interface {\n  ringnumber: 0\n  bindnetaddr: 10.78.0.0\n  mcastaddr: 226.94.1.1\n  mcastport: 5405\n }\n${more}}\n${rest}`
const SECOND =
  ' interface {\n  ringnumber: 1\n  bindnetaddr: 10.78.1.0\n  mcastaddr: 226.94.1.2\n  mcastport: 5405\n }\n'

describe('translating a legacy multicast configuration to corosync 3', () => {
  it('lists only the local node, with a note to add the others', () => {
    const result = translated(multicast(' secauth: off\n'))
    const { members } = configurationOf(result)
    assert.deepEqual(members, [{ nodeId: 1, name: 'n1', addresses: ['10.78.0.1'], family: 4 }])
    assert.match(result.said, /Still to do.*\n {2}- Add a node section for every other node/)
    assert.match(result.text, /# Every other node of the cluster needs a section like this:\n\t# node \{/)
  })

  it('gives each host a distinct node id', () => {
    const at = (address: string) => {
      const on = fakeHost({ interfaces: [`${address}/24`] })
      return configurationOf(translated(multicast(' secauth: off\n'), on), on).nodeId
    }
    assert.deepEqual(['10.78.0.1', '10.78.0.17', '10.78.0.254'].map(at), [1, 17, 254])
  })

  it("keeps the node id if it is within knet's range", () => {
    const id = (nodeid: string) => configurationOf(translated(multicast(` nodeid: ${nodeid}\n`))).nodeId
    assert.deepEqual([id('9'), id('65535'), id('65536')], [9, 65535, 1])
  })

  it('keeps the configured port', () => {
    const result = translated(multicast().replace('5405', '5410'))
    assert.equal(configurationOf(result).mcastPort, 5410)
  })

  it("moves quorum.votes to the local node's section", () => {
    const result = translated(
      multicast('', 'quorum {\n provider: corosync_votequorum\n expected_votes: 5\n votes: 2\n quorumdev_poll: 1\n}\n'),
    )
    const { map } = configurationOf(result)
    assert.equal(map.get('nodelist.node.0.quorum_votes')?.value, 2)
    assert.equal(map.get('quorum.expected_votes')?.value, 5)
    assert.equal(map.has('quorum.votes'), false)
    assert.match(result.said, /Add quorum_votes to their node sections/)
  })
})

describe('translating two redundant rings to corosync 3', () => {
  it('yields two knet links whose link mode is the former rrp_mode', () => {
    for (const mode of ['passive', 'active']) {
      const { knet, links } = configurationOf(translated(multicast(` rrp_mode: ${mode}\n`, '', SECOND)))
      assert.equal(knet?.linkMode, mode)
      assert.deepEqual(
        links.map(({ localAddress, mcastPort }) => [localAddress, mcastPort]),
        [
          ['10.78.0.1', 5405],
          ['10.78.1.1', 5405],
        ],
      )
    }
  })

  const members = (...addresses: string[]) => addresses.map(each => `member {\nmemberaddr: ${each}\n}\n`).join('')
  const rings = (first: string, second: string) =>
    `totem {\nversion: 2\nsecauth: off\nrrp_mode: active\ntransport: udpu\ninterface {\n${first}}\ninterface {\nringnumber: 1\n${second}}\n}\n`

  it("pairs each node's addresses if both member lists are in the same order", () => {
    const result = translated(rings(members('10.78.0.3', '10.78.0.1'), members('10.78.1.3', '10.78.1.1')))
    const { members: nodes } = configurationOf(result)
    assert.deepEqual(
      nodes.map(({ nodeId, addresses }) => [nodeId, ...addresses]),
      [
        [1, '10.78.0.1', '10.78.1.1'],
        [3, '10.78.0.3', '10.78.1.3'],
      ],
    )
    assert.match(result.said, /Node 10\.78\.0\.3: replace name-of-node-3 by its host name/)
  })

  it('leaves the pairing of addresses to the administrator if the member lists differ in order', () => {
    const result = translated(rings(members('10.78.0.3', '10.78.0.1'), members('10.78.1.1', '10.78.1.3')))
    assert.equal(configurationOf(result).members.length, 1)
    assert.match(result.said, /Node 10\.78\.0\.3: complete ring1_addr in its node section/)
  })
})

describe('translating an explicit token timeout to corosync 3', () => {
  it('preserves the effective timeout, including the growth with the node count in 2.4', () => {
    const members = [1, 2, 3].map(i => `member {\nmemberaddr: 10.78.0.${i}\n}\n`).join('')
    const timeouts = (wire: string) => {
      const text = `totem {\nversion: 2\nsecauth: off\ntransport: udpu\ntoken: 2000\nwire: ${wire}\ninterface {\n${members}}\n}\n`
      const after = translated(text)
      const files = [text, after.text].map(each => configurationOf({ ...after, text: each }))
      return files.map(({ totem }) => totem.tokenTimeoutMs)
    }
    assert.deepEqual(timeouts('1.4'), [2000, 2000])
    assert.deepEqual(timeouts('2.4'), [2650, 2650])
  })
})

describe('translating legacy encryption settings to corosync 3', () => {
  const security = (totem: string) => {
    const { crypto } = configurationOf(translated(multicast(totem)))
    return crypto === undefined ? 'none' : `${crypto.cipher} ${crypto.hash}`
  }

  it('enables encryption unless the old file has "secauth: off"', () => {
    assert.equal(security(''), 'aes256 sha256')
    assert.equal(security(' secauth: yes\n'), 'aes256 sha256')
    assert.equal(security(' secauth: on\n crypto_type: nss\n crypto_accept: new\n'), 'aes256 sha256')
    assert.equal(security(' secauth: off\n'), 'none')
  })

  it('keeps the cipher and hash of 2.x if corosync 3 supports them', () => {
    assert.equal(security(' crypto_cipher: aes128\n crypto_hash: sha512\n'), 'aes128 sha512')
    assert.equal(security(' crypto_cipher: 3des\n'), 'aes256 sha256')
    assert.equal(security(' crypto_hash: sha1\n'), 'aes256 sha1')
    assert.equal(security(' crypto_cipher: none\n crypto_hash: none\n'), 'none')
  })
})

describe('translating a 2.x nodelist to corosync 3', () => {
  const node = (i: number, more = '') => `node {\n ring0_addr: 10.78.0.${i}\n${more}}\n`
  it('adds the node ids and names that knet needs', () => {
    const text = `totem {\nversion: 2\ntransport: udpu\nsecauth: on\nrrp_mode: passive\n}\nnodelist {\n${node(1, ' ring1_addr: 10.78.1.1\n')}${node(2, ' ring1_addr: 10.78.1.2\n nodeid: 172883970\n')}}\n`
    const { members, knet, crypto } = configurationOf(translated(text))
    assert.deepEqual(
      members.map(({ nodeId, name }) => [nodeId, name]),
      [
        [1, 'n1'],
        [2, 'n2'],
      ],
    )
    assert.deepEqual([knet?.linkMode, crypto?.cipher], ['passive', 'aes256'])
  })
})

describe('translating a "wire: 2.4" file with a nodelist to corosync 3', () => {
  it('keeps encryption on, as it is by default in 2.4', () => {
    const text = `totem {\nversion: 2\nwire: 2.4\n}\nnodelist {\nnode {\nring0_addr: 10.78.0.1\n}\n}\n`
    const { wire, crypto, nodeId, transport } = configurationOf(translated(text))
    assert.deepEqual([wire, crypto?.cipher, nodeId, transport], ['3', 'aes256', 1, 'knet'])
  })
})

describe('translating legacy service settings to corosync 3', () => {
  it('keeps the amf section only if it is enabled', () => {
    const section = (mode: string) => `amf {\n\tmode: ${mode}\n}\n`
    assert.ok(translated(`${MANUAL}${section('enabled')}`).text.includes(section('enabled')))
    assert.ok(!translated(`${MANUAL}${section('disabled')}`).text.includes('amf'))
  })

  it('keeps "vsftype: none", with which one of two nodes continues, and omits "vsftype: ykd"', () => {
    assert.match(translated(multicast('vsftype: none\n')).text, /vsftype: none/)
    assert.doesNotMatch(translated(multicast('vsftype: ykd\n')).text, /vsftype/)
  })

  it('also reports the services in the service.d directory', () => {
    const files = { '/etc/corosync/service.d/pcmk': 'service {\n name: pacemaker\n ver: 1\n}\n' }
    const result = translated(multicast(), host, files)
    assert.match(result.said, /- service pacemaker\. /)
    assert.equal(configurationOf(result).quorumProvider, 'corosync_votequorum')
    assert.match(result.said, /If the cluster has two nodes, add "two_node: 1"/)
  })
})

describe('corosync --translate exits with status 8', () => {
  it('and prints no file if the input has a syntax error', () => {
    const { status, text, said } = translated(multicast().slice(0, -2))
    assert.deepEqual([status, text], [8, ''])
    assert.match(said, /Missing closing brace/)
  })

  it('but still prints the translated configuration if the input file was written for another host', () => {
    const { status, text, said } = translated(MANUAL, fakeHost({ hostname: 'laptop' }))
    assert.equal(status, 8)
    assert.match(text, /ring0_addr: 10\.78\.0\.2/)
    assert.match(
      said,
      /would not start with the new file yet:\n {2}.*No valid name found for local host\n {6}new file:\d+/,
    )
  })
})
