// The keys of the status server.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { fakeHost, loadText } from '../../../support/engine/config-host.js'

const TLS = 'status_cert_file: /cert\nstatus_key_file: /key'

function load(system: string) {
  const text = `totem {\nversion: 2\ntransport: udpu\n}\nnodelist {\nnode {\nring0_addr: 127.0.0.1\nnodeid: 1\n}\n}\nsystem {\n${system}\n}\n`
  const read = (file: string) => {
    if (file === '/missing') throw Object.assign(new Error('missing'), { code: 'ENOENT' })
    return Buffer.from(text)
  }
  const result = loadText(text, fakeHost(), { read })
  if (!result.ok) return { problem: result.problems.map(({ message, help }) => `${message}; ${help}`).join() }
  const { statusListen, warnings } = result.configuration
  return { statusListen, warnings: warnings.map(({ message }) => message).filter(text => text.includes('status')) }
}

describe('the HTTP status server', () => {
  it('needs no credentials if it listens on loopback', () => {
    assert.deepEqual(load('status_listen: [::1]:9644'), { statusListen: { address: '::1', port: 9644 }, warnings: [] })
  })

  it('needs an access token or client certificates if it listens on a non-loopback address, even with HTTPS', () => {
    for (const more of ['', TLS]) {
      assert.match(
        load(`status_listen: 0.0.0.0:9644\n${more}`).problem!,
        /require credentials with system.status_token_file/,
      )
    }
    assert.deepEqual(load(`status_listen: 0.0.0.0:9644\n${TLS}\nstatus_client_ca_file: /ca`), {
      statusListen: {
        address: '0.0.0.0',
        port: 9644,
        tls: { certFile: '/cert', keyFile: '/key', clientCaFile: '/ca' },
      },
      warnings: [],
    })
  })
})

describe('the credentials of the HTTP status server', () => {
  it('cause a warning if they are exposed, unreadable or unused', () => {
    const token = 'status_listen: 10.0.0.1:9644\nstatus_token_file: /token'
    assert.match(load(token).warnings!.join(), /crosses the network unencrypted/)
    assert.deepEqual(load(`${token}\n${TLS}`).warnings, [])
    assert.match(
      load('status_listen: 127.0.0.1:1\nstatus_token_file: /missing').warnings!.join(),
      /Cannot read .*missing/,
    )
    assert.match(load('status_ca_file: /ca').warnings!.join(), /status_ca_file is not a known key/)
    assert.match(load('status_token_file: /token').warnings!.join(), /has no effect without system.status_listen/)
  })

  it('are refused if they are incomplete or given as relative paths', () => {
    const problem = (keys: string) => load(`status_listen: 127.0.0.1:9644\n${keys}`).problem!
    assert.match(problem('status_cert_file: /cert'), /status_cert_file needs system.status_key_file;/)
    assert.match(problem('status_client_ca_file: /ca'), /needs system.status_cert_file and system.status_key_file/)
    assert.match(problem('status_token_file: token'), /use an absolute path/)
  })
})
