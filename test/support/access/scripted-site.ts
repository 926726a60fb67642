// Scripted servers, and one real client process of any kind. In: a credential file, options, and the states of the
// servers. Out: which servers the client reaches. The shell takes no options.

import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Child } from '../processes/child.js'
import { eventually } from '../processes/eventually.js'
import { newAuthority, ScriptedServer, type ServerState } from './scripted-server.js'

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))
export const [first, second] = [newAuthority(), newAuthority()]
export const CERTIFICATES = {
  usual: first.certify('127.0.0.1'),
  ofOtherHost: first.certify('127.0.0.2'),
  ofOtherCa: second.certify('127.0.0.1'),
}

/** With `maxBlockedMs`, it blocks its event loop until the file `resume` exists. */
const NODE = `const { connect } = await import('${import.meta.resolve('corosync-ts/client')}')
  const { existsSync } = await import('node:fs')
  const options = JSON.parse(process.argv[1])
  const client = await connect(options)
  client.on('reconnect', server => console.log('moved to', server))
  console.log('connected')
  while (options.maxBlockedMs && !existsSync('resume')) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)`
const PYTHON = `import json, re, sys, threading
from corosync_client import Client
options = json.loads(sys.argv[1])
client = Client(**{re.sub("[A-Z]", lambda c: "_" + c[0].lower(), name): options[name] for name in options})
print("connected", flush=True)
threading.Event().wait()`

const CLIENTS = {
  'the Node.js client': { command: [process.execPath, '--input-type=module', '-e', NODE], options: {}, connections: 1 },
  "the client's lease renewal thread": {
    command: [process.execPath, '--input-type=module', '-e', NODE],
    options: { maxBlockedMs: 600_000 },
    connections: 2,
  },
  'the Python client': { command: ['python3', '-B', '-c', PYTHON], options: {}, connections: 1 },
  'the shell': {
    command: [process.execPath, `${ROOT}bin/corosync-services`, 'watch', 'map'],
    options: {},
    connections: 1,
  },
}
export type ClientKind = keyof typeof CLIENTS
export const CLIENT_KINDS = Object.keys(CLIENTS) as readonly ClientKind[]

export class Site {
  readonly folder = mkdtempSync(join(tmpdir(), 'corosync-contacts-'))
  /** All attempts, in their order. */
  readonly dialled: ScriptedServer[] = []
  child: Child | undefined
  readonly #servers: ScriptedServer[] = []
  readonly #client: (typeof CLIENTS)[ClientKind]

  constructor(t: TestContext, client: ClientKind) {
    this.#client = CLIENTS[client]
    t.after(async () => {
      await this.child?.stop()
      for (const server of this.#servers) server.close()
      rmSync(this.folder, { recursive: true })
    })
  }

  async server(state: ServerState = 'up', certificate = CERTIFICATES.usual): Promise<ScriptedServer> {
    const server = await new ScriptedServer(certificate, each => this.dialled.push(each)).listen()
    this.#servers.push(Object.assign(server, { state }))
    return server
  }

  servers(count: number, state: ServerState): Promise<ScriptedServer[]> {
    return Promise.all(Array.from({ length: count }, () => this.server(state)))
  }

  writeFile(servers: readonly ScriptedServer[] | string, fields: object = {}): void {
    const path = join(this.folder, 'app.json')
    const listed = typeof servers === 'string' ? [] : servers.map(({ address }) => address)
    const json = JSON.stringify({ token: 'first', ca: first.ca, servers: listed, ...fields })
    writeFileSync(`${path}.new`, typeof servers === 'string' ? servers : json)
    renameSync(`${path}.new`, path)
  }

  /** Resolves when the client is on that server, which must be the only configured one that is up. */
  async start(server: ScriptedServer, options: object = {}, variables: object = {}): Promise<void> {
    const [program, ...args] = this.#client.command
    const env = { PATH: process.env.PATH, PYTHONPATH: `${ROOT}examples/languages`, ...variables }
    const all = { credentialFile: 'app.json', ...this.#client.options, ...options }
    const isShell = this.#client === CLIENTS['the shell']
    const last = isShell ? ['--credential-file', 'app.json'] : [JSON.stringify(all)]
    this.child = new Child(program!, [...args, ...last], { env, cwd: this.folder })
    if (!isShell) await this.child.until(/connected/)
    await eventually(() => server.clients.size >= this.#client.connections)
  }

  reaches(server: ScriptedServer): Promise<void> {
    return eventually(
      `a client on ${server.address}`,
      () => server.clients.size > 0,
      () => this.child!.stderr,
    )
  }

  /** Resolves when the client has tried all its servers, and has then come to this one again. */
  async passes(server: ScriptedServer): Promise<void> {
    const { dials } = server
    await eventually(
      `further attempts at ${server.address}`,
      () => server.dials >= dials + 3,
      () => this.child!.stderr,
    )
  }
}
