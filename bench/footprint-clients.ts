// The load of footprint.ts: one process of short-lived TLS clients, whose locks and queues have new names. Its last
// clients hold a lock and a job when it exits without `close`. In: settings as JSON. Out: an exit status.

import { setTimeout as pause } from 'node:timers/promises'
import { type ClusterClient, connect } from 'corosync-ts/client'

export interface ChurnShare {
  readonly servers: readonly string[]
  readonly ca: string
  readonly token: string
  /** Begins every name. */
  readonly prefix: string
  /** At the same time. */
  readonly clients: number
  /** Each of those connects this often. */
  readonly connections: number
  /** On each connection, at the same time. */
  readonly rounds: number
  /** Before each connection. */
  readonly pauseMs: number
}

const { servers, ca, token, prefix, clients, connections, rounds, pauseMs }: ChurnShare = JSON.parse(process.argv[2]!)
const LEASE_MS = 10_000
/** footprint.ts empties this queue before each reading. */
const ABANDONED = 'abandoned'

/** Five operations. In one round of each connection, the put goes through the lock, which places a mark. */
async function round(client: ClusterClient, name: string, isMarked: boolean): Promise<void> {
  const lock = await client.lock(name)
  await (isMarked ? lock.queue(name) : client.queue(name)).put(name)
  await lock.release()
  await (await client.queue(name).take()).done()
}

async function churn(lane: number): Promise<void> {
  for (let connection = 1; connection <= connections; connection++) {
    await pause(pauseMs)
    const label = `${prefix}-${lane}-${connection}`
    const client = await connect({ servers, ca, token, label, leaseMs: LEASE_MS, timeoutMs: 120_000 })
    await Promise.all(Array.from({ length: rounds }, (_, index) => round(client, `${label}-${index}`, index === 0)))
    if (connection < connections) await client.close()
    else {
      const queue = client.queue(ABANDONED)
      await queue.put(label)
      await Promise.all([client.lock(label), queue.take()])
    }
  }
}

await Promise.all(Array.from({ length: clients }, (_, lane) => churn(lane)))
process.exit(0)
