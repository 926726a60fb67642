// The TCP listener before authentication, at its limits, and when its files change.

import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { certifyServer } from '../../../../src/cli/services/certificates.js'
import { CALLS_GREETING } from '../../../../src/connection/call-protocol/client.js'
import { encodeCallMessage } from '../../../../src/connection/call-protocol/messages.js'
import { parseTokenRequest } from '../../../../src/node/access/handshakes.js'
import { ListeningCluster } from '../../../support/access/listening-cluster.js'
import { NetworkClient, tokenHandshake } from '../../../support/access/network-client.js'
import { makeSecrets } from '../../../support/access/secrets.js'
import { eventually } from '../../../support/processes/eventually.js'
import { fc } from '../../../support/properties.js'

const TLS_RECORD = Buffer.of(0x16, 3, 1)

/** Anything but the valid handshake. */
function badHandshakes(token: string): fc.Arbitrary<Buffer> {
  const valid = tokenHandshake(token)
  const place = fc.nat(valid.length - 1)
  return fc.oneof(
    fc
      .tuple(fc.constantFrom(Buffer.of(), CALLS_GREETING, TLS_RECORD), fc.uint8Array({ maxLength: 3000, size: 'max' }))
      .map(parts => Buffer.concat(parts)),
    place.map(length => valid.subarray(0, length)),
    fc
      .tuple(place, fc.integer({ min: 1, max: 255 }))
      .map(([at, bits]) => Buffer.from(valid.with(at, valid[at]! ^ bits))),
    fc.jsonValue().map(token => Buffer.concat([CALLS_GREETING, encodeCallMessage({ token })])),
  )
}

describe('the client authentication handshake', () => {
  it('either parses arbitrary bytes or refuses them with a RangeError', () => {
    const isRefused = (bytes: Buffer): boolean => {
      try {
        return parseTokenRequest(bytes)?.token !== 'the-right-token'
      } catch (error) {
        return error instanceof RangeError
      }
    }
    fc.assert(fc.property(badHandshakes('the-right-token'), isRefused), { numRuns: 500 })
  })

  it('admits no fuzzed connection, with or without TLS, and leaves none open', async t => {
    const site = await ListeningCluster.start(t)
    const listener = await site.listen()
    const { ca, app } = site.secrets
    const attempt = async (bytes: Buffer, hasTls: boolean): Promise<void> => {
      const client = new NetworkClient(listener.reading.address!, hasTls ? ca : undefined, bytes)
      // The server may reply with a TLS alert, which is no frame.
      if (!hasTls) client.socket.removeAllListeners('data').resume()
      if (!hasTls || !isComplete(bytes)) client.socket.end()
      await assert.rejects(client.next('hello'))
    }
    await fc.assert(fc.asyncProperty(badHandshakes(app.token), fc.boolean(), attempt), { numRuns: 100 })
    await eventually(() => Object.values(listener.reading.connections).every(count => count === 0))
    await assert.rejects(
      new NetworkClient(listener.reading.address!, undefined, CALLS_GREETING).next('hello'),
      /requires TLS/,
    )
    await site.connect(app)
  })

  it('has a time limit, which includes the TLS handshake', async t => {
    const site = await ListeningCluster.start(t)
    const listener = await site.listen({ limits: { handshakeMs: 100 } })
    const raw = [Buffer.of(), TLS_RECORD].map(bytes => new NetworkClient(listener.reading.address!, undefined, bytes))
    await Promise.all([...raw, site.dial(CALLS_GREETING)].map(({ closed }) => closed))
    assert.equal(listener.reading.refusals.handshake, 3)
  })
})

function isComplete(bytes: Buffer): boolean {
  try {
    return parseTokenRequest(bytes) !== undefined
  } catch {
    return true
  }
}

