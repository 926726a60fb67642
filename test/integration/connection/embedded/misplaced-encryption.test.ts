import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { configurationText } from '../../../../src/connection/embedded/node-description.js'
import { ConfigurationError, startNode } from '../../../../src/node/startup/start.js'
import { Child } from '../../../support/processes/child.js'
import { freePort } from '../../../support/processes/free-port.js'
import { unless } from '../../../support/requirements.js'
import { exampleOf } from '../../../support/tools/page-examples.js'

const skip = unless('binding')
const key = randomBytes(96).toString('hex')
const ENCRYPTED = { transport: 'knet', secauth: 'on', key }
const NODE = { nodeId: 4, address: '127.0.0.1' }

const folder = mkdtempSync(join(tmpdir(), 'corosync-misplaced-'))
after(() => rmSync(folder, { recursive: true }))

/** Starts a node with more fields in its description and options, closes it, and returns its warnings. */
async function warningsOf(fields: object, options: object = {}): Promise<string> {
  const warnings: string[] = []
  const cluster = await startNode({
    config: { nodeId: 4, nodes: [NODE], port: await freePort(), ...fields },
    log: ({ message }) => void (/in force|sent unencrypted/.test(message) && warnings.push(message)),
    engine: 'dgram',
    strict: false,
    ...options,
  })
  await cluster.close()
  return warnings.join('\n')
}

async function refusalOf(fields: object, options: object = {}): Promise<string> {
  const error: unknown = await warningsOf(fields, options).catch(error => error)
  assert.ok(error instanceof ConfigurationError, `not refused: ${error}`)
  assert.ok(!error.message.includes(key), 'the message shows the key')
  return error.message
}

describe('an encryption setting that would have no effect, even with strict: false', () => {
  it('is refused if the option is misspelled or misplaced, even with a short key', async () => {
    const value = { key: key.slice(0, 32) }
    for (const name of ['encrytion', 'encyrption', 'Encryption', 'encrypt', 'enrcypt']) {
      assert.match(await refusalOf({}, { [name]: value }), new RegExp(`${name} is not a setting of startNode`))
    }
    assert.match(await refusalOf({ encryption: value }), /config.encryption is not a setting/)
  })

  const cases: readonly (readonly [path: string, setting: string, fields: object, options?: object])[] = [
    ['config.transport', 'transport', { transport: 'knet' }],
    ['config.secauth', 'secauth', { secauth: true }],
    ['config.key', 'key', { key: Buffer.from(key) }],
    ['config.keyFile', 'keyfile', { keyFile: '/srv/ring.key' }],
    ['config.cryptoCipher', 'crypto_cipher', { cryptoCipher: 'aes128' }],
    ['config.crypto_hash', 'crypto_hash', { crypto_hash: 'sha512', totem: ENCRYPTED }],
    ['config.key', 'key', { key: `${key}0`, totem: ENCRYPTED }],
    ['config.totme.secauth', 'secauth', { totme: ENCRYPTED }],
    ['config.quorum.secauth', 'secauth', { quorum: { secauth: 'on' } }],
    ['config.nodes[0].key', 'key', { nodes: [{ ...NODE, key }] }],
    ['secauth', 'secauth', {}, { secauth: 'on' }],
    ['totem.key', 'key', {}, { totem: ENCRYPTED }],
  ]
  for (const [path, setting, fields, options] of cases) {
    const cluster = 'totem' in fields ? ' of an encrypted node' : ''
    it(`is refused if it is misplaced at options.${path}${cluster}, with an error that names the correct place`, async () => {
      const lines = (await refusalOf(fields, options)).split('\n')
      assert.equal(lines[lines.indexOf(`${path} has no effect`) + 2], `    help: move it to config.totem.${setting}`)
    })
  }

  it('is refused with a suggested correction that does not merely repeat the wrong input', async () => {
    const corrections: [fields: object, path: string, help: string][] = [
      [{ totem: { secuath: 'on' } }, 'config.totem.secuath', 'rename it to secauth'],
      [{ totem: { secAuth: 'on' } }, 'config.totem.secAuth', 'rename it to secauth'],
      [{ totem: { Key: key } }, 'config.totem.Key', 'rename it to key'],
      [{ totem: { keyFile: '/srv/ring.key' } }, 'config.totem.keyFile', 'rename it to keyfile'],
      [{ totem: { cryptoCipher: 'aes128' } }, 'config.totem.cryptoCipher', 'rename it to crypto_cipher'],
      [{ totem: { authKey: key } }, 'config.totem.authKey', 'key or keyfile in config.totem'],
      [{ totem: new Map(Object.entries(ENCRYPTED)) }, 'config.totem.transport', 'a plain object'],
      [{ totem: Object.create(ENCRYPTED) }, 'config.totem.transport', 'a plain object'],
      [{ 'totem.secauth': 'on' }, "config['totem.secauth']", 'totem: { secauth: ... }'],
    ]
    for (const [fields, path, help] of corrections) {
      const message = await refusalOf(fields)
      assert.ok(message.startsWith(`${path} `) && message.includes(help), message)
    }
  })

  it('is refused with the cause, but without its value, if corosync.conf cannot represent it', async () => {
    const faults: [totem: object, cause: RegExp][] = [
      [{ key: `${key}\n` }, /^'key' of config\.totem .*line break$/],
      [{ key: ` ${key}` }, /white space$/],
      [{ key: `${key}}` }, /brace$/],
      [{ key: '' }, /empty$/],
      [{ ringToken: key }, /^'ringToken' of config\.totem .*a name may contain only/],
    ]
    for (const [totem, cause] of faults) {
      await assert.rejects(warningsOf({ totem }), ({ message }: Error) => cause.test(message) && !message.includes(key))
    }
  })

  it('is reported before the secondary error that it causes', async () => {
    assert.match(await refusalOf({ transport: 'knet', totem: { secauth: 'on', key } }), /^config\.transport has no/)
    const totem = { transport: 'knet', secauth: 'on', keyfile: join(folder, 'missing') }
    assert.match(await refusalOf({ key, totem }), /^config\.key has no effect.*Could not open/s)
  })

  it('does not produce advice about corosync 2 configuration files', async () => {
    assert.doesNotMatch(await refusalOf({ totem: { secauth: 'on', key } }), /wire|2\.x/)
  })

  it('is refused when a configuration file is also given', async () => {
    const config = join(folder, 'corosync.conf')
    writeFileSync(config, configurationText({ nodeId: 4, nodes: [NODE], port: await freePort() }))
    const message = await refusalOf({}, { config, stateDir: folder, secauth: 'on' })
    assert.ok(message.includes(`set secauth in the totem section of ${config}`), message)
  })

  it('is refused if corosync has no setting of that name', async () => {
    for (const fields of [
      { encryption: true },
      { crypto: { key } },
      { authKey: key },
      { totem: { cipher: 'aes256' } },
    ]) {
      assert.match(await refusalOf(fields), /does not enable encryption\n.*secauth: 'on'.* in config\.totem/)
    }
  })

  it('is refused if it is inside a promise that was not awaited', async () => {
    await assert.rejects(
      warningsOf({ totem: Promise.resolve(ENCRYPTED) }),
      /config\.totem must be an object, not a promise/,
    )
  })

  it('causes only a warning if the same value is already in effect', { skip }, async () => {
    const warnings = await warningsOf({ ...ENCRYPTED, crypto_cipher: 'aes256', encrypt: true, totem: ENCRYPTED })
    assert.deepEqual(warnings.match(/^\S+/gm), [
      'config.transport',
      'config.secauth',
      'config.key',
      'config.crypto_cipher',
    ])
    assert.ok(!warnings.includes(key))
    assert.match(await warningsOf({ transport: 'udpu', secauth: false }), /^config\.transport .*\nconfig\.secauth /)
  })

  it('causes only a warning if its name may mean something else, or if it is an unused key', async () => {
    assert.match(
      await warningsOf({ tls: { key, cert: 'x' } }),
      /^config\.tls is not a setting.*sent unencrypted[^\n]*$/,
    )
    assert.match(await warningsOf({ totem: { key } }), /sent unencrypted, although config\.totem has a key/)
  })

  it('is reported as a Node.js process warning if the application has no logger', async t => {
    const emitted = t.mock.method(process, 'emitWarning', () => {})
    await warningsOf({ secret: key }, { log: undefined })
    assert.match(String(emitted.mock.calls[0]?.arguments[0]), /^config\.secret is not a setting/)
  })
})

