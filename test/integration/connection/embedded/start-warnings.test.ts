// What `startNode` says about its options: encryption, unknown fields, and nothing about a correct configuration.
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it, type TestContext } from 'node:test'
import { configurationText } from '../../../../src/connection/embedded/node-description.js'
import { joinCluster } from '../../../../src/node/startup/join.js'
import { startConfiguration, startNode } from '../../../../src/node/startup/start.js'
import { freePort } from '../../../support/processes/free-port.js'
import { unless } from '../../../support/requirements.js'

const skip = unless('binding')
const key = randomBytes(32).toString('hex')
const folder = mkdtempSync(join(tmpdir(), 'corosync-start-'))
after(() => rmSync(folder, { recursive: true }))

/** Loads the configuration without starting a node. */
function load(options = {}, fields = {}, address = '127.0.0.1') {
  const config = { nodeId: 1, nodes: [{ nodeId: 1, address }], ...fields }
  return startConfiguration({ config, ...options }, () => {})
}

function warningsOf(t: TestContext) {
  const { mock } = t.mock.method(process, 'emitWarning', () => {})
  return () => mock.calls.map(call => String(call.arguments[0]))
}

describe('the low-latency fast path of an embedded node', () => {
  it('is enabled unless the configuration or corosync-node turns it off', async () => {
    const loads = [load(), load({}, { totem: { fast_path: 'no' } }), load({ withoutFastPath: true })]
    assert.deepEqual(
      (await Promise.all(loads)).map(({ totem }) => totem.usesFastPath),
      [true, false, false],
    )
  })
})

describe('the encryption option of startNode', () => {
  const keyOf = async (options: object, fields = {}) =>
    Buffer.from((await load(options, fields)).crypto!.key).toString('hex')

  it('yields the same key as the totem section of the configuration', async () => {
    const [text, bytes, keyFile] = [randomBytes(128).toString('hex'), randomBytes(256), join(folder, 'authkey')]
    writeFileSync(keyFile, bytes, { mode: 0o600 })
    const totem = { transport: 'knet', secauth: 'on', key: text }
    assert.equal(await keyOf({ encryption: { key: text } }), await keyOf({}, { totem }))
    assert.equal(await keyOf({ encryption: { key: bytes } }), bytes.toString('hex'))
    assert.equal(await keyOf({ encryption: { keyFile } }), bytes.toString('hex'))
  })

  it('expands a short key in the same way in every release, and warns if it is weak', async t => {
    const warnings = warningsOf(t)
    assert.match(await keyOf({ encryption: { key: 'a'.repeat(32) } }), /^41ed711a6a66fd7a55196a7c6af8d62d/)
    assert.match(warnings().join('\n'), /^encryption\.key is weak: all its bytes are equal[^\n]*$/)
  })

  it('warns if a path is given as the key', async t => {
    const warnings = warningsOf(t)
    await keyOf({ encryption: { key: '/var/run/secrets/application/authkey' } })
    assert.match(warnings().join('\n'), /looks like a path.* pass encryption\.keyFile$/)
  })

  it('warns if the next key of a rotation is weak, or equals the current key', async t => {
    const warnings = warningsOf(t)
    const nextKeyFile = join(folder, 'weak')
    writeFileSync(nextKeyFile, Buffer.alloc(128), { mode: 0o600 })
    for (const nextKey of [undefined, 'a'.repeat(32), key]) await load({ encryption: { key, nextKey } })
    await load({ encryption: { key, nextKeyFile } })
    assert.match(warnings().join('\n'), /^encryption\.nextKey is weak.*\nThe next key equals.*\n.*weak is weak.*$/)
  })

  it('adds nextKeyFile to a corosync.conf only if that file enables encryption', async () => {
    const [config, nextKeyFile, bytes] = [join(folder, 'next.conf'), join(folder, 'next'), randomBytes(128)]
    writeFileSync(nextKeyFile, bytes, { mode: 0o600 })
    const loadWith = (totem: Record<string, string>) => {
      writeFileSync(config, configurationText({ nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }], totem }))
      return load({ config, encryption: { nextKeyFile } })
    }
    assert.deepEqual((await loadWith({ transport: 'knet', secauth: 'on', key: key + key })).crypto?.nextKey, bytes)
    await assert.rejects(loadWith({}), /nextKeyFile needs transport: knet and a key/)
  })

  it('is refused if it would not encrypt as asked, without showing the key', async () => {
    const mistakes = [
      [/both key and keyFile are missing/, { key: undefined }],
      [/Did you mean 'keyFile'/, { keyfile: '/srv/key' }],
      [/both key and keyFile are missing/, { nextKeyFile: '/srv/key' }],
      [/both nextKey and nextKeyFile/, { key, nextKey: key, nextKeyFile: '/srv/key' }],
      [/encryption\.nextKey must have 32 to 4096 bytes, not 0/, { key, nextKey: '' }],
      [/cannot read encryption\.nextKeyFile: ENOENT/, { key, nextKeyFile: join(folder, 'missing') }],
      [/at least 128 bytes, not 0/, { key, nextKeyFile: '/dev/null' }],
      [/has both/, { key, keyFile: '/srv/key' }],
      [/32 to 4096 bytes, not 31/, { key: key.slice(0, 31) }],
      [/32 to 4096 bytes, not 4097/, { key: randomBytes(4097) }],
      [/must be \{ key \}/, true],
      [/must be \{ key \}/, key],
      [/not a promise/, Promise.resolve({ key })],
      [/Could not open/, { keyFile: join(folder, 'missing') }],
      [/totem\.transport conflicts/, { key }, { transport: 'udpu' }],
      [/totem\.secauth conflicts/, { key }, { secauth: 'off' }],
      [/totem\.crypto_cipher conflicts/, { key }, { crypto_cipher: 'none' }],
    ] as const
    for (const [cause, encryption, totem] of mistakes) {
      const isRight = ({ message }: { message: string }) => cause.test(message) && !message.includes(key.slice(0, 16))
      await assert.rejects(load({ encryption }, { totem }), isRight, `${cause}`)
    }
    await assert.rejects(startNode({ config: '/srv/corosync.conf', encryption: { key } }), /only to a description/)
  })
})

