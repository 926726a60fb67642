// What `corosync -t` and the log say about files that were written for other releases or other programs.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { effectiveTable, failureLines, type LoadResult, successLines } from '../../../../src/engine/config/index.js'
import { fakeHost, loadText } from '../../../support/engine/config-host.js'

const KEY = Uint8Array.from({ length: 256 }, (_, i) => (i * i * 7 + i) % 251)
const host = fakeHost({ interfaces: ['10.5.0.1/24', '10.5.1.1/24'] })

const node = (id: number, more = '') => `node {\nring0_addr: 10.5.0.${id}\nnodeid: ${id}\n${more}}\n`
const listed = (totem = '', rest = '', nodes = node(1) + node(2)) =>
  `totem {\nversion: 2\ncluster_name: shop\n${totem}\n}\nnodelist {\n${nodes}}\n${rest}\n`
const unlisted = (items: string, totem = '', rest = '') =>
  `totem {\nversion: 2\n${totem}\ninterface {\n${items}\n}\n}\n${rest}\n`
const MULTICAST = 'bindnetaddr: 10.5.0.0\nmcastaddr: 239.5.0.1'

function load(text: string): LoadResult {
  return loadText(text, host, { read: file => (file === 'corosync.conf' ? Buffer.from(text) : KEY) })
}

function output(text: string): string {
  const result = load(text)
  return (result.ok ? successLines(result.configuration) : failureLines(result)).map(line => line.text).join('\n')
}

function valid(text: string) {
  const result = load(text)
  assert.ok(result.ok, output(text))
  return result.configuration
}

