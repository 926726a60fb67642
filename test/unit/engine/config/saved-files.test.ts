// Configuration files as editors, Windows and web pages leave them: read like the clean file where the C daemon refuses
// them, and with exactly its values where it accepts them.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { type LoadOptions, type LoadResult, loadConfiguration } from '../../../../src/engine/config/index.js'
import { namesToResolve } from '../../../../src/engine/config/localnode.js'
import { configured, fakeHost, firstProblem } from '../../../support/engine/config-host.js'

const CLEAN = `# A cluster in Düsseldorf
totem {
    version: 2
    cluster_name: office
    token: 5000
}
nodelist {
    node {
        ring0_addr: node-1
        name: n1
        nodeid: 1
    }
}
`
const NAMES = { names: { 'node-1': ['127.0.0.1'] } }
const NO_BREAK = '\u00a0'

function load(bytes: Uint8Array, ids?: Uint8Array, more: Partial<LoadOptions> = {}): LoadResult {
  return loadConfiguration({
    path: '/etc/corosync/corosync.conf',
    read: file => (file === '/etc/corosync/corosync.conf' ? bytes : (ids ?? new Uint8Array())),
    list: directory => (ids !== undefined && directory === '/etc/corosync/uidgid.d' ? ['program'] : []),
    host: fakeHost(NAMES),
    environment: {},
    withoutDefaultEncryption: true,
    ...more,
  })
}

/** The keys and values of a file that has to be accepted. */
function values(bytes: Uint8Array, ids?: Uint8Array): Record<string, unknown> {
  const result = load(bytes, ids)
  assert.ok(result.ok, result.ok ? '' : result.problems[0]?.message)
  const { map } = result.configuration
  return Object.fromEntries(map.keys().map(key => [key, map.get(key)?.value]))
}

function utf16(text: string, mark: boolean, bigEndian = false): Uint8Array {
  const bytes = Buffer.from((mark ? '\ufeff' : '') + text, 'utf16le')
  return bigEndian ? bytes.swap16() : bytes
}

const plain = (text: string) => Buffer.from(text)
const indented = CLEAN.replaceAll('    ', NO_BREAK.repeat(4))

const SAVED: Readonly<Record<string, (text: string) => Uint8Array>> = {
  'a byte-order mark': text => plain(`\ufeff${text}`),
  'little-endian UTF-16 encoding, as on Windows': text => utf16(text, true),
  'big-endian UTF-16 encoding': text => utf16(text, true, true),
  'CRLF line endings': text => plain(text.replaceAll('\n', '\r\n')),
  'line endings that were converted to CRLF twice': text => plain(text.replaceAll('\n', '\r\r\n')),
  'no-break spaces': text => plain(text.replaceAll(' ', NO_BREAK)),
  'no-break spaces in Latin-1 encoding': text => Buffer.from(text.replaceAll(' ', NO_BREAK), 'latin1'),
  'a comment in Latin-1 encoding': text => Buffer.from(text, 'latin1'),
  'no-break spaces after the colons': text => plain(text.replaceAll(': ', `:${NO_BREAK}`)),
  'zero-width spaces': text => plain(text.replaceAll(': ', ':\u200b ')),
  'the end-of-file character of DOS': text => plain(`${text}\u001a`),
}

describe('a configuration file is parsed to the usual values even if it is saved with', () => {
  const clean = values(plain(CLEAN))
  const ids = 'uidgid {\n uid: root\n}\n'
  const cleanIds = values(plain(CLEAN), plain(ids))
  for (const [name, save] of Object.entries(SAVED)) {
    it(name, () => {
      assert.deepEqual(values(save(CLEAN)), clean)
      assert.deepEqual(values(plain(CLEAN), save(ids)), cleanIds)
      assert.equal(cleanIds['uidgid.config.uid.0'], 1)
      assert.deepEqual(namesToResolve(save(CLEAN), fakeHost()).names, ['node-1', 'n1'])
    })
  }
})