describe('unknown options of startNode', () => {
  it('cause one warning each with strict: false, with the correct name and location', async t => {
    const warnings = warningsOf(t)
    const nodes = [1, 2].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}`, sharedstate: false }))
    const fields = { nodes, stateDir: '/unused', tls: true, totem: { tokn: 1 }, quorum: { provder: 'x' } }
    await load({ dataDir: '/unused', port: 1, encryption: false, strict: false }, fields)
    assert.deepEqual(warnings().slice(0, -1), [
      "Unknown option 'dataDir' of startNode is ignored. Did you mean 'stateDir'?",
      "Unknown option 'port' of startNode is ignored. Did you mean 'port' in config?",
      "Unknown option 'stateDir' of startNode's config is ignored. Did you mean 'stateDir' beside config?",
      "Unknown option 'sharedstate' of startNode's config.nodes[] is ignored. Did you mean 'sharedState'?",
      "Unknown option 'tokn' of startNode's config.totem is ignored. Did you mean 'token'?",
      "Unknown option 'provder' of startNode's config.quorum is ignored. Did you mean 'provider'?",
    ])
    assert.match(warnings().at(-1)!, /^config\.tls is not a setting.*encryption: \{ key \}/)
  })

  it('are a TypeError by default', async () => {
    for (const fields of [{ prot: 1 }, { tls: true }, { totem: { tokn: 1 } }]) {
      await assert.rejects(load({}, fields), { name: 'TypeError', message: /^Unknown option.* add strict: false/ })
    }
  })

  it('do not stop a node that gets them from the cluster that it joins', {
    skip: unless('loopback network'),
  }, async t => {
    const warnings = warningsOf(t)
    const port = await freePort()
    const config = { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }], port, totem: { site_label: 'west' } }
    const options = () => ({ encryption: { key }, stateDir: mkdtempSync(join(folder, 'state')), handOverMs: 0 })
    await using first = await startNode({ config, strict: false, ...options() })
    await first.ready()
    await using second = await joinCluster({ member: '127.0.0.1', address: '127.0.0.2', port, ...options() })
    assert.equal((await second.cmap.get('totem.site_label'))?.value, 'west')
    assert.match(warnings().join(), /'site_label'/)
  })

  it("cause only a warning in a node's entry, unless they resemble an option or concern encryption", async t => {
    const warnings = warningsOf(t)
    const loadWith = (fields: object) => load({}, { nodes: [{ nodeId: 1, address: '127.0.0.1', ...fields }] })
    const own = { zone: 'a', region: 'eu', rack: 4, role: 'web', httpPort: 80, url: 'http://a', weight: 1, tags: [] }
    await loadWith(own)
    assert.deepEqual(
      warnings().map(text => text.split("'")[1]),
      Object.keys(own),
    )
    for (const name of [
      'sharedstate',
      'host',
      'port',
      'stateDir',
      'ring1_addr',
      'quorum_votes',
      'tls',
      'key',
      'encrypted',
    ]) {
      await assert.rejects(loadWith({ [name]: 1 }), { message: new RegExp(`^Unknown option '${name}'`) })
    }
  })
})

describe('a correct startNode configuration', { skip }, () => {
  it('causes no warning while two encrypted nodes start, run and close', async t => {
    const emitted = warningsOf(t)
    const logged: string[] = []
    const log = ({ message }: { message: string }) => logged.push(message)
    const nodes = [1, 2].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
    const port = await freePort()
    const options = { encryption: { key }, memoryOnly: true, log, logLevel: 'warning' } as const
    const start = ({ nodeId }: { nodeId: number }) =>
      startNode({ config: { nodeId, nodes, port, token: 10_000 }, ...options })
    const clusters = await Promise.all(nodes.map(start))
    try {
      await Promise.all(clusters.map(cluster => cluster.ready()))
      await clusters[0]!.map('m').set('k', 1)
      assert.equal(await clusters[1]!.map('m').get('k'), 1)
      assert.equal(await clusters[0]!.cmap.get('totem.key'), undefined)
    } finally {
      for (const cluster of clusters) await cluster.close()
    }
    // A busy host causes warnings of its own.
    const warnings = [...logged, ...emitted()].filter(text => !/not scheduled|[Tt]oken|wait/.test(text))
    assert.deepEqual(warnings, [])
  })
})