describe('the advice to add "wire: 2.4" to a corosync 2.x configuration', () => {
  const twoRings = node(1, 'ring1_addr: 10.5.1.1\n') + node(2, 'ring1_addr: 10.5.1.2\n')
  const files: [setting: string, isAccepted: boolean, text: string, inWords?: string][] = [
    ['rrp_mode', true, listed('transport: udpu\nrrp_mode: none')],
    ['threads', true, listed('threads: 0')],
    ['crypto_type', true, listed('crypto_type: aes128')],
    [
      'ringnumber, bindnetaddr',
      true,
      listed('interface {\nringnumber: 0\nbindnetaddr: 10.5.0.0\n}'),
      'ringnumber and bindnetaddr',
    ],
    ['mcastaddr without transport', true, listed('interface {\nmcastaddr: 239.5.0.1\n}')],
    ['compatibility', true, listed('', 'compatibility: none')],
    ['service.name', true, listed('', 'service {\nname: pacemaker\n}')],
    ['qb.ipc_type', true, listed('', 'qb {\nipc_type: shm\n}')],
    ['secauth with udpu', false, listed('transport: udpu\nsecauth: on'), 'secauth on the udpu transport'],
    ['crypto_hash with udp', false, listed('transport: udp\ncrypto_hash: sha1'), 'crypto_hash on the udp transport'],
    [
      'rrp_mode, ring1_addr with udp',
      false,
      listed('transport: udp\nrrp_mode: passive', '', twoRings),
      'rrp_mode and ring1_addr on the udp transport',
    ],
    ['rrp_mode', false, listed('rrp_mode: passive', '', twoRings)],
    ['nodes without nodeid', false, listed('', '', 'node {\nring0_addr: 10.5.0.1\n}\n')],
  ]
  for (const [setting, isAccepted, text, inWords = setting] of files) {
    it(`is shown for ${isAccepted ? 'a valid' : 'a rejected'} file with ${inWords}, and works when followed`, () => {
      assert.equal(load(text).ok, isAccepted)
      const lead = isAccepted ? ' If' : '\n    help: if'
      const advice = `1.x or 2.x (${setting}).${lead} the other nodes run corosync 2, add "wire: 2.4"`
      assert.ok(output(text).includes(advice), output(text))
      const advised = text.replace('version: 2', 'version: 2\nwire: 2.4')
      assert.equal(valid(advised).wire, '2.4')
      assert.doesNotMatch(output(advised), /wire:/)
    })
  }

  it('is shown whichever validation stage rejects the file', () => {
    for (const text of [
      listed('crypto_cipher: 3des\ncrypto_hash: md5'),
      listed('threads: 0\ntoken: soon'),
      listed('threads: 0', 'logging {\ndebug: maybe\n}'),
      unlisted('bindnetaddr: 10.9.0.0\nmcastaddr: 239.5.0.1'),
    ]) {
      assert.equal(load(text).ok, false)
      assert.match(output(text), /"wire: 2\.4"/)
    }
  })

  it('is omitted if the file sets knet or wire explicitly, or has no legacy setting', () => {
    for (const totem of ['', 'transport: udpu\nsecauth: off', 'transport: knet\nthreads: 0', 'wire: 3\nthreads: 0']) {
      assert.deepEqual(valid(listed(totem)).warnings, [])
    }
  })

  it('does not replace the help text of an unrelated error', () => {
    assert.match(output(listed('threads: 0\ntoken: soon')), /note: .*"wire: 2\.4".*\n +help: use a whole number/)
  })

  it("comes first in the error's help text, even if the key file is also missing", () => {
    const result = loadText(listed('transport: udpu\nsecauth: on'), host)
    assert.match(result.ok ? '' : result.problems[0]!.help, /^if the other nodes run corosync 2, add "wire: 2\.4"/)
  })

  it('is not triggered by a forgotten or misspelled nodeid in a corosync 3 file, or by "secauth: false"', () => {
    const without = 'node {\nring0_addr: 10.5.0.1\n}\n'
    for (const text of [
      listed('', '', node(1).replace('nodeid', 'node_id')),
      listed('', '', without + node(2)),
      listed('link_mode: passive', '', without),
      listed('transport: udpu\nsecauth: false'),
    ]) {
      assert.doesNotMatch(output(text), /2\.x|wire/)
    }
  })

  it('works for multicast rings that are numbered by ringnumber and have no addresses in the nodelist', () => {
    const ring = (n: number, network: string) =>
      `interface {\nringnumber: ${n}\nbindnetaddr: ${network}\nmcastaddr: 239.5.${n}.1\nmcastport: 600${n}\n}\n`
    const file = (network: string) => listed(`wire: 2.4\nrrp_mode: passive\n${ring(0, '10.5.0.0')}${ring(1, network)}`)
    const { links, warnings } = valid(file('10.5.1.0'))
    assert.deepEqual(
      links.map(link => [link.localAddress, link.mcastAddress, link.mcastPort]),
      [
        ['10.5.0.1', '239.5.0.1', 6000],
        ['10.5.1.1', '239.5.1.1', 6001],
      ],
    )
    assert.deepEqual(warnings, [])
    assert.match(output(file('10.6.0.0')), /No interface of this host matches bindnetaddr 10\.6\.0\.0/)
  })
})

describe('a corosync.conf key that is unknown in its section', () => {
  const warnings = (text: string) => valid(text).warnings.map(({ message }) => message)

  it('gets a spelling suggestion with the same link number, such as ring1_addr for ring1_adr', () => {
    for (const [key, link] of Object.entries({ ring1_adr: 1, ring_1_addr: 1, ring2addr: 2, ring_addr: 0 })) {
      assert.ok(output(listed('', '', node(1, `${key}: 10.5.1.1\n`))).includes(`nodelist.node.ring${link}_addr?`), key)
    }
  })

  it('is accepted with a warning that names the section where it belongs', () => {
    const cases: [text: string, warning: string][] = [
      [listed('two_node: 1'), 'totem.two_node is ignored: two_node belongs in the quorum section.'],
      [listed('wait_for_all: 1'), 'in the quorum section'],
      [listed('expected_votes: 3'), 'in the quorum section'],
      [listed('knet_link_priority: 3'), 'in the totem.interface section'],
      [listed('', 'quorum {\ntoken: 5000\n}'), 'in the totem section'],
      [listed('', 'logging {\ntoken: 5000\n}'), 'in the totem section'],
      [listed('', 'token: 5000'), 'in the totem section'],
      [listed('interface {\nknet_mtu: 1400\n}'), 'in the totem section'],
      [listed('', '', node(1, 'two_node: 1\n')), 'in the quorum section'],
    ]
    for (const [text, warning] of cases) assert.ok(warnings(text).join().includes(warning), text)
  })

  it('causes no warning in sections that other programs use', () => {
    assert.deepEqual(warnings(listed('', 'backup {\ntoken: abc\n}', node(1, 'priority: 4\nversion: 9\n'))), [])
  })
})

