// A test cluster of three nodes with one application on each, which reaches the state in one of the possible ways.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ClusterClient } from '../../../src/client/client.js'
import { ClientConnection } from '../../../src/client/client-connection.js'
import { SYSTEM_ENVIRONMENT } from '../../../src/client/connector.js'
import { clientSettingsOf } from '../../../src/client/settings.js'
import type { CallTable } from '../../../src/connection/call-protocol/session.js'
import { CoordinationServer } from '../../../src/coordination/server/server.js'
import { thinServicesOf } from '../../../src/coordination/service/server-choice.js'
import type { Cluster } from '../../../src/index.js'
import { ClientListener } from '../../../src/node/access/listener.js'
import { SERVER_CALLS } from '../../../src/node/operations/server-calls.js'
import { keepReplica, serviceReplica } from '../../../src/node/operations/services.js'
import { createTestCluster, type TestCluster } from '../../../src/testing.js'
import { makeSecrets } from '../access/secrets.js'
import { fakeCluster } from '../library/fake-cluster.js'
import { FakeCpg } from '../library/fake-cpg.js'
import { peerCredentials } from './peer-credentials.js'

/** `replicating` is a client that keeps a copy of the state, like a component of an embedded node. */
export const STORE_KINDS = ['local', 'remote', 'replicating', 'tls'] as const
type StoreKind = (typeof STORE_KINDS)[number]

/** The lease of sessions. It outlasts a membership change. */
const LEASE_MS = 12_000

function callsWithout(names: RegExp): CallTable {
  return Object.fromEntries(Object.entries(SERVER_CALLS).filter(([name]) => !names.test(name)))
}

const CALLS: Partial<Record<StoreKind, CallTable>> = {
  remote: callsWithout(/^service\.submit$/),
}

export class StoreCluster {
  readonly kind: StoreKind
  readonly log: string[] = []
  /** The nodes, their network and their clock. */
  cluster!: TestCluster
  readonly #clients: Cluster[] = []
  readonly #servers: CoordinationServer[] = []
  #folder = ''

  constructor(kind: StoreKind) {
    this.kind = kind
  }

  async start(table = CALLS[this.kind] ?? SERVER_CALLS): Promise<void> {
    this.#folder = mkdtempSync(join(tmpdir(), 'corosync-stores-'))
    this.cluster = await createTestCluster({ log: ({ message }) => this.log.push(message) })
    if (this.kind === 'tls') await this.#listen()
    else if (this.kind !== 'local') for (const node of this.cluster.nodes) await this.#serve(node, table)
  }

  /** The handle of the application on that node. */
  on(nodeId: number): Cluster {
    return this.#clients[nodeId - 1] ?? this.cluster.node(nodeId)
  }

  async #serve(node: Cluster, table: CallTable): Promise<void> {
    const path = join(this.#folder, `${node.nodeId}`)
    const replicaOf = (service: string) => keepReplica(node, service)
    const server = new CoordinationServer({
      path,
      mode: 0o600,
      replicaOf,
      calls: { cluster: node, table },
      log: assert.fail,
      ...peerCredentials(),
    })
    this.#servers.push(server)
    await server.listen()
    const client = fakeCluster(new FakeCpg(), node.nodeId).cluster
    const { timers, logger, isStrict } = node.context
    Object.assign(client.context, { serverSocket: path, timers, logger, isStrict })
    // Channels use the groups of the daemon.
    Object.defineProperty(client, 'cpg', { value: node.cpg })
    if (this.kind === 'replicating') thinServicesOf(client).clear()
    this.#clients.push(client)
    // The clock does not wait for a handshake.
    for (const service of ['maps', 'locks', 'queues', 'events']) await (await serviceReplica(client, service))!.sync()
  }

  /** Each client knows one server. */
  async #listen(): Promise<void> {
    const { listen, app } = makeSecrets(this.#folder)
    // The pause of a new cluster ends before it serves sessions.
    await (await this.cluster.advanceUntil(this.cluster.node(1).lock('first'))).release()
    for (const node of this.cluster.nodes) {
      const { timers, logger: log, isStrict: strict } = node.context
      const servers = (await ClientListener.start(node, listen)).reading.address
      const settings = await clientSettingsOf({
        servers,
        credentialFile: app.file,
        leaseMs: LEASE_MS,
        label: `app-${node.nodeId}`,
        log,
        strict,
      })
      const connection = new ClientConnection(settings, { ...SYSTEM_ENVIRONMENT, timers })
      await connection.open()
      this.#clients.push(new ClusterClient(connection) as unknown as Cluster)
    }
    await this.#openSessions()
  }

  /** The clock does not wait for the round trips that open a session. */
  async #openSessions(): Promise<void> {
    const open = (client: Cluster) => [
      client.lock('first', { shared: true }, () => {}),
      client.map('first').clear(),
      client.queue('first').clear(),
    ]
    await this.cluster.advanceUntil(Promise.all(this.#clients.flatMap(open)))
  }

  /** Isolates a node, and waits until its application has lost what it held. */
  async partition(nodeId: number): Promise<void> {
    await this.cluster.partition([nodeId])
    if (this.kind === 'tls') await this.cluster.advance(LEASE_MS / 2)
  }

  /** Ends a partition, and waits until the clients have reconnected. */
  async heal(): Promise<void> {
    await this.cluster.heal()
    if (this.kind === 'tls') await this.#openSessions()
  }

  async close(): Promise<void> {
    await Promise.all(this.#clients.map(client => client.close()))
    await Promise.all(this.#servers.map(server => server.close()))
    await this.cluster.close()
    rmSync(this.#folder, { recursive: true })
  }

  /** Stops a stream when the cluster is idle, and returns its events. */
  async drain<Event>(stream: AsyncIterable<Event> & { stop(): Promise<void> }): Promise<Event[]> {
    await this.cluster.advance(0)
    await stream.stop()
    const events: Event[] = []
    for await (const event of stream) events.push(event)
    return events
  }
}
