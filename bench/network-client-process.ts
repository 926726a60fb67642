// The client process of network-clients.ts. In: loads, each with its own connections. Out: their readings.

import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'corosync-ts/client'
import { median } from './readings.js'
import { type LoadClient, openClient } from './tls-clients.js'

const KEYS = 100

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
  const { servers, kind, seconds } = load
  const clients = await Promise.all(
    Array.from({ length: load.clients }, (_, i) => openClient(load, servers[i % servers.length]!)),
  )
  const times: number[] = []
  const act = (client: LoadClient): PromiseLike<unknown> =>
    kind === 'lock' ? client.lock().then(lock => lock.release()) : client.write(`k${times.length % KEYS}`)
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