describe('a configured address with extra text, such as a port or prefix length,', () => {
  const places: [name: string, file: (address: string) => string][] = [
    ['ring0_addr of this node', address => listed('', '', `node {\nring0_addr: ${address}\nnodeid: 1\n}\n`)],
    ['ring1_addr of another node', address => listed('', '', node(1) + node(2, `ring1_addr: ${address}\n`))],
    ['a node without an id', address => listed('transport: udpu', '', `node {\nring0_addr: ${address}\n}\n`)],
    ['bindnetaddr', address => unlisted(`bindnetaddr: ${address}`)],
    ['bindnetaddr of a file with a nodelist', address => listed(`interface {\nbindnetaddr: ${address}\n}`)],
    ['mcastaddr', address => unlisted(`bindnetaddr: 10.5.0.0\nmcastaddr: ${address}`)],
    ['memberaddr', address => unlisted(`member {\nmemberaddr: ${address}\n}`, 'transport: udpu')],
    [
      'the host key of the quorum device',
      address => listed('', `quorum {\ndevice {\nnet {\nhost: ${address}\n}\n}\n}`),
    ],
    ['nozzle.ipaddr', address => listed('', `nozzle {\nipaddr: ${address}\n}`)],
  ]
  const corrections = [
    ['10.5.0.1/24', 'remove the prefix length "/24", and write 10.5.0.1'],
    ['10.5.0.1/255.255.0.0', 'remove the netmask "/255.255.0.0", and write 10.5.0.1'],
    ['10.5.0.1:5405', 'remove the port ":5405", and write 10.5.0.1'],
    ['alpha.example.org:80', 'remove the port ":80", and write alpha.example.org'],
    ['[fd05::1]', 'remove the brackets, and write fd05::1'],
    ['[fd05::1]:5405', 'remove the brackets and the port ":5405", and write fd05::1'],
    ['[fd05::1]/64', 'remove the brackets and the prefix length "/64", and write fd05::1'],
    ['fd05:0:0:0:0:0:0:1:5405', 'remove the port ":5405", and write fd05:0:0:0:0:0:0:1'],
  ] as const
  for (const [name, file] of places) {
    it(`gets a suggested correction when it appears in ${name}`, () => {
      for (const [address, correction] of corrections) {
        assert.ok(output(file(address)).includes(correction), output(file(address)))
      }
      assert.doesNotMatch(output(file('fd05::1:5405')), /, and write /)
    })
  }

  it('is rejected with the correction as the help text', () => {
    assert.match(output(places[1]![1]('10.5.1.2:99')), /help: remove the port ":99".*set by mcastport/)
    assert.match(
      output(listed('', 'system {\nstatus_listen: 127.0.0.1/8:96\n}')),
      /help: remove the prefix length "\/8"/,
    )
  })
})

