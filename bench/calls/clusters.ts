// Three servers of ours, of etcd or of NATS, with TLS for their Node.js clients. A cluster can be stopped and started
// again. In: a folder with secrets. Out: processes and clients, which `Site.close` ends.

import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { type ClusterClient, connect } from 'corosync-ts/client'
import { makeSecrets, type TestSecrets } from '../../test/support/access/secrets.js'
import { etcdArguments, etcdTlsArguments } from '../etcd.js'
import { end } from '../store.js'
import { NODE, nodeArguments, tlsFiles } from '../tls-servers.js'
import { type EtcdClient, type NatsClient, peerClient } from './peer-clients.js'
import type { System } from './rows.js'

const INDEXES = [0, 1, 2]
const START_MS = 90_000
const POLL_MS = 10

type Command = readonly [program: string, ...args: string[]]

export function programFile(name: string): string {
  return fileURLToPath(new URL(`../../../bin/${name}`, import.meta.url))
}

/** Resolves with the output. */
export async function run(...[program, ...args]: Command): Promise<string> {
  return (await promisify(execFile)(program, args, { maxBuffer: Number.POSITIVE_INFINITY })).stdout
}

export async function retried<T>(attempt: () => Promise<T>): Promise<T> {
  for (const deadline = performance.now() + START_MS; ; await sleep(POLL_MS)) {
    try {
      return await attempt()
    } catch (error) {
      if (performance.now() > deadline) throw error
    }
  }
}

interface Kind<Client> {
  readonly name: string
  command(index: number, directory: string): Command
  connect(index: number): Promise<Client>
}

export class Cluster<Client extends { close(): unknown }> implements System {
  /** One client of each server, while they run. */
  clients: Client[] = []
  directory: string
  readonly #kind: Kind<Client>
  readonly #opened: Client[] = []
  #processes: ChildProcess[] = []

  constructor(kind: Kind<Client>, directory: string) {
    this.#kind = kind
    this.directory = directory
  }

  get name(): string {
    return this.#kind.name
  }

  get pids(): number[] {
    return this.#processes.map(({ pid }) => pid!)
  }

  command(index: number): Command {
    return this.#kind.command(index, this.directory)
  }

  client(number: number): Client {
    return this.clients[number % INDEXES.length]!
  }