describe('a configuration file is refused with the cause if it is saved with', () => {
  const refused: Record<string, [(text: string) => Uint8Array, RegExp]> = {
    'little-endian UTF-16 and no byte order mark': [text => utf16(text, false), /without a byte order mark/],
    'big-endian UTF-16 and no byte order mark': [text => utf16(text, false, true), /without a byte order mark/],
    'UTF-16 that is cut off': [text => utf16(text, true).subarray(0, -1), /not valid UTF-16LE; save it as UTF-8/],
    'CR line endings': [text => plain(text.replaceAll('\n', '\r')), /ends its lines with CR alone/],
  }
  for (const [name, [save, cause]] of Object.entries(refused)) {
    it(name, () => {
      for (const result of [load(save(CLEAN)), load(plain(CLEAN), save('# users\nuidgid {\n uid: root\n}\n'))]) {
        assert.ok(!result.ok)
        assert.match(result.problems[0]!.message, cause)
      }
    })
  }
})

describe('a configuration value with an invisible character', () => {
  it('is kept with a warning that names the character, if the C daemon would accept the file', () => {
    const { clusterName, warnings } = configured(
      CLEAN.replace('office', `office${NO_BREAK}`).replace('node-1', '127.0.0.1'),
    )
    assert.equal(clusterName, `office${NO_BREAK}`)
    assert.match(
      warnings[0]?.message ?? '',
      /totem\.cluster_name is .* a no-break space \(U\+00A0\), which is invisible/,
    )
  })

  it('is cleaned up if invisible characters elsewhere would make the C daemon reject the file', () => {
    const result = load(plain(indented.replace('office', `office${NO_BREAK}`)))
    assert.ok(result.ok)
    assert.equal(result.configuration.clusterName, 'office')
  })
})

describe('a configuration file with no-break spaces', () => {
  it('has those spaces removed from its state directory and log file paths before they are opened', () => {
    const used: string[] = []
    const text = `${indented}system {\n state_dir:${NO_BREAK}state\n}\nlogging {\n logfile:${NO_BREAK}log\n}\n`
    const result = load(plain(text), undefined, {
      openLogFile: path => used.push(path),
      enterDirectory: path => used.push(path),
    })
    assert.ok(result.ok)
    assert.deepEqual(used, ['log', 'state'])
  })

  it('still reports the correct line number if it is rejected for an unrelated error', () => {
    const { message, line } = firstProblem(indented.replace('5000', '5 s'))
    assert.match(message, /"totem\.token" is expected to be integer/)
    assert.equal(line, 5)
  })
})

describe('a trailing comment, quotes or a semicolon in a configuration value', () => {
  const text = CLEAN.replace('node-1', '127.0.0.1')
  const warned = (from: string, to: string) => configured(text.replace(from, to)).warnings.map(({ message }) => message)
  const help = (from: string, to: string) => firstProblem(text.replace(from, to)).help

  it('causes a warning if the value is accepted', () => {
    assert.deepEqual(warned('office', 'office # head office'), [
      'totem.cluster_name is "office # head office": the comment is part of the value: put it on a line of its own.',
    ])
    assert.match(warned('n1', '"n1"')[0] ?? '', /^nodelist\.node\.0\.name is ""n1"": the quotes are part/)
    assert.match(warned('office', 'office;')[0] ?? '', /the semicolon is part/)
    assert.match(warned('office', '\u201coffice\u201d')[0] ?? '', /the quotes are part/)
    for (const name of ['office#1', 'a;b', "o'brien", 'http://office'])
      assert.deepEqual(warned('office', name), [], name)
  })

  it('is pointed out in the help text if the value is rejected', () => {
    assert.match(help('5000', '5000 # ms'), /^the comment is part of the value: .*; use a whole number/)
    assert.match(help('5000', '"5000"'), /^the quotes are part/)
    assert.match(help('127.0.0.1', '127.0.0.1 // first'), /^the comment is part/)
    assert.match(help('version: 2', 'version: 2\ntransport: "knet"'), /^the quotes are part/)
    assert.match(help('totem {', 'totem { # main'), /a comment too/)
    const logging = firstProblem(`${text}logging {\ndebug: on # for now\n}\n`)
    assert.match(logging.help, /^the comment is part/)
    assert.match(firstProblem(`${text}uidgid {\nuid: root # admin\n}\n`).help, /^the comment is part/)
  })

  it('causes no warning in commands, secrets and keys of other programs', () => {
    const quiet = `${text}quorum {\ndevice {\nheuristics {\nexec_ping: "/bin/ping" # x\n}\n}\n}\nmystuff {\na: b # c\n}\n`
    assert.deepEqual(configured(quiet).warnings, [])
    const key = `key: "${Array.from({ length: 64 }, (_, i) => ((i * 37 + 11) % 256) + 256).join('')}" # x\nsecauth: on`
    const { warnings } = configured(text.replace('version: 2', `version: 2\n${key}`))
    assert.deepEqual(warnings, [])
  })
})

