// The status server with a token, on loopback. interop/status-tls.test.ts covers certificates.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { get } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { describe, it, type TestContext } from 'node:test'
import {
  TOKEN_LENGTH_MAX,
  TOKEN_LENGTH_MIN,
  whyCredentialsInvalid,
} from '../../../../src/node/status-page/credentials.js'
import { freePort } from '../../../support/processes/free-port.js'
import { SNAPSHOT } from '../../../support/tools/snapshot.js'
import { serveStatus } from '../../../support/tools/status-server.js'

const TOKEN = 'sixteen:letters!'
const bearer = (token: string) => ({ authorization: `Bearer ${token}` })

async function serve(t: TestContext, content: string | undefined) {
  const directory = mkdtempSync(join(tmpdir(), 'corosync-token-'))
  t.after(() => rmSync(directory, { recursive: true, force: true }))
  const tokenFile = join(directory, 'token')
  if (content !== undefined) writeFileSync(tokenFile, content)
  const port = await freePort()
  const lines: string[] = []
  const snapshot = async () => ({ ...SNAPSHOT, synchronised: false })
  const server = await serveStatus({ port, snapshot, lines, listen: { tokenFile } })
  t.after(server.close)
  const ask = (path: string, headers = {}) =>
    new Promise<string>((resolve, reject) => {
      get({ host: '127.0.0.1', port, path, headers, agent: false }, async response =>
        resolve(`${response.statusCode} ${await text(response)}`),
      ).on('error', reject)
    })
  return { server, tokenFile, lines, ask }
}

describe('the status server with an access token', () => {
  it('accepts the token as a bearer token or as a password, under any host name', async t => {
    const { ask } = await serve(t, `${TOKEN}\n`)
    assert.match(await ask('/metrics', { ...bearer(TOKEN), host: 'node1.example:9644' }), /^200/)
    assert.match(await ask('/', { authorization: `Basic ${btoa(`anyone:${TOKEN}`)}` }), /^200/)
  })

  it('refuses every page without the token', async t => {
    const { ask } = await serve(t, TOKEN)
    for (const path of ['/', '/metrics', '/explain', '/explain/quorum', '/status.json', '/events', '/other']) {
      for (const headers of [{}, bearer(''), bearer(TOKEN.slice(1)), { authorization: TOKEN }]) {
        assert.equal(await ask(path, headers), '401 A valid token is required.\n', path)
      }
    }
  })

  it('answers health probes that lack the token, but omits the reasons for a failure', async t => {
    const { ask } = await serve(t, TOKEN)
    assert.equal(await ask('/livez'), '200 ok\n')
    assert.equal(await ask('/readyz'), '503 failed; the reasons require credentials\n')
    assert.equal(await ask('/readyz', bearer(TOKEN)), '503 a new ring is forming\n')
  })

  it('reloads a changed token, and keeps the old one while the token file is invalid', async t => {
    const { ask, server, tokenFile, lines } = await serve(t, TOKEN)
    writeFileSync(tokenFile, '')
    await server.reloadCredentials()
    await server.reloadCredentials()
    assert.equal(lines.filter(line => line.includes('keeps its previous credentials')).length, 1)
    assert.match(await ask('/metrics'), /^401/)
    assert.match(await ask('/metrics', bearer(TOKEN)), /^200/)
    const longest = 'x'.repeat(TOKEN_LENGTH_MAX)
    writeFileSync(tokenFile, `${TOKEN}\r\n${longest}\r\n`)
    await server.reloadCredentials()
    for (const token of [TOKEN, longest]) assert.match(await ask('/metrics', bearer(token)), /^200/)
    writeFileSync(tokenFile, longest)
    await server.reloadCredentials()
    assert.match(await ask('/metrics', bearer(TOKEN)), /^401/)
    assert.match(await ask('/metrics', bearer(longest)), /^200/)
  })

  it('starts listening once an invalid token file is corrected', { timeout: 60_000 }, async t => {
    t.mock.timers.enable({ apis: ['setTimeout'] })
    const { ask, tokenFile, lines } = await serve(t, 'short')
    assert.match(whyCredentialsInvalid({ address: '::1', port: 1, tokenFile })!, /must contain one token/)
    writeFileSync(tokenFile, TOKEN)
    t.mock.timers.tick(30_000)
    t.mock.timers.reset()
    while (lines.length < 2) await new Promise(setImmediate)
    assert.match(await ask('/metrics', bearer(TOKEN)), /^200/)
  })

  it('does not listen without a valid token file, and does not log its content', async t => {
    const lengths = [0, TOKEN_LENGTH_MIN - 1, TOKEN_LENGTH_MAX + 1]
    for (const content of [undefined, ...lengths.map(length => '#'.repeat(length)), '######## ########']) {
      const { ask, lines } = await serve(t, content)
      assert.match(lines.join(), /^Cannot serve the status page [^#]*(ENOENT|must contain one token)[^#]*$/)
      await assert.rejects(ask('/livez'), { code: 'ECONNREFUSED' })
    }
  })
})
