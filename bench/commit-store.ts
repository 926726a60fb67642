// The client process that bench/contest.ts forks. It writes to a replicated store, watches it and takes locks, through
// one adapter per system and a common measurement loop. In: connection options, then sizes and durations. Out: latency
// and rate of writes or locks, the delay from a write to a watcher, and messages per second at a subscriber.

import { createRequire } from 'node:module'
import { join } from 'node:path'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import { type GroupEvent, replicate, startNode } from 'corosync-ts'
import { publish, type Subscriber, subscribe } from './publishing.js'
import { clockMs, median, threadCpuMs } from './readings.js'

const KEYS = 100
/** The number of writes in flight while filling a store. */
const FILLING = 64
/** etcd accepts at most 128 operations and 1.5 MiB in a transaction. */
const BULK_ENTRIES = 100
const BULKS_IN_FLIGHT = 4
/** The pause between watched writes, so that each produces its own event. */
const WATCHED_PAUSE_MS = 3
/** Values older than this predate the watcher, and are ignored. */
const AGE_MAX_MS = 500
const BLOCK_SAMPLE_MS = 5
const NODES = [1, 2, 3].map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))

/** `ours`: a state machine on `replicate`. `shared`: the maps and locks of a cluster. */
export type StoreSystem = 'ours' | 'shared' | 'etcd' | 'zookeeper' | 'nats'

export interface StoreOptions {
  readonly system: StoreSystem
  readonly nodeId: number
  readonly port: number
  /** Options of `replicate`. For `shared`, the directory is the `stateDir`. */
  readonly replica: { readonly quorum?: 'majority'; readonly directory?: string; readonly fsync?: boolean }
  /** The `host:port` of each server that this client uses. */
  readonly endpoints: readonly string[]
  /** The directory in which npm has installed the client libraries of the other systems. */
  readonly clients: string
  /** For `shared`: measures the blocks of the event loop from the time at which the node is in the ring. */
  readonly measuresBlocks?: boolean
}