describe('a boolean option with an unrecognised value', () => {
  const text = (totem: string) => CLEAN.replace('node-1', '127.0.0.1').replace('version: 2', `version: 2\n${totem}`)
  it('keeps its default, with a warning that only yes and no are recognised', () => {
    for (const [line, key] of [
      ['block_unlisted_ips: off', 'totem.block_unlisted_ips'],
      ['cancel_token_hold_on_retransmit: on', 'totem.cancel_token_hold_on_retransmit'],
      ['clear_node_high_bit: true', 'totem.clear_node_high_bit'],
      ['wire: 3\ninterface {\nbroadcast: Yes\n}', 'totem.interface.broadcast'],
      ['block_unlisted_ips: no # test', 'totem.block_unlisted_ips'],
    ]) {
      const { warnings, blockUnlistedIps, totem } = configured(text(line!))
      assert.equal(warnings.length, 1)
      assert.ok(warnings[0]?.message.startsWith(`${key}: "`))
      assert.match(warnings[0]?.message ?? '', /only yes and no are recognised/)
      assert.deepEqual([blockUnlistedIps, totem.cancelTokenHoldOnRetransmit], [true, false])
    }
    assert.deepEqual(configured(text('block_unlisted_ips: no')).warnings, [])
  })
})

describe('the warning about a misspelt configuration section', () => {
  const warned = (from: string, to: string) => {
    const result = load(plain(CLEAN.replace(from, to)))
    return (result.ok ? result.configuration.warnings : result.warnings).map(({ message }) => message)
  }
  it('suggests the intended section name', () => {
    for (const [from, to, meant] of [
      ['nodelist {', 'nodes {', 'nodelist'],
      ['nodelist {', 'Nodelist {', 'nodelist'],
      ['nodelist {', 'node_list {', 'nodelist'],
      ['node {', 'node1 {', 'nodelist.node'],
      ['node {', 'Node {', 'nodelist.node'],
      ['totem {', 'toten {', 'totem'],
      ['nodelist {', 'interface {', 'totem.interface'],
    ]) {
      const said = warned(from!, to!)
      assert.ok(said[0]?.endsWith(`is not a known section and is ignored. Did you mean ${meant}?`), `${to}: ${said}`)
    }
    assert.match(warned('ring0_addr', 'ring_addr')[0] ?? '', /Did you mean nodelist\.node\.ring0_addr\?/)
  })

  it('is not shown for sections that other programs keep in the file', () => {
    for (const name of ['mystuff', 'pcs', 'x', 'cluster']) {
      assert.deepEqual(warned('# A', `${name} {\nnodes {\na: b\n}\n}\n# A`), [], name)
    }
  })
})

describe('the correction suggested for a rejected configuration file', () => {
  const text = CLEAN.replace('node-1', '127.0.0.1')
  const help = (totem: string) => firstProblem(text.replace('version: 2', `version: 2\n${totem}`)).help

  it('does not lead to another error', () => {
    const twoLinks = text.replace('name: n1', 'ring1_addr: 127.0.0.2').replace('token', 'transport: udpu\ntoken')
    assert.match(firstProblem(twoLinks).help, /otherwise: udpu has one link: remove the other addresses/)
    assert.match(firstProblem(twoLinks.replace('udpu', 'knet')).help, /^add "name: /)
    assert.equal(help('knet_compression_model: none'), 'remove the key: none is the default')
    assert.match(help('knet_compression_model: gzip'), /^use one of: zlib/)
    assert.match(firstProblem('').help, /^the file is empty/)
  })
})

describe('a service section in a file with a nodelist', () => {
  it('is ignored, as by the C daemon, and causes a warning', () => {
    const service = 'service {\nname: pacemaker\nver: 0\n}\n'
    const { services, warnings } = configured(CLEAN.replace('node-1', '127.0.0.1') + service)
    assert.deepEqual(services, [])
    assert.match(warnings[0]?.message ?? '', /^service pacemaker: .* ignored in a file with a nodelist/)
  })
})
