// One process of the deploy campaign or the upgrade tests: an embedded node or a client that uses a map, a counter, a
// queue and a lock all the time, and records what was acknowledged (journal.ts). In: its setup as an argument, then
// requests. Out: events, and the replies.

import { openSync, writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Lock, StartOptions } from '../../../src/index.js'
import type { FinalState, JournalLine } from './journal.js'

export interface NodeSetup {
  /** The URL of the entry point of the release that this node runs. */
  readonly library: string
  /** Undefined for a client of the host's daemon. */
  readonly embedded: Pick<StartOptions, 'config' | 'stateDir' | 'memoryOnly' | 'listen'> | undefined
  readonly hasCounter: boolean
  /** The pause of each writer between two calls. */
  readonly pauseMs: number
  readonly journal: string
  /** Unique for each process. */
  readonly name: string
}

export type NodeRequest =
  | { readonly kind: 'fill'; readonly entries: number; readonly bytes: number }
  | { readonly kind: 'read'; readonly bytes: number }
  /** Takes this lock and keeps it, unless it has already been taken. */
  | { readonly kind: 'hold'; readonly name: string }
  /** `quiet` stops the load, and `working` continues it. `durable` waits until all services are on disk. */
  | { readonly kind: 'quiet' | 'working' | 'ready' | 'durable' | 'finalize' | 'levels' | 'locks' | 'close' }

/**
 * `started`: `startNode` or `connect` has resolved. `working`: every kind of write was acknowledged since the start, or
 * since that request. Others reply to a request.
 */
export interface NodeEvent {
  readonly kind: 'started' | NodeRequest['kind']
  readonly state?: FinalState
  /** The feature level of each service. */
  readonly levels?: readonly number[]
  /** The fencing token of each lock that is held. */
  readonly fences?: Readonly<Record<string, number | undefined>>
  /** The fencing token of the lock of `hold`. Undefined if that lock has been lost. */
  readonly heldFence?: number | undefined
}

const MAP_WRITERS = 4
const FILL_WRITERS = 64
/** Workers pause this many times longer than writers, so that jobs pile up. */
const WORKER_SLOWNESS = 5
const WAIT_MS = 1000
const READY_MS = 90_000

const setup = JSON.parse(process.argv[2]!) as NodeSetup
const { embedded, hasCounter, pauseMs, name } = setup
const { connect, startNode } = (await import(setup.library)) as typeof import('../../../src/index.js')
const journal = openSync(setup.journal, 'a')
const note = (...line: JournalLine) => writeSync(journal, `${JSON.stringify(line)}\n`)
const emit = (event: NodeEvent) => process.send!(event)
const now = () => Number(process.hrtime.bigint() / 1000n)
process.on('disconnect', () => process.exit(1))

const print = (topic: string, message: string) =>
  console.log(`${new Date().toISOString()} ${name} ${topic}: ${message}`)
const log: NonNullable<StartOptions['log']> = ({ level, message }) => print(level, message)

const cluster = await (embedded === undefined ? connect({ reconnect: true, log }) : startNode({ ...embedded, log }))
const counters = cluster.map<number>('counters')
const writes = cluster.map<string>('writes')
const ballast = cluster.map('ballast', { bytes: true })
const jobs = cluster.queue<string>('jobs')
const ballastValue = (key: number, bytes: number) => Buffer.alloc(bytes, `${key},`)

let isLoading = true
let count = 0
const kept = new Map<string, Lock>()
const acknowledged = new Set<() => Promise<void>>()

async function setKey(): Promise<void> {
  const key = `${name}.${++count}`
  await writes.set(key, key)
  note('set', key)
}

async function increment(): Promise<void> {
  note('counting', name)
  note('counted', await counters.increment('counter'))
}

async function putJob(): Promise<void> {
  note('put', await jobs.put(name))
}

async function doJob(): Promise<void> {
  const job = await jobs.take({ waitMs: WAIT_MS })
  note('took', job.id)
  await job.done()
  note('done', job.id)
}

async function takeLock(): Promise<void> {
  const requestedAt = now()
  const lock = await cluster.lock('lock', { waitMs: WAIT_MS })
  note('lock', lock.fence, requestedAt, now())
  await lock.release()
}

const STEPS = [setKey, putJob, doJob, takeLock, ...(hasCounter ? [increment] : [])]

/** A call that fails has promised nothing. */
async function repeat(step: () => Promise<void>): Promise<void> {
  while (isLoading) {
    try {
      await step()
      if (!acknowledged.has(step) && acknowledged.add(step).size === STEPS.length) emit({ kind: 'working' })
    } catch (error) {
      print(step.name, (error as Error).message)
    }
    await sleep(step === doJob ? WORKER_SLOWNESS * pauseMs : pauseMs)
  }
}

const LOOPS = [...STEPS, ...Array.from({ length: MAP_WRITERS - 1 }, () => setKey)]
let load = LOOPS.map(repeat)

async function fill(entries: number, bytes: number): Promise<void> {
  let next = 0
  const write = async () => {
    for (let key = next++; key < entries; key = next++) await ballast.set(`${key}`, ballastValue(key, bytes))
  }
  await Promise.all(Array.from({ length: FILL_WRITERS }, write))
}

async function read(bytes: number): Promise<FinalState> {
  const info = await jobs.info()
  return {
    keys: [...(await writes.entries())].flatMap(([key, value]) => (key === value ? [key] : [])),
    jobIds: [...info.jobs, ...info.taken].map(({ id }) => id),
    counter: (await counters.get('counter')) ?? 0,
    ballast: [...(await ballast.entries())].filter(([key, value]) => ballastValue(Number(key), bytes).equals(value))
      .length,
  }
}

async function perform(request: NodeRequest): Promise<void> {
  switch (request.kind) {
    case 'fill':
      await fill(request.entries, request.bytes)
      break
    case 'read':
      return void emit({ kind: 'read', state: await read(request.bytes) })
    case 'quiet':
      isLoading = false
      await Promise.all(load)
      break
    case 'working':
      acknowledged.clear()
      if (isLoading) return
      isLoading = true
      load = LOOPS.map(repeat)
      return
    case 'ready':
      await cluster.ready({ waitMs: READY_MS })
      break
    case 'durable':
      while (!(await cluster.serviceStatus()).every(({ storage }) => storage === 'disk')) await sleep(pauseMs)
      break
    case 'finalize':
      await cluster.finalizeUpgrade()
      break
    case 'levels':
      return void emit({ kind: 'levels', levels: (await cluster.upgradeStatus()).map(each => each.featureLevel) })
    case 'locks': {
      const fences = Object.fromEntries((await cluster.locks()).map(lock => [lock.name, lock.holders[0]?.fence]))
      return void emit({ kind: 'locks', fences })
    }
    case 'hold': {
      const lock = kept.get(request.name) ?? (await cluster.lock(request.name, { waitMs: READY_MS }))
      kept.set(request.name, lock)
      return void emit({ kind: 'hold', heldFence: lock.isHeld && !lock.signal.aborted ? lock.fence : undefined })
    }
    case 'close':
      await cluster.close()
      process.exit(0)
  }
  emit({ kind: request.kind })
}

process.on('message', perform)
emit({ kind: 'started' })