describe('the TCP listener for clients', () => {
  it('drops idle unauthenticated sockets to admit new clients, and keeps room for an administrator', async t => {
    const site = await ListeningCluster.start(t)
    const listener = await site.listen({ limits: { unauthenticatedMax: 3, connectionsMax: 1, handshakeMs: 600_000 } })
    for (let i = 0; i < 10; i++)
      await once(new NetworkClient(listener.reading.address!, undefined, Buffer.of()).socket, 'connect')
    await site.connect(site.secrets.app)
    assert.deepEqual(listener.reading.connections, { socket: 0, network: 1, unauthenticated: 2 })
    await assert.rejects(site.connect(site.secrets.app), { code: 'CS_ERR_TRY_AGAIN' })
    await site.connect(site.secrets.admin)
  })

  it('needs no TLS on loopback, and reports progress while a slow request is arriving', async t => {
    const site = await ListeningCluster.start(t)
    const credentialsFile = join(site.secrets.listen.secretsDir, 'credentials.json')
    const { reading } = await site.listen({}, 1, { address: 'localhost:0', credentialsFile })
    const client = new NetworkClient(reading.address!, undefined, tokenHandshake(site.secrets.app.token))
    await client.next('hello')
    client.socket.write(Buffer.of(0, 0, 1, 0))
    await eventually(() => client.socket.write('x') && client.events.includes('busy'))
  })

  it('keeps its current certificate if the new one is expired, client-only, or not yet valid', async t => {
    const site = await ListeningCluster.start(t)
    const listener = await site.listen()
    const { certificateExpiresAt } = listener.reading
    const read = (name: string): string => readFileSync(join(site.folder, 'secrets', name), 'utf8')
    const issue = (days: number): string =>
      certifyServer({ key: read('ca.key'), certificate: site.secrets.ca }, read('node/server.key'), ['127.0.0.1'], days)
    const serverAuth = '2b06010505070301'
    const forClients = new X509Certificate(issue(9)).raw.toString('hex').replace(serverAuth, '2b06010505070302')
    const { now } = Date
    const inTwoDays = (): number => now() + 2 * 86_400_000
    const clock = t.mock.method(Date, 'now', inTwoDays)
    const early = issue(9)
    clock.mock.restore()
    const invalid = {
      'expired at': issue(-0.5),
      serverAuth: new X509Certificate(Buffer.from(forClients, 'hex')).toString(),
      'not valid before': early,
    }
    for (const [reason, text] of Object.entries(invalid)) {
      writeFileSync(join(site.secrets.listen.secretsDir, 'server.crt'), text)
      await site.logged(new RegExp(`previous content stays in use.*${reason}`))
      assert.equal(listener.reading.certificateExpiresAt, certificateExpiresAt)
    }
    t.mock.method(Date, 'now', inTwoDays)
    await site.logged(/Reloaded the certificate/)
  })

  it('logs the hosts that a new certificate no longer covers', async t => {
    const site = await ListeningCluster.start(t)
    const read = (name: string): string => readFileSync(join(site.folder, 'secrets', name), 'utf8')
    const ca = { key: read('ca.key'), certificate: site.secrets.ca }
    const install = (...hosts: string[]): void =>
      writeFileSync(
        join(site.secrets.listen.secretsDir, 'server.crt'),
        certifyServer(ca, read('node/server.key'), hosts, 9),
      )
    install('a.one.test', '*.two.test', '*.three.test', 'old.test', '::1', '127.0.0.1')
    await site.listen()
    install('*.one.test', '*.two.test', 'a.three.test', '::1')
    await site.logged(/no longer covers \*\.three\.test, old\.test, 127\.0\.0\.1\. /)
  })

  it('reloads its certificate and credential files, ignores invalid ones, and warns before expiry', async t => {
    const site = await ListeningCluster.start(t)
    const secretsDir = join(site.folder, 'current')
    symlinkSync(site.secrets.listen.secretsDir, secretsDir)
    const listener = await site.listen({}, 1, { ...site.secrets.listen, secretsDir })
    const other = makeSecrets(join(site.folder, 'other'))
    const read = (name: string): string => readFileSync(join(site.folder, 'other', name), 'utf8')
    const expiring = certifyServer(
      { key: read('ca.key'), certificate: other.ca },
      read('node/server.key'),
      ['127.0.0.1'],
      0.125,
    )
    writeFileSync(join(secretsDir, 'server.crt'), expiring)
    writeFileSync(join(secretsDir, 'credentials.json'), '{')
    await site.logged(/previous content stays in use.*does not belong/)
    await site.logged(/previous content stays in use.*not JSON/)
    const earlier = await site.connect(site.secrets.app)

    writeFileSync(join(other.listen.secretsDir, 'server.crt'), expiring)
    symlinkSync(other.listen.secretsDir, `${secretsDir}.new`)
    renameSync(`${secretsDir}.new`, secretsDir)
    await site.logged(/The server certificate expires at/)
    assert.match((await site.run(earlier.closed)).message, /revoked/)
    await new NetworkClient(listener.reading.address!, other.ca, tokenHandshake(other.app.token)).next('hello')
  })
})
