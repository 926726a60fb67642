// `corosync-services init`, and the flags with which `serve` uses its files.

import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { initCommand } from '../../../../src/cli/services/init.js'
import { serveOptionsProblem } from '../../../../src/cli/services/serve-options.js'

const folder = mkdtempSync(join(tmpdir(), 'corosync-init-'))
const init = (...args: string[]): void => initCommand(args, 'usage', { out: () => {}, err: assert.fail })
const read = (name: string): string => readFileSync(join(folder, name), 'latin1')
after(() => rmSync(folder, { recursive: true }))

describe('corosync-services init', () => {
  it('refuses bad arguments, and writes nothing', () => {
    assert.throws(() => init(folder), /needs --host/)
    assert.throws(() => init(folder, '--host', 'a', 'b'), /--host before each host/)
    assert.throws(() => init(folder, '--renew'), /cannot renew .*ca\.key/)
    for (const host of [
      '',
      '0.0.0.0',
      'https://a',
      'a:0',
      'a:70000',
      '10.0.0.256',
      'a b',
      '0::0',
      '*',
      '*.a',
      'n*.a.b',
      'a.*.b.c',
      '*.a.b:1',
      '*.0.0.1',
    ]) {
      assert.throws(() => init(folder, '--host', host), /--host must be/)
    }
    assert.deepEqual(readdirSync(folder), [])
  })

  it('creates owner-only files once, and adds further hosts to the certificate with --renew', () => {
    init(folder, '--host', 'a.example,10.0.0.2:6000', '--host', 'fd00::3')
    for (const name of readdirSync(folder, { recursive: true }))
      assert.equal(statSync(join(folder, `${name}`)).mode & 0o77, 0)
    const { token, servers, ca } = JSON.parse(read('app.json'))
    assert.deepEqual(servers, ['a.example:5410', '10.0.0.2:6000', '[fd00::3]:5410'])
    assert.deepEqual(readdirSync(join(folder, 'node')), ['credentials.json', 'ring.key', 'server.crt', 'server.key'])
    assert(!read('node/credentials.json').includes(token))
    assert.throws(() => init(folder, '--host', 'b.example'), /not empty.*--renew/)

    init(folder, '--renew', '--host', 'b.example')
    const certificate = new X509Certificate(read('node/server.crt'))
    assert(certificate.verify(new X509Certificate(ca).publicKey))
    for (const host of ['a.example', 'b.example']) assert(certificate.checkHost(host), host)
    for (const address of ['10.0.0.2', 'fd00::3', '::1']) assert(certificate.checkIP(address), address)
  })

  it('adds new hosts to the credential files that list network servers', () => {
    const own = join(folder, 'hosts')
    init(own, '--host', 'a.example:6000,fd00::3')
    const before = JSON.parse(read('hosts/app.json'))
    const kept = {
      balanced: { token: 't', servers: ['lb'], learnServers: false },
      local: { token: 't', servers: ['/run/node.sock'] },
      plain: { token: 't', servers: ['tcp://127.0.0.1'] },
      unlisted: { token: 't' },
      other: { servers: [] },
    }
    for (const [name, file] of Object.entries(kept)) writeFileSync(join(own, `${name}.json`), JSON.stringify(file))
    writeFileSync(join(own, 'a-broken.json'), '{"token": cst_secret')
    const renew = () => init(own, '--renew', '--host', 'A.example,fd00:0::3,b.example:7000,b.example:7000,*.c.example')
    assert.throws(renew, /certificate is renewed, but .*a-broken\.json: it is not JSON$/)
    rmSync(join(own, 'a-broken.json'))
    renew()
    const servers = ['a.example:6000', '[fd00::3]:5410', 'b.example:7000']
    assert.deepEqual(JSON.parse(read('hosts/app.json')), { ...before, servers })
    assert.deepEqual(JSON.parse(read('hosts/admin.json')).servers, servers)
    assert.equal(statSync(join(own, 'app.json')).mode & 0o77, 0)
    for (const [name, file] of Object.entries(kept)) assert.deepEqual(JSON.parse(read(`hosts/${name}.json`)), file)
  })

  it('warns if the CA expires before a new certificate would, and refuses an expired CA', t => {
    const old = join(folder, 'old')
    init(old, '--host', 'a.example')
    const { validTo } = new X509Certificate(read('old/ca.crt'))
    const now = t.mock.method(Date, 'now', () => Date.parse(validTo) - 1000)
    const warnings: string[] = []
    initCommand([old, '--renew'], 'usage', { out: () => {}, err: line => warnings.push(line) })
    assert.match(warnings.join(), /warning: the CA in ca\.crt expires on \d{4}-/)
    const renewed = read('old/node/server.crt')
    assert.equal(new X509Certificate(renewed).validTo, validTo)

    now.mock.mockImplementation(() => Date.parse(validTo))
    assert.throws(() => init(old, '--renew'), /the CA in ca\.crt expired on \d{4}-/)
    assert.equal(read('old/node/server.crt'), renewed)
  })

  it('puts wildcards and every IP address form in the certificate, and keeps them on renewal', () => {
    const addresses = [
      '64:ff9b::192.0.2.33',
      '::ffff:10.0.0.9',
      '1:2:3:4:5:6:7.8.9.10',
      'FD00:0::00A',
      '1:2:3:4:5:6:7::',
    ]
    init(join(folder, 'forms'), '--host', `*.Nodes.example, ${addresses}`)
    assert.equal(JSON.parse(read('forms/app.json')).servers.length, addresses.length)
    init(join(folder, 'forms'), '--renew', '--host', `*.more.example,${addresses[0]}`)
    const certificate = new X509Certificate(read('forms/node/server.crt'))
    for (const host of ['a.nodes.example', 'b.more.example']) assert(certificate.checkHost(host), host)
    for (const address of addresses) assert(certificate.checkIP(address), address)
    assert.equal(certificate.subjectAltName!.match(/FF9B/g)!.length, 1)
  })
})

describe('the listener flags of corosync-services serve', () => {
  it('are refused if they would have no effect, or would send tokens unencrypted', () => {
    const problem = (line: string): string => serveOptionsProblem(line.split(' ')) ?? ''
    assert.equal(problem('--listen [::]:5410 --secrets-dir d --max-lease 60'), '')
    assert.match(problem('--secrets-dir d'), /--secrets-dir needs --listen/)
    assert.match(problem('--max-lease 5'), /needs --listen or --sessions/)
    assert.match(problem('--sessions --max-lease 601'), /from 1 to 600/)
    assert.match(problem('--listen 0.0.0.0 --credentials-file f'), /--listen needs TLS beyond loopback/)
  })
})
