// One worker thread of `npm run campaign starts`: an embedded node with a durable replica, a writer and random pauses.
// It runs the calls that starts-campaign.ts posts, and judges nothing. Its hooks in the consensus core only pause the
// thread: they change no message and no decision.

import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parentPort, workerData } from 'node:worker_threads'
import type { Cluster, Replica } from '../../../src/index.js'
import type { ConsensusCore } from '../../../src/replication/consensus/core.js'
import { Prng } from '../../../src/sim/prng.js'
import { STEADY_RING } from '../library/loopback.js'
import { pause, WAIT_MS } from '../processes/eventually.js'
import { moduleIn } from '../releases/release.js'
import { appended, EMPTY_LEDGER, NODE_IDS, WRITES_MAX } from './starts-ledger.js'

export interface ThreadSetup {
  readonly build: string
  readonly folder: string
  readonly port: number
  readonly nodeId: number
}

export interface StartPlan {
  readonly delayMs: number
  /** The probability of a pause at each message and election timeout. */
  readonly pauseChance: number
  readonly seed: number
}

export type Calls = typeof calls

/** For each replica and round. */
const PAUSES_MAX = 3
/** Longer than the first election timeout of 100 ms. */
const PAUSE_MAX_MS = 150
const THINK_MAX_MS = 80
const POLL_MS = 10

const { build, folder, port, nodeId } = workerData as ThreadSetup

// The hooks need the separate modules, because the bundle does not export the core.
const load = (module: string) => import(pathToFileURL(moduleIn(build, module)).href)
const { replicate, startNode }: typeof import('../../../src/index.js') = await load('index')
const core: ConsensusCore = (await load('replication/consensus/core')).ConsensusCore.prototype

let cluster: Cluster
let replica: Replica<void> | undefined
let ledger = EMPTY_LEDGER
let record = newRecord()
let writer = Promise.resolve()
/** Defined while this thread writes and pauses. */
let running: { readonly random: Prng; readonly pauseChance: number } | undefined

function newRecord() {
  return { acknowledged: [] as string[], errors: [] as string[], pauses: [] as string[] }
}

function pauseThread(moment: string): void {
  if (running === undefined || record.pauses.length === PAUSES_MAX) return
  const ms = 1 + running.random.int(PAUSE_MAX_MS)
  record.pauses.push(`${ms} ms ${moment}`)
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
}

function maybePause(each: ConsensusCore, step: string): void {
  if (each.options.service !== undefined || !running?.random.chance(running.pauseChance)) return
  if (running.random.chance(0.5)) pauseThread(`before ${step}`)
  else setImmediate(pauseThread, `after ${step}`)
}

const { take, deliver, repliesTimedOut } = core
core.take = function () {
  const bytes = take.call(this)
  if (bytes !== undefined) maybePause(this, 'sending')
  return bytes
}
core.deliver = function (from, bytes) {
  maybePause(this, 'receiving')
  deliver.call(this, from, bytes)
}
core.repliesTimedOut = function () {
  maybePause(this, 'a timeout')
  repliesTimedOut.call(this)
}

const machine = {
  apply(command: Uint8Array): void {
    ledger = appended(ledger, Buffer.from(command).toString())
  },
  snapshot: () => JSON.stringify(ledger),
  restore(snapshot: Uint8Array): void {
    ledger = JSON.parse(Buffer.from(snapshot).toString())
  },
}

/** A write may fail, for example if a change of members loses its result. */
async function write(value: string): Promise<void> {
  await replica!.submit(value).then(
    () => record.acknowledged.push(value),
    error => record.errors.push(`${value}: ${error}`),
  )
}

async function keepWriting(round: number): Promise<void> {
  for (let i = 1; i < WRITES_MAX && running !== undefined; i++) {
    await pause(running.random.int(THINK_MAX_MS))
    await write(`${round}.${nodeId}.${i}`)
  }
}

const calls = {
  async startNode() {
    const nodes = NODE_IDS.map(id => ({ nodeId: id, address: `127.0.0.${id}` }))
    const stateDir = join(folder, 'node')
    mkdirSync(stateDir, { recursive: true })
    cluster = await startNode({ config: { nodeId, nodes, port, ...STEADY_RING }, stateDir })
  },
  closeNode: () => cluster.close(),
  /** Resolves when the first write has completed. */
  async start(name: string, round: number, { delayMs, pauseChance, seed }: StartPlan) {
    replica = undefined
    ledger = EMPTY_LEDGER
    record = newRecord()
    await pause(delayMs)
    running = { random: new Prng(seed, 'thread'), pauseChance }
    const options = {
      quorum: 'majority',
      directory: join(folder, name),
      fsync: true,
      quorumTimeoutMs: WAIT_MS,
    } as const
    replica = await replicate(cluster, name, machine, options)
    await write(`${round}.${nodeId}.0`)
    writer = keepWriting(round)
  },
  /** Stops the writes and pauses, and waits until the replica is ready. */
  async settle() {
    running = undefined
    await writer
    const own = replica!
    await own.active()
    while (own.state !== 'active' || own.blockingReason !== undefined || own.established.length < NODE_IDS.length) {
      await pause(POLL_MS)
    }
  },
  sync: () => replica!.sync(),
  async report() {
    const established = replica?.established.map(member => member.nodeId)
    return {
      nodeId,
      state: replica?.state,
      blockingReason: replica?.blockingReason?.text,
      established,
      ledger,
      ...record,
    }
  },
  close: () => replica!.close(),
}

parentPort!.on('message', ({ call, args, reply }) => {
  Reflect.apply(calls[call as keyof Calls], undefined, args).then(
    (result: unknown) => reply.postMessage({ result }),
    (error: unknown) => reply.postMessage({ error: `node ${nodeId}: ${call} failed: ${error}` }),
  )
})
