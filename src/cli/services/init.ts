// `corosync-services init`: creates the secrets of a first cluster, and renews its certificate. In: a folder and the
// names of the servers. Out: files that only their owner can read. It is loaded on demand, with its ASN.1 library.

import { randomBytes, X509Certificate } from 'node:crypto'
import { mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { escapeControls } from '../../base/printable.js'
import { readLimitedFileSync } from '../../base/sys/limited-file.js'
import { decodeText } from '../../base/wire/decode-text.js'
import { parsePrivateKey } from '../../connection/core/validation/pem.js'
import { parseIp } from '../../engine/config/ip.js'
import { createCredential } from '../../node/access/credentials.js'
import { endpointText, parseEndpoint, SECRET_FILES, type TcpEndpoint } from '../../node/access/options.js'
import { getopt } from '../getopt.js'
import { Failure, type Terminal } from '../tool.js'
import { certifiedHosts, certifyServer, createAuthority, createCertificateKey, expiryOf } from './certificates.js'
import { addServers } from './credential-files.js'
import { SERVICES_PROGRAM, servicesFailure } from './options.js'

const RING_KEY_BYTES = 256
/** Always certified, for tools on a node and for forwarded ports. */
const LOOPBACK = ['localhost', '127.0.0.1', '::1']
/** TLS clients accept a wildcard only as the whole first label, before at least two others. */
const WILDCARD = /^\*(\.[a-z\d]([a-z\d-]*[a-z\d])?){2,}$/
const CERTIFICATE = join('node', SECRET_FILES.certFile)
const KEY = join('node', SECRET_FILES.keyFile)
const NEW_AUTHORITY = 'Create another CA with init in a new directory, and give it to the clients and nodes'
const NEW_FILE = { mode: 0o600, flag: 'wx', flush: true }

export function initCommand(args: readonly string[], usage: string, terminal: Terminal): void {
  const { options, operands } = getopt(SERVICES_PROGRAM, args, {
    short: 'h',
    long: { help: 'h', renew: 'renew' },
    longWithArgument: ['host'],
  })
  const valuesOf = (option: string): string[] => options.filter(({ name }) => name === option).map(({ value }) => value)
  const [mistake] = valuesOf('?')
  if (mistake !== undefined) throw new Failure(`${mistake}\n${usage}`)
  if (valuesOf('h').length > 0) {
    terminal.out(usage)
    return
  }
  const [folder, extra] = operands
  if (!folder || extra !== undefined) throw servicesFailure('init takes one directory, and --host before each host')
  const hosts = valuesOf('host').flatMap(list => list.split(',').map(host => host.trim()))
  const wildcards = hosts.filter(host => host.includes('*')).map(wildcardOf)
  const servers = hosts.filter(host => !host.includes('*')).map(serverOf)
  const isRenewal = valuesOf('renew').length > 0
  if (!isRenewal && hosts.length === 0) throw servicesFailure('init needs --host with the name or address of each node')
  try {
    const certificate = isRenewal
      ? renewCertificate(folder, servers, wildcards)
      : createSecrets(folder, servers, wildcards)
    const until = dayOf(expiryOf(certificate))
    terminal.out(isRenewal ? copyAdvice(folder, [...servers.map(({ host }) => host), ...wildcards]) : summary(folder))
    terminal.out(`The certificate is valid until ${until} for ${certifiedHosts(certificate).join(', ')}.`)
    if (expiryOf(certificate) >= expiryOf(readPem(join(folder, 'ca.crt'))))
      terminal.err(`${SERVICES_PROGRAM}: warning: the CA in ca.crt expires on ${until}. ${NEW_AUTHORITY} before then.`)
    if (!isRenewal && servers.length === 0)
      terminal.out('A wildcard names no server: add "servers" to both credential files, or set COROSYNC_SERVERS.')
  } catch (error) {
    const task = isRenewal ? 'renew the certificate' : 'create the secrets'
    throw servicesFailure(escapeControls(`cannot ${task} in ${folder}: ${(error as Error).message}`))
  }
  const failures = isRenewal ? addServers(folder, servers, terminal) : []
  if (failures.length > 0)
    throw servicesFailure(
      escapeControls(`the certificate is renewed, but the new servers are not in ${failures.join('; ')}`),
    )
}

function copyAdvice(folder: string, hosts: readonly string[]): string {
  const copy = `Copy ${join(folder, CERTIFICATE)} to`
  if (hosts.length === 0) return `${copy} every node; no restart is needed.`
  const names = [...new Set(hosts)].join(', ')
  return `${copy} each node that clients reach as ${names}; no restart is needed. Others need it only before theirs expires.`
}

function readPem(file: string): string {
  return decodeText(readLimitedFileSync(file), { file, fatal: false })
}

function dayOf(timeMs: number): string {
  return new Date(timeMs).toISOString().slice(0, 10)
}

function wildcardOf(text: string): string {
  const name = text.toLowerCase()
  if (WILDCARD.test(name) && !/\.\d+$/.test(name)) return name
  const rule = "'*.' and a domain of at least two labels, without a port, such as '*.nodes.example'"
  throw servicesFailure(`a wildcard in --host must be ${rule}, not '${escapeControls(text)}'`)
}

function isReachable({ host, port }: TcpEndpoint): boolean {
  return port !== 0 && !/^(0\.0\.0\.0|::)$|%|\.\.|\.$/.test(parseIp(host)?.text ?? host)
}

function serverOf(text: string): TcpEndpoint {
  const server = parseEndpoint(text.toLowerCase())
  if (server !== undefined && isReachable(server)) return server
  throw servicesFailure(`--host must be the HOST or HOST:PORT to which clients connect, not '${escapeControls(text)}'`)
}

function summary(folder: string): string {
  return `Created in ${folder}:
  node/        copy it to every node, for --secrets-dir or listen.secretsDir; ring.key is for encryption.keyFile
  app.json     the credential of applications: it may read and write
  admin.json   the credential of administrators
  ca.crt       the certificate authority, which both credential files include
  ca.key       its key; only init --renew needs it, so keep it off the nodes`
}

function hostsOf(servers: readonly TcpEndpoint[], others: readonly string[]): readonly string[] {
  return [...servers.map(({ host }) => host), ...others]
}

/** Returns the server certificate. */
export function createSecrets(
  folder: string,
  servers: readonly TcpEndpoint[],
  wildcards: readonly string[] = [],
): string {
  const authority = createAuthority()
  const key = createCertificateKey()
  const certificate = certifyServer(authority, key, hostsOf(servers, [...wildcards, ...LOOPBACK]))
  const admin = createCredential({ name: 'admin', role: 'admin', prefix: '' })
  const app = createCredential({ name: 'app', role: 'write', prefix: '' })
  const json = (value: object): string => `${JSON.stringify(value, undefined, 2)}\n`
  const client = { servers: [...new Set(servers.map(endpointText))], ca: authority.certificate }
  const files = {
    '.gitignore': '*\n',
    'ca.key': authority.key,
    'ca.crt': authority.certificate,
    'admin.json': json({ token: admin.token, ...client }),
    'app.json': json({ token: app.token, ...client }),
    [KEY]: key,
    [CERTIFICATE]: certificate,
    [join('node', 'ring.key')]: randomBytes(RING_KEY_BYTES),
    [join('node', SECRET_FILES.credentialsFile)]: json({ credentials: [admin.credential, app.credential] }),
  }
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  if (readdirSync(folder).some(name => name !== 'lost+found')) {
    throw new Error('it is not empty. To renew the certificate or add a host, use --renew')
  }
  // Of two commands at once, only one creates this folder, and may remove the files again.
  mkdirSync(join(folder, 'node'), { mode: 0o700 })
  try {
    for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content, NEW_FILE)
  } catch (error) {
    for (const name of [...Object.keys(files), 'node']) rmSync(join(folder, name), { force: true, recursive: true })
    throw error
  }
  return certificate
}