describe('configuration fields that are unrelated to ring encryption', () => {
  it('cause at most a warning if their value is not valid for an encryption setting', async () => {
    assert.equal(await warningsOf({ transport: 'http' }, { transport: 'stdio' }), '')
    for (const fields of [
      { key: 'my-app' },
      { key: `-----BEGIN PRIVATE KEY-----\n${key}` },
      { keyFile: 'server.pem' },
      { authKey: 'api-token' },
      { cryptoHash: 'argon2' },
      { crypto: { currency: 'none of these' } },
    ]) {
      assert.match(await warningsOf(fields), /^config\.\w+ is not a setting.*sent unencrypted[^\n]*$/)
    }
  })

  it('cause no warning about encryption', async () => {
    const cycle: Record<string, unknown> = { https: { key, keyFile: 'server.key' }, mail: { transport: 'smtp' } }
    cycle.self = cycle
    const fields = {
      nodes: [{ ...NODE, key: 'rack-4', transport: 'ssh', password: 'fence' }],
      totem: { site_label: 'west' },
      application: cycle,
      transports: ['console'],
      logfile: 'app.log',
      useAuth: true,
      encryption: false,
      secauth: undefined,
      key: null,
    }
    const options = {
      lazy: {
        get database(): never {
          throw new Error('not connected')
        },
      },
    }
    assert.equal(await warningsOf(fields, options), '')
  })
})

describe('the encryption example in docs/reference/library.md', { skip }, () => {
  it('starts a node that encrypts', async () => {
    const example = exampleOf('docs/reference/library.md', 'encryption')
    const program = `import { startNode } from '${import.meta.resolve('corosync-ts')}'
      ${example.replace('5405', String(await freePort()))}
      for (const name of ['transport', 'secauth']) console.log((await cluster.cmap.get('totem.' + name)).value)
      await cluster.close()`
    const child = new Child(process.execPath, ['--input-type=module', '-e', program], {
      cwd: folder,
      env: { ...process.env, CLUSTER_KEY: randomBytes(32).toString('hex') },
    })
    assert.equal((await child.ended).code, 0, child.stderr)
    assert.deepEqual([child.stdout, child.stderr], ['knet\non\n', ''])
  })
})
