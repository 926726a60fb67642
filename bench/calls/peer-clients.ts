// The Node.js clients of etcd and NATS. They are no dependencies of this project, so these types name what is used.

import { createRequire } from 'node:module'
import { join } from 'node:path'
import { clients } from '../store.js'

interface EtcdWatcher {
  on(event: 'put' | 'delete', listener: () => void): void
  cancel(): Promise<void>
}

export interface EtcdClient {
  readonly kv: { txn(request: { success: readonly object[] }): Promise<unknown> }
  readonly leaseClient: { leaseGrant(request: { TTL: number }): Promise<{ ID: string }> }
  put(key: string): { value(value: string): { exec(): Promise<unknown> } }
  get(key: string): { string(): Promise<string | null> }
  getAll(): { prefix(prefix: string): { count(): Promise<number> } }
  delete(): { prefix(prefix: string): PromiseLike<unknown> }
  watch(): { prefix(prefix: string): { create(): Promise<EtcdWatcher> } }
  lock(name: string): { do(work: () => void): Promise<unknown> }
  close(): void
}

export interface NatsClient {
  publish(subject: string, text: string): void
  subscribe(subject: string, options: { callback(error: unknown, message: { json(): unknown }): void }): void
  flush(): Promise<void>
  close(): Promise<void>
}

interface NatsJobs extends AsyncIterable<{ json(): unknown; ackAck(): Promise<unknown> }> {
  close(): Promise<unknown>
}

interface JetStream {
  publish(subject: string, text: string): Promise<unknown>
  readonly consumers: {
    get(stream: string, name: string): Promise<{ consume(options: { max_messages: number }): Promise<NatsJobs> }>
  }
}

interface JetStreamManager {
  readonly streams: { add(config: object): Promise<unknown> }
  readonly consumers: { add(stream: string, config: object): Promise<unknown> }
}

interface Packages {
  etcd3: { Etcd3: new (options: object) => EtcdClient }
  '@nats-io/transport-node': { connect(options: object): Promise<NatsClient> }
  '@nats-io/jetstream': {
    jetstream(client: NatsClient, options: object): JetStream
    jetstreamManager(client: NatsClient, options: object): Promise<JetStreamManager>
  }
}

export function peerClient<Name extends keyof Packages>(name: Name): Packages[Name] {
  return createRequire(join(clients, 'package.json'))(name)
}
