// The client process of network-clients.ts. In: loads, each with its own connections. Out: their readings.

import { createRequire } from 'node:module'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'corosync-ts/client'
import { median } from './readings.js'

const KEYS = 100
const VALUE = Buffer.alloc(100, 'a')

export interface ClientLoad {
  readonly system: 'ours' | 'etcd'
  /** The clients are spread evenly over these. */
  readonly servers: readonly string[]
  readonly ca: string
  readonly token: string
  /** `hold` connects over `seconds`, and leaves each client idle with a lock. */
  readonly kind: 'write' | 'lock' | 'hold'
  readonly clients: number
  /** The operations in flight, in all. Defaults to one for each client. */
  readonly inFlight?: number
  readonly seconds: number
}

export interface ClientReading {
  readonly medianMs: number
  readonly perSecond: number
}

interface LoadClient {
  write(key: string): PromiseLike<unknown>
  lock(): Promise<unknown>
  close(): unknown
}

async function ourClient({ ca, token }: ClientLoad, server: string): Promise<LoadClient> {
  const client = await connect({ servers: [server], ca, token })
  const map = client.map('bench', { bytes: true })
  return {
    write: key => map.set(key, VALUE),
    lock: async () => (await client.lock('bench')).release(),
    close: () => client.close(),
  }
}

async function etcdClient({ ca, kind }: ClientLoad, server: string): Promise<LoadClient> {
  const { Etcd3 } = createRequire(join(process.env.COROSYNC_BENCH_CLIENTS!, 'package.json'))('etcd3')
  const client = new Etcd3({
    hosts: [`https://${server}`],
    credentials: { rootCertificate: Buffer.from(ca) },
    // By default, the clients of one process would share a connection.
    grpcOptions: { 'grpc.use_local_subchannel_pool': 1, 'grpc.ssl_target_name_override': 'localhost' },
  })
  const lease = kind === 'lock' ? await client.lease(600, { autoKeepAlive: false }).grant() : undefined
  return {
    write: key => client.put(key).value(VALUE),
    // All locks share one lease, which halves the work compared with the library's own lock.
    async lock() {
      const put = client.put('lock').value('').lease(lease)
      if (!(await client.if('lock', 'Create', '==', 0).then(put).commit()).succeeded)
        throw new Error('the lock is held')
      await client.delete().key('lock').exec()
    },
    close: () => client.close(),
  }
}

async function hold({ servers, ca, token, clients, seconds }: ClientLoad): Promise<void> {
  const start = performance.now()
  const holdOne = async (index: number): Promise<void> => {
    const client = await connect({ servers: [servers[index % servers.length]!], ca, token })
    const { signal } = await client.lock(`idle-${index}`)
    signal.addEventListener('abort', () => signal.throwIfAborted())
  }
  const holding: Promise<void>[] = []
  for (let index = 0; index < clients; index++) {
    await holding[index - 16]
    await sleep(Math.max(0, start + (index / clients) * seconds * 1000 - performance.now()))
    holding.push(holdOne(index))
  }
  await Promise.all(holding)
}

async function measure(load: ClientLoad): Promise<ClientReading> {
  const { system, servers, kind, seconds } = load
  const open = system === 'ours' ? ourClient : etcdClient
  const clients = await Promise.all(
    Array.from({ length: load.clients }, (_, i) => open(load, servers[i % servers.length]!)),
  )
  const times: number[] = []
  const act = (client: LoadClient): PromiseLike<unknown> =>
    kind === 'lock' ? client.lock() : client.write(`k${times.length % KEYS}`)
  await Promise.all(clients.map(act))
  const start = performance.now()
  const run = async (client: LoadClient): Promise<void> => {
    for (let now = start; now < start + seconds * 1000; now = performance.now()) {
      await act(client)
      times.push(performance.now() - now)
    }
  }
  await Promise.all(
    Array.from({ length: load.inFlight ?? clients.length }, (_, i) => run(clients[i % clients.length]!)),
  )
  const perSecond = (times.length / (performance.now() - start)) * 1000
  await Promise.all(clients.map(client => client.close()))
  return { medianMs: median(times), perSecond }
}

process.on('disconnect', () => process.exit())
process.on('message', async (load: ClientLoad) => {
  process.send!((await (load.kind === 'hold' ? hold(load) : measure(load))) ?? {})
})