describe('the table of effective settings from corosync -t -v', () => {
  const rows = (text: string, key: string) =>
    effectiveTable(valid(text))
      .split('\n')
      .filter(line => line.startsWith(`  ${key} `))

  const quorum = (items: string) => `quorum {\nprovider: corosync_votequorum\n${items}\n}`
  const cases: [key: string, reason: string, without: string, withEffect?: string][] = [
    ['aisexec.user', 'accepted for compatibility only', listed('', 'aisexec {\nuser: ais\n}')],
    [
      'totem.vsftype',
      'needs a file without listed nodes or a provider',
      listed('vsftype: ykd'),
      unlisted(MULTICAST, 'vsftype: ykd'),
    ],
    ['resources.watchdog_device', 'not implemented', listed('', 'resources {\nwatchdog_device: /dev/watchdog\n}')],
    [
      'totem.rrp_mode',
      'needs totem.wire 1.4 or 2.4',
      listed('rrp_mode: active'),
      listed('wire: 2.4\nrrp_mode: active'),
    ],
    ['totem.knet_mtu', 'needs transport knet', listed('transport: udpu\nknet_mtu: 1400'), listed('knet_mtu: 1400')],
    ['totem.fast_path', 'needs totem.wire 3', unlisted(MULTICAST, 'fast_path: yes'), listed('fast_path: yes')],
    [
      'totem.fast_path',
      'needs totem.token_parking',
      listed('fast_path: yes\ntoken_parking: no'),
      listed('fast_path: yes'),
    ],
    ['totem.keyfile', 'encryption is off', listed('keyfile: /k'), listed('keyfile: /k\nsecauth: on')],
    [
      'compatibility',
      'needs totem.wire 1.4',
      listed('', 'compatibility: none'),
      unlisted(MULTICAST, '', 'compatibility: none'),
    ],
    [
      'totem.remove_silent_hosts',
      'needs totem.wire 3',
      unlisted(MULTICAST, 'remove_silent_hosts: yes'),
      listed('remove_silent_hosts: yes'),
    ],
    [
      'quorum.last_man_standing_window',
      'needs quorum.last_man_standing',
      listed('', quorum('last_man_standing_window: 5')),
    ],
  ]
  for (const [key, reason, without, withEffect] of cases) {
    it(`lists ${key} once, marked as having no effect for the reason "${reason}"`, () => {
      const [row, ...others] = rows(without, key)
      assert.match(row ?? '', new RegExp(`corosync\\.conf:\\d+, no effect: ${reason}$`))
      assert.deepEqual(others, [])
      if (withEffect !== undefined) assert.match(rows(withEffect, key).join('\n'), /^[^\n]*corosync\.conf:\d+$/)
    })
  }

  it('shows an ignored bindnetaddr as written, and never reveals an unused encryption key', () => {
    const table = effectiveTable(valid(listed('key: open sesame\ninterface {\nbindnetaddr: 10.5.0.0\n}')))
    assert.match(table, /bindnetaddr +10\.5\.0\.0 .*no effect: the nodelist is used/)
    assert.match(table, /totem\.key +\(not shown\) .*no effect/)
  })

  it('does not mark keys that other programs read as having no effect', () => {
    const text = listed('', 'logging {\nlogging_daemon {\nname: qdevice\ndebug: on\n}\n}', node(1, 'rack: 4\n'))
    assert.doesNotMatch(effectiveTable(valid(text)), /no effect/)
  })

  it('lists amf.mode exactly once', () => {
    for (const mode of ['enabled', 'disabled']) {
      assert.equal(rows(listed('', `amf {\nmode: ${mode}\n}`), 'amf.mode').length, 1)
    }
  })
})

it('corosync -t warns that both sides of a partitioned multicast cluster can continue with "vsftype: none", and suggests "vsftype: ykd"', () => {
  assert.match(
    output(unlisted(MULTICAST, 'vsftype: none')),
    /both sides of a partition can continue.*set "vsftype: ykd"/,
  )
  assert.match(output(unlisted(MULTICAST)), /only in the primary component/)
  assert.match(output(unlisted(MULTICAST, 'vsftype: ykd')), /only in the primary component. It survives a partition/)
  assert.doesNotMatch(output(unlisted(MULTICAST, 'vsftype: ykd')), /both sides of a partition can/)
  assert.match(output(listed('vsftype: ykd')), /ykd has no effect, because this file has a list of nodes/)
  const provider = 'quorum {\nprovider: corosync_ykd\n}'
  assert.match(
    output(unlisted(MULTICAST, 'vsftype: ykd', provider)),
    /no effect, because this file has a quorum provider/,
  )
})
