// The arguments and value formats of the shell commands. test/interop/shell-*.test.ts runs them with a server.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import {
  shellRecord,
  storedShellValue,
  tabSeparated,
  unquotedValue,
} from '../../../../src/cli/services/shell-values.js'
import { servicesTool } from '../../../../src/cli/services.js'
import { encodeCallMessage } from '../../../../src/connection/call-protocol/messages.js'
import { WAIT_MS } from '../../../support/processes/eventually.js'
import { fc } from '../../../support/properties.js'

process.env.COROSYNC_SERVICES_SOCKET = ''

describe('the corosync-services tool', () => {
  for (const [line, status, message] of [
    ['lock a', 125, /COMMAND is missing/],
    ['lock -- true', 125, /NAME is missing/],
    ['lock  -- true', 125, /NAME is empty/],
    ['lock a ls -l', 125, /'ls'; put -- before the command/],
    ['lock a -- -n true', 125, /put options before --/],
    ['elect -s a -- true', 125, /invalid option -- 's'/],
    ['lock -w soon a -- true', 125, /--timeout must be a number of seconds/],
    ['lock -n -w 1 a -- true', 125, /--nonblock contradicts --timeout/],
    ['lock -E 256 a -- true', 125, /from 0 to 255/],
    ['take -k 1 q', 1, /--kill-after needs a command/],
    ['take --stop-detached q', 1, /--stop-detached needs a command/],
    ['elect --stop-detached a -- true', 125, /unrecognized option '--stop-detached'/],
    ['lock --s=1 a -- true', 125, /'--s' doesn't allow an argument/],
    ['take q --', 125, /COMMAND is missing/],
    ['get m', 1, /KEY is missing/],
    ['get m k v', 1, /unexpected argument: 'v'/],
    ['get --json --bytes m k', 1, /--json contradicts --bytes/],
    ['set --json m k {', 1, /not valid JSON/],
    ['set --ttl 0 m k v', 1, /--ttl must be at least/],
    ['put --max-attempts 0 q v', 1, /--max-attempts must be an integer from 1/],
    ['set m k -- -1', 1, /COROSYNC_SERVICES_SOCKET is empty/],
  ] as const) {
    it(`reports a usage error for the command line '${line}'`, async () => {
      const errors: string[] = []
      assert.equal(await servicesTool(line.split(' '), { out: assert.fail, err: text => errors.push(text) }), status)
      assert.match(errors.join('\n'), message)
    })
  }
})

describe('a corosync-services subcommand', () => {
  it('fails if the server sends invalid data after the handshake', { timeout: WAIT_MS }, async t => {
    const folder = mkdtempSync(join(tmpdir(), 'shell-'))
    const server = createServer(async socket => {
      socket.on('error', () => {})
      await once(socket, 'data')
      socket.write(encodeCallMessage({ event: 'hello' }))
      await once(socket, 'data')
      // The client then closes the connection, as it does when a server is silent for too long.
      socket.write(Buffer.alloc(16, 0xff))
    }).listen(join(folder, 'socket'))
    t.after(() => {
      process.env.COROSYNC_SERVICES_SOCKET = ''
      server.close()
      rmSync(folder, { recursive: true })
    })
    await once(server, 'listening')
    process.env.COROSYNC_SERVICES_SOCKET = join(folder, 'socket')
    const errors: string[] = []
    assert.equal(await servicesTool(['set', 'm', 'k', 'v'], { out: assert.fail, err: text => errors.push(text) }), 1)
    assert.match(errors.join('\n'), /may or may not have been applied/)
  })
})

describe('a value passed to corosync-services on the command line', () => {
  it('is stored as the same JSON bytes that a Node.js client would store', () => {
    const isStoredAlike = (value: unknown) =>
      Buffer.from(JSON.stringify(value)).equals(storedShellValue(Buffer.from(JSON.stringify(value, null, 2)), 'json'))
    fc.assert(fc.property(fc.jsonValue(), isStoredAlike))
  })

  it('is printed back exactly as it was given', () => {
    for (const text of ['', '42', '"a"', '\ufeffé😀\\\0\n']) {
      assert.deepEqual(unquotedValue(storedShellValue(Buffer.from(text), 'text')), Buffer.from(text))
    }
  })

  it('is rejected as text unless it is valid UTF-8', () => {
    assert.throws(() => storedShellValue(Uint8Array.of(0xff), 'text'), /use --bytes/)
  })

  it('is output as one printable JSON line, without rounding large numbers', () => {
    assert.equal(
      shellRecord('get', {}, Buffer.from('[12345678901234567891,\n"é \u009b"]')),
      '{"schema":"corosync-services-get/1","value":[12345678901234567891,"é \\u009b"]}',
    )
    assert.equal(JSON.parse(shellRecord('get', {}, Uint8Array.of(0xff))).base64, '/w==')
    assert.equal(tabSeparated(['a\tb', '\\\n\x1b']), 'a\\x09b\t\\\\\\x0a\\x1b')
  })
})