  async start(): Promise<this> {
    this.#processes = INDEXES.map(index => {
      const [program, ...args] = this.command(index)
      return spawn(program, args, { stdio: 'ignore' })
    })
    this.clients = await Promise.all(INDEXES.map(index => this.open(index)))
    return this
  }

  /** Connects another client, to the servers in turn. */
  async open(number: number): Promise<Client> {
    const client = await this.#kind.connect(number % INDEXES.length)
    this.#opened.push(client)
    return client
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await Promise.all(this.#opened.splice(0).map(client => client.close()))
    await Promise.all(this.#processes.splice(0).map(child => end(child, signal)))
  }
}

export type Ours = Cluster<ClusterClient>
export type Etcd = Cluster<EtcdClient>

export class Site {
  readonly folder: string
  readonly secrets: TestSecrets
  /** The first server of the last cluster of ours. */
  server = ''
  /** The options with which `etcdctl` reaches the last cluster of etcd. */
  etcdctlOptions: readonly string[] = []
  readonly #clusters: { stop(signal: 'SIGKILL'): Promise<void> }[] = []
  #lastPort = 21_000 + Math.floor(Math.random() * 4000)

  constructor(directory: string) {
    this.folder = mkdtempSync(join(directory, 'corosync-calls-'))
    this.secrets = makeSecrets(join(this.folder, 'secrets'), ['localhost'])
  }

  newDirectory(): string {
    return mkdtempSync(join(this.folder, 'data-'))
  }

  #start<Client extends { close(): unknown }>(kind: Kind<Client>): Promise<Cluster<Client>> {
    const cluster = new Cluster(kind, this.newDirectory())
    this.#clusters.push(cluster)
    return cluster.start()
  }

  /** Returns a port, and reserves the 99 after it. */
  #ports(): number {
    this.#lastPort += 100
    return this.#lastPort
  }

  /** A short maximum lease only shortens the wait for the first lock of a new cluster. */
  ours(maxLeaseSeconds = 30): Promise<Ours> {
    const port = this.#ports()
    const address = (index: number): string => `127.0.0.1:${port + index + 1}`
    this.server = address(0)
    return this.#start({
      name: 'corosync-ts',
      command: (index, directory) => [
        process.execPath,
        NODE,
        ...nodeArguments(index + 1, port, directory, this.folder, maxLeaseSeconds),
      ],
      connect: index =>
        connect({
          credentialFile: this.secrets.app.file,
          servers: [address(index)],
          learnServers: false,
          timeoutMs: START_MS,
        }),
    })
  }

  etcd(): Promise<Etcd> {
    const port = this.#ports()
    const tls = tlsFiles(this.folder)
    const url = (offset: number): string => `https://127.0.0.1:${port + offset + 1}`
    const peers = INDEXES.map(index => url(10 + index))
    this.etcdctlOptions = ['--cacert', tls.ca, '--endpoints', url(0)]
    const open = (index: number): EtcdClient =>
      new (peerClient('etcd3').Etcd3)({
        hosts: url(index),
        credentials: { rootCertificate: readFileSync(tls.ca) },
        grpcOptions: { 'grpc.ssl_target_name_override': 'localhost', 'grpc.use_local_subchannel_pool': 1 },
      })
    return this.#start({
      name: 'etcd',
      command: (index, directory) => [
        'etcd',
        ...etcdArguments(index + 1, directory, url(index), peers),
        ...etcdTlsArguments(tls),
      ],
      // A client that has failed backs off, so each attempt has a new one.
      connect: index =>
        retried(async () => {
          const client = open(index)
          await client
            .get('k')
            .string()
            .catch(error => {
              client.close()
              throw error
            })
          return client
        }),
    })
  }

  /** JetStream syncs each write, as our queues do. */
  nats(): Promise<Cluster<NatsClient>> {
    const port = this.#ports()
    const tls = tlsFiles(this.folder)
    const address = (offset: number): string => `127.0.0.1:${port + offset + 1}`
    return this.#start({
      name: 'NATS',
      command(index, directory) {
        const file = join(directory, `${index}.conf`)
        const lines = [
          `listen: ${address(index)}`,
          `server_name: n${index}`,
          'authorization { timeout: 60 }',
          `tls { cert_file: "${tls.cert}", key_file: "${tls.key}", timeout: 60 }`,
          `jetstream { store_dir: "${directory}/${index}", sync_interval: always }`,
          `cluster { name: c, listen: ${address(10 + index)}, routes: [${INDEXES.map(i => `nats://${address(10 + i)}`)}] }`,
        ]
        writeFileSync(file, lines.join('\n'))
        return ['nats-server', '-c', file]
      },
      connect: index =>
        retried(() =>
          peerClient('@nats-io/transport-node').connect({
            servers: address(index),
            tls: { caFile: tls.ca, servername: 'localhost' },
            ignoreClusterUpdates: true,
          }),
        ),
    })
  }

  /** Runs `corosync-services`. */
  shell(verb: readonly string[], ...args: string[]): Promise<string> {
    const options = ['--server', this.server, '--credential-file', this.secrets.admin.file]
    return run(process.execPath, programFile('corosync-services'), ...verb, ...options, ...args)
  }

  /** Kills all servers. */
  async clear(): Promise<void> {
    await Promise.all(this.#clusters.map(cluster => cluster.stop('SIGKILL')))
  }

  async close(): Promise<void> {
    await this.clear()
    rmSync(this.folder, { recursive: true, force: true })
  }
}
