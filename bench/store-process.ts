// The client process of a Trio. It writes to a replicated store and takes locks, through one adapter per system and a
// common measurement loop. In: connection options, then sizes and durations. Out: latencies and rates.

import { createRequire } from 'node:module'
import { join } from 'node:path'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import { median, threadCpuMs } from './readings.js'

const KEYS = 100
/** The number of writes in flight while filling a store. */
const FILLING = 64
/** etcd accepts at most 128 operations and 1.5 MiB in a transaction. */
const BULK_ENTRIES = 100
const BULKS_IN_FLIGHT = 4
const BLOCK_SAMPLE_MS = 5
const NODES = [1, 2, 3].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))

type StoreSystem = 'ours' | 'etcd'

export interface StoreOptions {
  readonly system: StoreSystem
  readonly nodeId: number
  readonly port: number
  /** The `stateDir` of our node. */
  readonly directory: string
  /** The `host:port` of each server that this client uses. */
  readonly endpoints: readonly string[]
  /** The directory in which npm has installed the client library of etcd. */
  readonly clients: string
  /** For `ours`: measures the blocks of the event loop from the time at which the node is in the ring. */
  readonly measuresBlocks?: boolean
  /** For `ours`: the entry point of another release. */
  readonly library?: string
  /** For `ours`: false sets `totem.fast_path: no`. */
  readonly usesFastPath?: boolean
}

export interface StoreLoad {
  /** `lock` acquires and releases a lock repeatedly. Only for ours. */
  readonly kind?: 'write' | 'lock'
  readonly bytes: number
  readonly inFlight: number
  readonly seconds: number
}

/** A request to write `entries` entries once. */
export interface StoreFill {
  readonly entries: number
  readonly bytes: number
  readonly firstKey?: number
  /** Stops early after this time. */
  readonly limitSeconds?: number
  /** Uses transactions of many writes. Only for etcd. */
  readonly isBulk?: boolean
}

/** Asks for the longest block of the event loop since the last such request. */
export interface StoreBlocks {
  readonly blocks: true
}

/** Each request returns a reading. For connecting, the reading is the elapsed time. */
export type StoreRequest = StoreOptions | StoreLoad | StoreFill | StoreBlocks

export interface StoreReading {
  readonly medianMs: number
  readonly perSecond: number
  readonly longestMs?: number
  /** For blocks: the most CPU time of the main thread between two samples. */
  readonly longestCpuMs?: number
}

interface StoreClient {
  put(key: number, value: Uint8Array): Promise<unknown>
  putAll?(keys: readonly number[], value: Uint8Array): Promise<unknown>
  /** Acquires and releases a lock that would also be released if its owner failed. */
  lock?(): Promise<unknown>
}

const CONNECT: Readonly<Record<StoreSystem, (options: StoreOptions) => Promise<StoreClient>>> = {
  async ours({ nodeId, port, directory, measuresBlocks, library = 'corosync-ts', usesFastPath = true }) {
    const { startNode }: typeof import('corosync-ts') = await import(library)
    const config = { nodeId, port, nodes: NODES, ...(usesFastPath ? {} : { totem: { fast_path: 'no' } }) }
    const cluster = await startNode({ config, logLevel: 'error', stateDir: directory })
    while (cluster.members.length < NODES.length) await sleep(20)
    if (measuresBlocks) measureBlocks()
    const map = cluster.map('bench', { bytes: true })
    // A read waits until this node has the current state.
    await map.has('k0')
    await cluster.locks()
    return {
      put: (key, value) => map.set(`k${key}`, value),
      lock: async () => (await cluster.lock('bench')).release(),
    }
  },

  async etcd({ endpoints, clients }) {
    const { Etcd3 } = createRequire(join(clients, 'package.json'))('etcd3')
    const client = new Etcd3({ hosts: endpoints.map(endpoint => `http://${endpoint}`) })
    await client.get('k0')
    return {
      put: (key, value) => client.put(`k${key}`).value(Buffer.from(value)),
      putAll: (keys, value) =>
        client.kv.txn({
          success: keys.map(key => ({ request_put: { key: Buffer.from(`k${key}`), value: Buffer.from(value) } })),
        }),
    }
  },
}

async function measure(client: StoreClient, { kind, bytes, inFlight, seconds }: StoreLoad): Promise<StoreReading> {
  const value = new Uint8Array(bytes).fill(0x61)
  const times: number[] = []
  const began = performance.now()
  const end = began + seconds * 1000
  let next = 0
  async function write(): Promise<void> {
    for (let now = performance.now(); now < end; ) {
      if (kind === 'lock') await client.lock!()
      else await client.put(next++ % KEYS, value)
      const done = performance.now()
      times.push(done - now)
      now = done
    }
  }
  await Promise.all(Array.from({ length: inFlight }, write))
  return readingOf(times, performance.now() - began)
}

function readingOf(times: readonly number[], tookMs: number): StoreReading {
  const longestMs = times.reduce((longest, each) => Math.max(longest, each), 0)
  return { medianMs: median(times), perSecond: (times.length / tookMs) * 1000, longestMs }
}

function rateOf(perSecond: number): StoreReading {
  return { medianMs: 0, perSecond }
}

async function fill(client: StoreClient, request: StoreFill): Promise<StoreReading> {
  const { entries, bytes, firstKey = 0, limitSeconds = Infinity, isBulk = false } = request
  const value = new Uint8Array(bytes).fill(0x61)
  const began = performance.now()
  let next = 0
  let longestMs = 0
  const nextKey = (): number => firstKey + next++
  async function write(): Promise<void> {
    for (let now = began; next < entries && now < began + limitSeconds * 1000; now = performance.now()) {
      if (isBulk) await client.putAll!(Array.from({ length: Math.min(BULK_ENTRIES, entries - next) }, nextKey), value)
      else await client.put(nextKey(), value)
      longestMs = Math.max(longestMs, performance.now() - now)
    }
  }
  await Promise.all(Array.from({ length: isBulk ? BULKS_IN_FLIGHT : FILLING }, write))
  return { ...rateOf((next / (performance.now() - began)) * 1000), longestMs }
}

const loopDelay = monitorEventLoopDelay({ resolution: BLOCK_SAMPLE_MS })
let longestCpuMs = 0
let store: StoreClient | undefined

function measureBlocks(): void {
  let last = threadCpuMs()
  loopDelay.enable()
  setInterval(() => {
    const now = threadCpuMs()
    longestCpuMs = Math.max(longestCpuMs, now - last)
    last = now
  }, BLOCK_SAMPLE_MS).unref()
}

function takeLongestBlock(): StoreReading {
  const reading = { ...rateOf(0), longestMs: loopDelay.max / 1e6, longestCpuMs }
  loopDelay.reset()
  longestCpuMs = 0
  return reading
}

async function perform(request: StoreRequest): Promise<StoreReading> {
  const began = performance.now()
  if ('system' in request) store = await CONNECT[request.system](request)
  else if ('entries' in request) return fill(store!, request)
  else if ('blocks' in request) return takeLongestBlock()
  else return measure(store!, request)
  const tookMs = performance.now() - began
  return readingOf([tookMs], tookMs)
}

process.on('message', async (request: StoreRequest) => {
  try {
    process.send?.({ result: await perform(request) })
  } catch (error) {
    process.send?.({ error: String((error as Error).stack ?? error) })
  }
})
