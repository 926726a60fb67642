// One client of one server over TLS, ours or etcd's, behind the same interface.

import { createRequire } from 'node:module'
import { join } from 'node:path'
import { connect } from 'corosync-ts/client'

const VALUE = Buffer.alloc(100, 'a')

export interface ClientSetup {
  readonly system: 'ours' | 'etcd'
  readonly ca: string
  readonly token: string
  /** With `lock`, etcd's client gets a lease. */
  readonly kind?: string
}

export interface LoadClient {
  write(key: string): PromiseLike<unknown>
  /** Linearizable. */
  read(key: string): PromiseLike<unknown>
  lock(): Promise<{ release(): Promise<unknown> }>
  close(): unknown
}

async function ourClient({ ca, token }: ClientSetup, server: string): Promise<LoadClient> {
  const client = await connect({ servers: [server], ca, token })
  const map = client.map('bench', { bytes: true })
  return {
    write: key => map.set(key, VALUE),
    read: key => map.get(key),
    lock: () => client.lock('bench'),
    close: () => client.close(),
  }
}

async function etcdClient({ ca, kind }: ClientSetup, server: string): Promise<LoadClient> {
  const { Etcd3 } = loadEtcdClient()
  const client = new Etcd3({
    hosts: [`https://${server}`],
    credentials: { rootCertificate: Buffer.from(ca) },
    // By default, the clients of one process would share a connection.
    grpcOptions: { 'grpc.use_local_subchannel_pool': 1, 'grpc.ssl_target_name_override': 'localhost' },
  })
  const lease = kind === 'lock' ? await client.lease(600, { autoKeepAlive: false }).grant() : undefined
  return {
    write: key => client.put(key).value(VALUE),
    read: key => client.get(key).buffer(),
    // All locks share one lease, which halves the work compared with the library's own lock.
    async lock() {
      const put = client.put('lock').value('').lease(lease)
      if (!(await client.if('lock', 'Create', '==', 0).then(put).commit()).succeeded)
        throw new Error('the lock is held')
      return { release: () => client.delete().key('lock').exec() }
    },
    close: () => client.close(),
  }
}

/** The library is not a dependency of this project, so it has no types here. */
export function loadEtcdClient(): ReturnType<NodeJS.Require> {
  return createRequire(join(process.env.COROSYNC_BENCH_CLIENTS!, 'package.json'))('etcd3')
}

export function openClient(setup: ClientSetup, server: string): Promise<LoadClient> {
  return (setup.system === 'ours' ? ourClient : etcdClient)(setup, server)
}
