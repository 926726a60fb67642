// The availability manager in corosync.conf, and the file with its applications.

import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { describe, it } from 'node:test'
import { amfFilePath, amfProblemLines, type LoadOptions } from '../../../../src/engine/config/index.js'
import { fakeHost, loadText } from '../../../support/engine/config-host.js'

const KEY = createHash('shake256', { outputLength: 128 }).digest('hex')
const MAIN = `totem {
version: 2
secauth: on
key: ${KEY}
}
nodelist {
node {
ring0_addr: 127.0.0.1
nodeid: 1
name: alpha
}
node {
ring0_addr: 203.0.113.2
nodeid: 2
name: beta
}
node {
ring0_addr: 203.0.113.3
nodeid: 3
name: gamma
}
}
`
const ENABLED = `${MAIN}amf {\nmode: enabled\n}\n`
const MODEL = 'safAmfCluster = c {\n\tsafAmfNode = one {\n\t\tsaAmfNodeClmNode = alpha\n\t}\n}\n'

/** `files` holds the files other than corosync.conf, by path. */
function load(text: string, files: Readonly<Record<string, string | Uint8Array>>, environment = {}) {
  const read: LoadOptions['read'] = path => {
    const content = path === 'corosync.conf' ? text : files[path]
    if (content === undefined) throw Object.assign(new Error('no such file'), { code: 'ENOENT', errno: -2 })
    return Buffer.from(content)
  }
  const result = loadText(text, fakeHost(), { read, environment })
  assert.ok(result.ok)
  const { availability, warnings } = result.configuration
  return { availability, warnings: warnings.map(({ message }) => message) }
}

describe("loading the availability manager's configuration", () => {
  it('leaves the manager off unless corosync.conf enables it', () => {
    assert.equal(load(MAIN, {}).availability, undefined)
    assert.equal(load(`${MAIN}amf {\nmode: disabled\n}\n`, {}).availability, undefined)
    const { availability, warnings } = load(`${MAIN}amf {\nmode: on\n}\n`, {})
    assert.equal(availability, undefined)
    assert.match(warnings.join(), /amf\.mode: "on" is ignored, because only enabled and disabled are recognised/)
  })

  it('finds amf.conf through an environment variable, or at the default paths', () => {
    const path = (environment: Record<string, string>, there = '') =>
      amfFilePath({
        environment,
        read: file => {
          if (file !== there) throw new Error('ENOENT')
          return Buffer.from('')
        },
      })
    assert.equal(path({ COROSYNC_AMF_CONFIG_FILE: '/a', OPENAIS_AMF_CONFIG_FILE: '/b' }), '/a')
    assert.equal(path({ COROSYNC_AMF_CONFIG_FILE: '', OPENAIS_AMF_CONFIG_FILE: '/b' }), '/b')
    assert.equal(path({}, '/etc/ais/amf.conf'), '/etc/ais/amf.conf')
    assert.equal(path({}), '/etc/corosync/amf.conf')
  })

  it('warns about the consequences of a node failure in a two-node cluster', () => {
    const told = (quorum: string, more = '') => {
      const two = ENABLED.replace(/node {\nring0_addr: 203.0.113.3[^}]*}\n/, '')
      const service = `service = s {\nnodes = alpha beta\ncomponent = c {\nrun = /a\n}\n}\n${more}`
      const files = { '/etc/corosync/amf.conf': service, '/usr/sbin/f': '' }
      const { warnings } = load(`${two}quorum {\n${quorum && 'provider: corosync_votequorum\n'}${quorum}\n}\n`, files)
      return warnings.filter(line => line.startsWith('amf.mode')).join('\n')
    }
    const device = 'device {\nmodel: net\nvotes: 1\n}'
    assert.match(told('two_node: 0'), /Only two nodes vote .* Add a third node/)
    assert.match(told(''), /Without a quorum provider, .* no node takes over from alpha or beta unless it has left/)
    const fences = 'node = alpha {\nfence = f\n}\nnode = beta {\nfence = f\n}'
    assert.match(told('two_node: 1', fences), /With two_node, .* only after a clean leave or a successful fence/)
    assert.match(told('two_node: 1', 'accept_split_brain = true'), /both then run the applications/)
    assert.equal(told(device), '')
    assert.match(told(device, 'accept_split_brain = true'), /accept_split_brain has no effect/)
  })

  it('warns if packets are not authenticated', () => {
    const files = { '/etc/corosync/amf.conf': MODEL }
    const advice = (totem: string, text = ENABLED) => {
      const { warnings } = load(text.replace(/secauth: on\nkey: .*/, totem), files)
      return /not authenticated: .* stop or move services.*, then (.*) on every node/.exec(warnings.join('\n'))?.[1]
    }
    assert.equal(advice('secauth: off'), 'set "secauth: on"')
    assert.equal(advice('transport: udpu'), 'set "transport: knet" and "secauth: on"')
    assert.equal(
      advice('crypto_cipher: none\ncrypto_hash: none'),
      'set "secauth: on" and remove crypto_cipher and crypto_hash',
    )
    assert.equal(advice('transport: udpu\nwire: 2.4\nsecauth: off'), 'set "secauth: on"')
    assert.equal(advice(`transport: udpu\nwire: 2.4\nsecauth: on\nkey: ${KEY.slice(0, 128)}`), undefined)
    assert.equal(advice(`crypto_hash: sha256\nkey: ${KEY}`), undefined)
    assert.equal(advice('', MAIN), undefined)
  })

  it('accepts an amf.conf with a byte order mark, CRLF or UTF-16', () => {
    const saved = [
      MODEL,
      MODEL.trimEnd(),
      `\ufeff${MODEL.replaceAll('\n', '\r\n')}`,
      MODEL.replaceAll('\t', '\u00a0 '),
      Buffer.from(`\ufeff${MODEL}`, 'utf16le'),
    ]
    for (const content of saved) {
      const { availability, warnings } = load(ENABLED, { '/etc/corosync/amf.conf': content })
      assert.deepEqual([availability, warnings], [{ file: '/etc/corosync/amf.conf', problems: [] }, []])
    }
  })

  it('reports the location of an error in amf.conf, and still lets the node start', () => {
    const { availability } = load(ENABLED, { '/etc/corosync/amf.conf': MODEL.replace('ClmNode', 'ClNode') })
    assert.deepEqual(
      amfProblemLines(availability).map(({ text }) => text),
      [
        "No applications can be started from this file: parser error: /etc/corosync/amf.conf:3:1: unknown key: 'saAmfNodeClNode'",
        ...amfProblemLines(availability)
          .slice(1)
          .map(({ text }) => text),
      ],
    )
    const missing = load(ENABLED, {}, { COROSYNC_AMF_CONFIG_FILE: '/x/amf.conf' })
    assert.match(amfProblemLines(missing.availability)[0]!.text, /Can't read file \/x\/amf\.conf: No such file/)
  })

  it('notes that a node without amf.conf runs the applications that other nodes define', () => {
    const { availability, warnings } = load(ENABLED, {})
    assert.deepEqual(availability?.problems, [])
    assert.match(warnings.join(), /has no \/etc\/corosync\/amf\.conf: it runs the applications that other nodes define/)
  })

  it('warns if amf.conf names a node that is not in the nodelist', () => {
    const { warnings } = load(ENABLED, { '/etc/corosync/amf.conf': MODEL.replace('alpha', 'delta') })
    assert.match(
      warnings.join(),
      /safAmfNode = one is on 'delta', .* which has alpha, beta, gamma\. Correct saAmfNodeClmNode/,
    )
  })
})