/** Keeps the key, so that one file changes, in one step. */
function renewCertificate(folder: string, servers: readonly TcpEndpoint[], wildcards: readonly string[]): string {
  const read = (name: string): string => readPem(join(folder, name))
  const authority = { key: read('ca.key'), certificate: read('ca.crt') }
  const issuer = new X509Certificate(authority.certificate)
  if (!issuer.checkPrivateKey(parsePrivateKey(authority.key))) throw new Error('ca.key does not belong to ca.crt')
  const expiresAt = expiryOf(authority.certificate)
  if (expiresAt <= Date.now()) throw new Error(`the CA in ca.crt expired on ${dayOf(expiresAt)}. ${NEW_AUTHORITY}`)
  const previous = read(CERTIFICATE)
  const certificate = certifyServer(authority, read(KEY), hostsOf(servers, [...wildcards, ...certifiedHosts(previous)]))
  if (![previous, certificate].every(each => new X509Certificate(each).checkIssued(issuer))) {
    throw new Error(`init did not create ca.crt and ${CERTIFICATE} together`)
  }
  const path = join(folder, CERTIFICATE)
  rmSync(`${path}.new`, { force: true })
  try {
    writeFileSync(`${path}.new`, certificate, NEW_FILE)
    renameSync(`${path}.new`, path)
  } finally {
    rmSync(`${path}.new`, { force: true })
  }
  return certificate
}
