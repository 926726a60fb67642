// The status server with HTTPS and client certificates, on loopback. The certificates come from the openssl command.

import assert from 'node:assert/strict'
import { copyFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { Agent, get, type RequestOptions } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { describe, it, type TestContext } from 'node:test'
import type { StatusListen } from '../../src/engine/config/status.js'
import { createCertificate } from '../support/health/certificates.js'
import { freePort } from '../support/processes/free-port.js'
import { interopSkip } from '../support/testbed/testbed.js'
import { SNAPSHOT } from '../support/tools/snapshot.js'
import { serveStatus } from '../support/tools/status-server.js'

function site(t: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), 'corosync-tls-'))
  t.after(() => rmSync(directory, { recursive: true, force: true }))
  const ca = createCertificate(directory, 'ca')
  const own = createCertificate(directory, 'server', ca)
  const client = createCertificate(directory, 'client', ca)
  const outsider = createCertificate(directory, 'stranger')
  const clientCaFile = join(directory, 'clients.crt')
  copyFileSync(ca.certFile, clientCaFile)
  const serve = async (listen: Partial<StatusListen>) => {
    const port = await freePort()
    const lines: string[] = []
    const server = await serveStatus({ port, snapshot: async () => SNAPSHOT, listen, lines })
    t.after(server.close)
    const ask = (path: string, options: RequestOptions = {}) =>
      new Promise<string>((resolve, reject) => {
        get({ host: '127.0.0.1', port, path, ca: ca.cert, agent: false, ...options }, async response =>
          resolve(`${response.statusCode} ${await text(response)}`),
        ).on('error', reject)
      })
    return { server, lines, ask }
  }
  return { directory, client, outsider, serve, tls: { certFile: own.certFile, keyFile: own.keyFile, clientCaFile } }
}

describe('the HTTPS status server with client certificates', { skip: interopSkip() }, () => {
  it('serves clients with a certificate from its CA, and only health probes to other clients', async t => {
    const { client, outsider, serve, tls } = site(t)
    const { ask, lines } = await serve({ tls })
    assert.match(lines.join(), /on https:\/\/127/)
    // These agents resume TLS sessions from the second request on.
    const [known, anonymous] = [new Agent(client), new Agent()]
    for (const path of ['/metrics', '/status.json', '/']) {
      assert.match(await ask(path, { agent: known }), /^200/, path)
      assert.equal(await ask(path, { agent: anonymous }), '403 A valid client certificate is required.\n', path)
      assert.match(await ask(path, outsider), /^403/, path)
    }
    assert.equal(await ask('/readyz'), '200 ok\n')
  })

  it('also requires the bearer token if one is configured', async t => {
    const { directory, client, serve, tls } = site(t)
    const tokenFile = join(directory, 'token')
    writeFileSync(tokenFile, '0123456789abcdef')
    const { ask } = await serve({ tls, tokenFile })
    const headers = { authorization: 'Bearer 0123456789abcdef' }
    assert.match(await ask('/metrics', client), /^401/)
    assert.match(await ask('/metrics', { headers }), /^403/)
    assert.match(await ask('/metrics', { ...client, headers }), /^200/)
  })

  it('applies a change of the client CA, even to open connections and resumed sessions', async t => {
    const { client, outsider, serve, tls } = site(t)
    const { ask, server } = await serve({ tls })
    const agent = new Agent(client)
    assert.match(await ask('/metrics', { agent }), /^200/)
    const open = new Agent({ ...client, keepAlive: true })
    assert.match(await ask('/metrics', { agent: open }), /^200/)
    copyFileSync(outsider.certFile, tls.clientCaFile)
    await server.reloadCredentials()
    assert.match(await ask('/metrics', { agent: open }).catch(error => error.code), /^403|ECONNRESET|EPIPE/)
    assert.match(await ask('/metrics', { agent }), /^403/)
    assert.match(await ask('/metrics', outsider), /^200/)
  })

  it('does not listen with an invalid certificate or key file, and names the file', async t => {
    const { directory, client, serve, tls } = site(t)
    const empty = join(directory, 'empty')
    writeFileSync(empty, '')
    for (const [change, cause] of [
      [{ clientCaFile: empty }, /empty contains no certificate/],
      [{ certFile: tls.keyFile }, /server\.key contains no certificate/],
      [{ keyFile: client.keyFile }, /client\.key is not an unencrypted private key for .*server\.crt/],
      [{ keyFile: empty }, /empty is not an unencrypted private key/],
    ] as const) {
      const { ask, lines } = await serve({ tls: { ...tls, ...change } })
      assert.match(lines.join(), cause)
      await assert.rejects(ask('/livez'), { code: 'ECONNREFUSED' })
    }
  })
})
