// The options of `connect`. Nothing here opens a connection.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { parseServerAddress } from '../../../src/client/addresses.js'
import { type ClientOptions, clientSettingsOf } from '../../../src/client/settings.js'

function refuses(options: unknown, message: RegExp): Promise<void> {
  return assert.rejects(clientSettingsOf(options as ClientOptions), (error: Error) => {
    assert.match(error.message, message)
    assert.doesNotMatch(error.message, /SECRET/)
    return error instanceof TypeError
  })
}

describe('the options of a network client', () => {
  it('accept every supported address format', () => {
    const forms = {
      n1: { kind: 'tls', host: 'n1', port: 5410 },
      '[::1]:7': { kind: 'tls', host: '::1', port: 7 },
      'tcp://localhost:7': { kind: 'tcp', host: '127.0.0.1', port: 7 },
      'n1:7/': { kind: 'tls', host: 'n1', port: 7, text: 'n1:7' },
      'TLS://[::1]/': { kind: 'tls', host: '::1', port: 5410, text: 'tls://[::1]' },
      '/run/a:1/b': { kind: 'socket' },
      'node.sock': { kind: 'socket' },
    }
    for (const [text, address] of Object.entries(forms))
      assert.deepEqual(parseServerAddress(text), { text, ...address })
  })

  it('are refused if an address is invalid', async () => {
    for (const servers of ['', '5410', 'n1:0', 'n1:65536', 'n1:x', '::1', '[n1]:7', 'n1,,n2', 'redis://u:SECRET@n1'])
      await refuses({ servers, token: 'SECRET' }, /a server must be HOST:PORT/)
    for (const servers of ['n1:7/0', 'n1:7/ n2:7/', 'https://n1:7/', 'unix:/run/node.sock'])
      await refuses({ servers, token: 'SECRET' }, /a server must be HOST:PORT/)
    for (const servers of ['tcp://192.0.2.1', 'tcp://127.example'])
      await refuses({ servers, token: 'SECRET' }, /would send the credential unencrypted/)
  })

  it('are refused if an option is invalid', async () => {
    await refuses('n1', /must be an object/)
    await refuses({ server: 'n1' }, /Unknown option 'server'/)
    await refuses({ hosts: ['n1'] }, /Did you mean 'servers'/)
    await refuses({ servers: [] }, /there is no server/)
    await refuses({ servers: [5410] }, /a list of addresses/)
    await refuses({ servers: 'n1' }, /n1 needs a credential/)
    await refuses({ servers: 'n1,node.sock', token: 'SECRET' }, /cannot mix/)
    await refuses({ token: 'Bearer SECRET' }, /the text of a token/)
    await refuses({ ca: 'ca.crt' }, /read the file first/)
    await refuses({ leaseMs: 999 }, /leaseMs .* 1000/)
    await refuses({ maxBlockedMs: -1 }, /maxBlockedMs .* 0/)
    await refuses({ timeoutMs: 0 }, /timeoutMs/)
    await refuses({ label: 'x'.repeat(129) }, /length of label/)
  })

  it('can be sent to a thread even if the list of servers is a proxy', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-settings-'))
    const credentialFile = join(folder, 'app.json')
    writeFileSync(credentialFile, '{"token":"SECRET"}')
    const { source } = await clientSettingsOf({ credentialFile, servers: new Proxy(['n1'], {}) })
    rmSync(folder, { recursive: true })
    assert.deepEqual(structuredClone(source)?.given.servers, ['n1'])
  })

  it('accept a credential file with a byte order mark, and name any other encoding as the cause', async t => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-settings-'))
    t.after(() => rmSync(folder, { recursive: true }))
    const credentialFile = join(folder, 'app.json')
    for (const encoding of ['utf8', 'utf16le'] as const) {
      writeFileSync(credentialFile, '\ufeff{"token":"SECRET",\r\n"servers":"n1/, n1"}\r\n', encoding)
      const { token, servers } = await clientSettingsOf({ credentialFile })
      assert.deepEqual([token, servers.length], ['SECRET', 1])
    }
    writeFileSync(credentialFile, '{"token":"SECRET\u00a0","servers":"n1"}', 'latin1')
    await refuses({ credentialFile }, /app.json: the file is not valid UTF-8; save it as UTF-8$/)
    writeFileSync(credentialFile, '{"token":"SECRET","servers":"n1"}', 'utf16le')
    await refuses({ credentialFile }, /UTF-16 without a byte order mark/)
  })

  it('report what is wrong with a credential file, without showing its token', async t => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-settings-'))
    t.after(() => rmSync(folder, { recursive: true }))
    const credentialFile = join(folder, 'app.json')
    await refuses({ credentialFile }, /app.json: ENOENT/)
    await refuses({ credentialFile: '{"token":"SECRET"}' }, /a path, not its content/)
    const files = {
      SECRET: /app.json: it is not JSON/,
      null: /app.json: token must be/,
      '{"token":"SECRET","ca":"ca.crt"}': /app.json: ca must contain/,
      '{"token":"SECRET","servers":[1]}': /app.json: servers must be/,
      '{"token":"SECRET"}': /there is no server/,
    }
    for (const [text, message] of Object.entries(files)) {
      writeFileSync(credentialFile, text)
      await refuses({ credentialFile }, message)
    }
  })
})