export interface StoreLoad {
  /**
   * `lock` acquires and releases a lock repeatedly. `stamp` writes the current time to a watched key. `publish` sends
   * messages to all subscribers.
   */
  readonly kind?: 'write' | 'lock' | 'stamp' | 'publish'
  readonly bytes: number
  /** The number of operations in flight. For `publish`, messages that the sender has not yet received itself. */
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

/** Between `begin` and `end`, the client records the age of each value on arrival. */
export interface StoreWatch {
  readonly watch: 'begin' | 'end'
}

/** Between `begin` and `end`, the client counts messages. `end` waits for the last one. */
export interface StoreSubscription {
  readonly subscribe: 'begin' | 'end'
}

/** Each request returns a reading. For connecting, the reading is the elapsed time. */
export type StoreRequest = StoreOptions | StoreLoad | StoreFill | StoreBlocks | StoreWatch | StoreSubscription

export interface StoreReading {
  readonly medianMs: number
  readonly perSecond: number
  readonly longestMs?: number
  /** For blocks: the most CPU time of the main thread between two samples. */
  readonly longestCpuMs?: number
}

interface StoreClient extends Partial<Subscriber> {
  put(key: number, value: Uint8Array): Promise<unknown>
  putAll?(keys: readonly number[], value: Uint8Array): Promise<unknown>
  /** Acquires and releases a lock that would also be released if its owner failed. */
  lock?(): Promise<unknown>
  /** Calls back with each new value of that key. */
  watch?(key: number, changed: (value: Uint8Array) => void): unknown
}

/** The clients have no types here. */
// biome-ignore lint/suspicious/noExplicitAny: the client libraries are optional and loaded at run time.
type Untyped = any

const CONNECT: Readonly<Record<StoreSystem, (options: StoreOptions) => Promise<StoreClient>>> = {
  async ours({ nodeId, port, replica: options }) {
    const cluster = await startNode({ config: { nodeId, port, nodes: NODES }, logLevel: 'error' })
    let store = new Map<number, Uint8Array>()
    const replica = await replicate(
      cluster,
      'bench',
      {
        apply(command) {
          store.set(command[0]!, command.slice(1))
        },
        snapshot: () => JSON.stringify([...store].map(([key, value]) => [key, [...value]])),
        restore(state) {
          const entries: [number, number[]][] = JSON.parse(new TextDecoder().decode(state))
          store = new Map(entries.map(([key, value]) => [key, new Uint8Array(value)]))
        },
      },
      options,
    )
    while (replica.established.length < NODES.length) await sleep(20)
    return {
      put(key, value) {
        const command = new Uint8Array(1 + value.length)
        command[0] = key
        command.set(value, 1)
        return replica.submit(command)
      },
    }
  },

  async shared({ nodeId, port, replica: { directory }, measuresBlocks }) {
    const disk = directory === undefined ? {} : { stateDir: directory }
    const cluster = await startNode({ config: { nodeId, port, nodes: NODES }, logLevel: 'error', ...disk })
    while (cluster.members.length < NODES.length) await sleep(20)
    if (measuresBlocks) measureBlocks()
    const map = cluster.map('bench', { bytes: true })
    // A read waits until this node has the current state.
    await map.has('k0')
    await cluster.locks()
    let group: Awaited<ReturnType<typeof cluster.cpg.join>> | undefined
    return {
      put: (key, value) => map.set(`k${key}`, value),
      lock: async () => (await cluster.lock('bench')).release(),
      async watch(key, changed) {
        for await (const { value } of await map.watch(`k${key}`)) if (value !== undefined) changed(value)
      },
      async subscribe(heard) {
        const onEvent = (event: GroupEvent) => event.type === 'message' && heard(event.data)
        group = await cluster.cpg.join('messages', { onEvent })
      },
      publish: message => group!.send(message),
    }
  },

  async etcd({ endpoints, clients }) {
    const { Etcd3 }: Untyped = load(clients, 'etcd3')
    const client = new Etcd3({ hosts: endpoints.map(endpoint => `http://${endpoint}`) })
    const lease = client.lease(60)
    const leaseId = await lease.grant()
    return {
      put: (key, value) => client.put(`k${key}`).value(Buffer.from(value)),
      putAll: (keys, value) =>
        client.kv.txn({
          success: keys.map(key => ({ request_put: { key: Buffer.from(`k${key}`), value: Buffer.from(value) } })),
        }),
      // All locks share one lease, which halves the work compared with the library's own lock.
      async lock() {
        const put = client.put('lock').value('').lease(leaseId)
        const { succeeded } = await client.if('lock', 'Create', '==', 0).then(put).commit()
        if (!succeeded) throw new Error('the lock is held')
        await client.delete().key('lock').exec()
      },
      async watch(key, changed) {
        const watcher = await client.watch().key(`k${key}`).create()
        watcher.on('put', ({ value }: { value: Uint8Array }) => changed(value))
      },
    }
  },

  async zookeeper({ endpoints, clients }) {
    const zookeeper: Untyped = load(clients, 'node-zookeeper-client')
    const client = zookeeper.createClient(endpoints.join(','))
    await new Promise(resolve => {
      client.once('connected', resolve)
      client.connect()
    })
    const call = (name: string, ...args: unknown[]) =>
      new Promise((resolve, reject) => {
        client[name](...args, (error: unknown, result: unknown) => (error ? reject(error) : resolve(result)))
      })
    // Ignore the error if another client has already created the node.
    const create = (path: string) => call('create', path, Buffer.alloc(0)).catch(() => {})
    for (let key = 0; key < KEYS; key++) await create(`/k${key}`)
    await create('/lock')
    return {
      put: (key, value) => call('setData', `/k${key}`, Buffer.from(value), -1),
      // ZooKeeper's lock recipe: create an ephemeral sequential node, then check that it is the lowest.
      async lock() {
        const mode = zookeeper.CreateMode.EPHEMERAL_SEQUENTIAL
        const path = (await call('create', '/lock/n-', Buffer.alloc(0), mode)) as string
        const [first] = ((await call('getChildren', '/lock')) as string[]).sort()
        if (path !== `/lock/${first}`) throw new Error('the lock is held')
        await call('remove', path, -1)
      },
      // A ZooKeeper watch fires once and carries no value, so each event needs another read.
      async watch(key, changed) {
        const read = async (): Promise<void> => changed((await call('getData', `/k${key}`, read)) as Uint8Array)
        await read()
      },
    }
  },

  async nats({ endpoints, clients }) {
    const { connect, StorageType }: Untyped = load(clients, 'nats')
    const connection = await connect({ servers: endpoints, noRandomize: true })
    const store = await connection.jetstream().views.kv('bench', { replicas: 3, storage: StorageType.Memory })
    return {
      put: (key, value) => store.put(`k${key}`, value),
      // This lock is not released if its owner fails. A lagging replica may reject the create, which is then retried.
      async lock() {
        for (let isHeld = false; !isHeld; ) {
          isHeld = await store.create('lock', new Uint8Array()).then(
            () => true,
            (error: Error) => {
              if (!error.message.includes('wrong last sequence')) throw error
              return false
            },
          )
        }
        await store.delete('lock')
      },
      async watch(key, changed) {
        for await (const { value } of await store.watch({ key: `k${key}` })) changed(value)
      },
      async subscribe(heard) {
        connection.subscribe('messages', {
          callback: (_error: unknown, { data }: { data: Uint8Array }) => heard(data),
        })
        await connection.flush()
      },
      publish: async message => connection.publish('messages', message),
    }
  },
}

function load(clients: string, name: string): unknown {
  return createRequire(join(clients, 'package.json'))(name)
}

async function measure(client: StoreClient, { kind, bytes, inFlight, seconds }: StoreLoad): Promise<StoreReading> {
  const value = new Uint8Array(bytes).fill(0x61)
  const times: number[] = []
  const began = performance.now()
  const end = began + seconds * 1000
  let next = 0
  async function write(): Promise<void> {
    for (let now = performance.now(); now < end; ) {
      if (kind === 'lock') await client.lock?.()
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

async function stamp(client: StoreClient, { seconds }: StoreLoad): Promise<StoreReading> {
  const end = clockMs() + seconds * 1000
  while (clockMs() < end) {
    await client.put(0, Buffer.from(String(clockMs())))
    await sleep(WATCHED_PAUSE_MS)
  }
  return readingOf([], seconds * 1000)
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
/** The ages of the values received while watching. */
let ages: number[] | undefined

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
  else if ('subscribe' in request) return rateOf(await subscribe(store as Subscriber, request.subscribe))
  else if ('seconds' in request) {
    if (request.kind === 'stamp') return stamp(store!, request)
    if (request.kind !== 'publish') return measure(store!, request)
    return rateOf(await publish(store as Subscriber, request))
  } else if (request.watch === 'begin') {
    // The key's initial value is not a timestamp and yields no age.
    if (ages === undefined) store!.watch?.(0, value => ages?.push(clockMs() - Number(Buffer.from(value).toString())))
    ages = []
  } else
    return readingOf(
      ages!.filter(age => age < AGE_MAX_MS),
      1000,
    )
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
