// `npm run campaign runtimes`: the client of each JavaScript runtime against the listener of each, over TLS. The
// certificates come from openssl, through an intermediate CA. It installs the versions of Node.js with npm, and needs
// scripts/install-runtimes.sh and the address ::1.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { after, describe, it } from 'node:test'
import { Child } from '../processes/child.js'
import { freePort } from '../processes/free-port.js'
import { RUNTIMES } from '../processes/runtimes.js'
import { makeSecrets } from './secrets.js'

const NODE_VERSIONS = ['20.19.0', '22.23.1', '23.11.1', '24.24.0', '25', '26.15.1']
const REFUSED_VERSION = '21.7.3'

const SERVER = `import { startNode } from '${import.meta.resolve('corosync-ts')}'
  const addresses = []
  for (const { port, listen } of JSON.parse(process.argv[2])) {
    const config = { nodeId: 1, nodes: [{ nodeId: 1, address: '127.0.0.1' }], port }
    const node = await startNode({ config, listen, memoryOnly: true })
    await node.ready()
    addresses.push(node.listenAddress)
  }
  console.log(addresses.join(' '), 'listening')`

const CLIENT = `import { connect } from '${import.meta.resolve('corosync-ts/client')}'
  const value = 'x'.repeat(300_000)
  async function use(options) {
    const client = await connect({ ...options, timeoutMs: 10_000 })
    const map = client.map(String(Math.random()))
    const watch = await map.watch()
    await map.set('key', value)
    const change = await watch[Symbol.asyncIterator]().next()
    await watch[Symbol.asyncDispose]()
    await client.close()
    return change.value.value === value ? 'works' : 'wrong value'
  }
  const results = {}
  const failure = error => /certificate was rejected/.test(error.message) ? error.code : error.message
  for (const [name, options] of Object.entries(JSON.parse(process.argv[2])))
    results[name] = await use(options).catch(failure)
  console.log(JSON.stringify(results))`

const folder = mkdtempSync(join(tmpdir(), 'corosync-runtimes-'))
const secrets = makeSecrets(join(folder, 'secrets'))
after(() => rmSync(folder, { recursive: true }))
writeFileSync(join(folder, 'server.mjs'), SERVER)
writeFileSync(join(folder, 'client.mjs'), CLIENT)

function installNode(version: string): readonly string[] {
  const prefix = resolve(process.argv[2] ?? folder, version)
  const program = join(prefix, 'node_modules/node/bin/node')
  if (!existsSync(program)) execFileSync('npm', ['install', '--no-audit', '--prefix', prefix, `node@${version}`])
  return [program]
}

function certify(name: string, issuer?: string, hosts?: string): string {
  const args = [
    `req -x509 -newkey rsa:2048 -nodes -subj /CN=${name} -keyout ${name}.key -out ${name}.crt`,
    issuer && `-CA ${issuer}.crt -CAkey ${issuer}.key`,
    hosts && `-addext basicConstraints=CA:FALSE -addext subjectAltName=${hosts}`,
  ]
  execFileSync('openssl', args.join(' ').trim().split(' '), { cwd: folder, stdio: 'pipe' })
  return readFileSync(join(folder, `${name}.crt`), 'utf8').replaceAll('\n', '\r\n')
}

function start([program, ...args]: readonly string[], file: string, input: object): Child {
  return new Child(program!, [...args, file, JSON.stringify(input)], { cwd: folder })
}

const ca = certify('root')
const intermediate = certify('intermediate', 'root')
const HOSTS = { right: 'DNS:localhost,IP:127.0.0.1,IP:::1', wrong: 'DNS:other,IP:127.0.0.2,IP:::2' }
const listeners = Object.entries(HOSTS).flatMap(([name, hosts]) => {
  writeFileSync(join(folder, `${name}.pem`), `\ufeff${certify(name, 'intermediate', hosts)}${intermediate}`)
  const files = { ...secrets.listen, certFile: `${name}.pem`, keyFile: `${name}.key` }
  return ['127.0.0.1:0', '[::1]:0'].map(address => ({ ...files, address }))
})
const runtimes = Object.entries<readonly string[]>({
  ...Object.fromEntries(NODE_VERSIONS.map(version => [`Node.js ${version}`, installNode(version)])),
  Bun: RUNTIMES.bun,
  Deno: RUNTIMES.deno,
})

async function checkClient(runtime: readonly string[], [ipv4, ipv6, wrongIpv4, wrongIpv6]: string[]): Promise<void> {
  const to = (servers: string | undefined) => ({ servers, ca, token: secrets.app.token })
  const byName = (address: string | undefined) => to(address!.replace('127.0.0.1', 'localhost'))
  const cases = {
    ipv4: to(ipv4),
    ipv6: to(ipv6),
    longIpv6: to(ipv6!.replace('::', '0:0:0:0:0:0:0:')),
    name: byName(ipv4),
    twoCas: { ...to(ipv4), ca: secrets.ca + ca },
    wrongIpv4: to(wrongIpv4),
    wrongIpv6: to(wrongIpv6),
    wrongName: byName(wrongIpv4),
    wrongCa: { ...to(ipv6), ca: secrets.ca },
  }
  const client = start(runtime, 'client.mjs', cases)
  assert.equal((await client.ended).code, 0, client.stderr)
  const expected = Object.keys(cases).map(name => [name, name.startsWith('wrong') ? 'CS_ERR_SECURITY' : 'works'])
  assert.deepEqual(JSON.parse(client.stdout), Object.fromEntries(expected))
}

describe('TLS across JavaScript runtimes', () => {
  for (const [name, runtime] of runtimes) {
    it(`works with a server on ${name}`, async t => {
      const nodes = await Promise.all(listeners.map(async listen => ({ listen, port: await freePort() })))
      const server = start(runtime, 'server.mjs', nodes)
      t.after(() => server.stop())
      await server.until(/ listening\n/)
      for (const [client, command] of runtimes)
        await t.test(`and a client on ${client}`, () => checkClient(command, server.stdout.split(' ')))
    })
  }

  it(`is refused on Node.js ${REFUSED_VERSION}, with a message that names the supported versions`, async () => {
    for (const file of ['server.mjs', 'client.mjs'])
      await start(installNode(REFUSED_VERSION), file, []).until(/Error: corosync-ts needs Node\.js/)
  })
})
