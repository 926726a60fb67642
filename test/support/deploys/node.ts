// One process of the deploy campaign: an embedded node that uses a map, a queue and a lock all the time, and records
// what was acknowledged (journal.ts). In: its setup as an argument, then requests. Out: events, and the replies.

import { openSync, writeSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { FinalState, JournalLine } from './journal.js'

export interface NodeSetup {
  /** The URL of the entry point of the release that this node runs. */
  readonly library: string
  readonly nodeId: number
  readonly port: number
  readonly stateDir: string | undefined
  readonly journal: string
  /** Unique for each process. */
  readonly name: string
}

export type NodeRequest =
  | { readonly kind: 'fill'; readonly entries: number; readonly bytes: number }
  | { readonly kind: 'read'; readonly bytes: number }
  /** `quiet` stops the load. `durable` waits until all services are on disk. */
  | { readonly kind: 'quiet' | 'durable' | 'close' }

/** `started`: `startNode` has resolved. `working`: every kind of write was acknowledged. Others reply to a request. */
export interface NodeEvent {
  readonly kind: 'started' | 'working' | NodeRequest['kind']
  readonly state?: FinalState
}

const MAP_WRITERS = 4
const FILL_WRITERS = 64
const WRITE_PAUSE_MS = 20
/** Longer than the writers' pause, so that jobs pile up. */
const WORKER_PAUSE_MS = 100
const WAIT_MS = 1000

const setup = JSON.parse(process.argv[2]!) as NodeSetup
const { nodeId, port, stateDir, name } = setup
const { startNode } = (await import(setup.library)) as typeof import('../../../src/index.js')
const journal = openSync(setup.journal, 'a')
const note = (...line: JournalLine) => writeSync(journal, `${JSON.stringify(line)}\n`)
const emit = (event: NodeEvent) => process.send!(event)
const now = () => Number(process.hrtime.bigint() / 1000n)
process.on('disconnect', () => process.exit(1))

const cluster = await startNode({
  config: { nodeId, port, nodes: [1, 2, 3].map(id => ({ nodeId: id, address: `127.0.0.${id}` })) },
  ...(stateDir === undefined ? {} : { stateDir }),
  log: ({ level, message }) => console.log(`${new Date().toISOString()} ${name} ${level}: ${message}`),
})
const writes = cluster.map<string>('writes')
const ballast = cluster.map('ballast', { bytes: true })
const jobs = cluster.queue<string>('jobs')
const ballastValue = (key: number, bytes: number) => Buffer.alloc(bytes, `${key},`)

let isLoading = true
let count = 0
const acknowledged = new Set<() => Promise<void>>()

async function setKey(): Promise<void> {
  const key = `${name}.${++count}`
  await writes.set(key, key)
  note('set', key)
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

const STEPS = [setKey, putJob, doJob, takeLock]

/** A call that fails has promised nothing. */
async function repeat(step: () => Promise<void>): Promise<void> {
  while (isLoading) {
    try {
      await step()
      if (!acknowledged.has(step) && acknowledged.add(step).size === STEPS.length) emit({ kind: 'working' })
    } catch (error) {
      console.log(`${new Date().toISOString()} ${name} ${step.name}: ${(error as Error).message}`)
    }
    await sleep(step === doJob ? WORKER_PAUSE_MS : WRITE_PAUSE_MS)
  }
}

const load = [...STEPS, ...Array.from({ length: MAP_WRITERS - 1 }, () => setKey)].map(repeat)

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
    case 'durable':
      while (!(await cluster.serviceStatus()).every(({ storage }) => storage === 'disk')) await sleep(WORKER_PAUSE_MS)
      break
    case 'close':
      await cluster.close()
      process.exit(0)
  }
  emit({ kind: request.kind })
}

process.on('message', perform)
emit({ kind: 'started' })
