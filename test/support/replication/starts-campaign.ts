// `npm run campaign starts`: starts three real durable replicas in a random order, under writes and pauses of their
// threads. After each round they must be ready, and have equal states with every acknowledged write. The seed
// determines the plans, but not the timing of threads and disks, so a failure may need many rounds to repeat.
// It needs the addresses 127.0.0.2 and 127.0.0.3.

import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect, parseArgs } from 'node:util'
import { MessageChannel, Worker } from 'node:worker_threads'
import { Prng } from '../../../src/sim/prng.js'
import { WAIT_MS } from '../processes/eventually.js'
import { freePort } from '../processes/free-port.js'
import { isReleased, previousBuild, RELEASED_VERSIONS, THIS_BUILD } from '../releases/release.js'
import { checkedLedger, EMPTY_LEDGER, NODE_IDS } from './starts-ledger.js'
import type { Calls, StartPlan, ThreadSetup } from './starts-thread.js'

const USAGE = `usage: npm run campaign starts -- [options]

  --starts N         the number of rounds (2000); each starts three replicas
  --seed S           the seed of the plans (random)
  --jobs J           the number of independent clusters that run at a time (1)
  --release VERSION  run an earlier release instead of this build`

/** Gaps between two starts straddle the first election timeout of 100 ms. */
const GAP_MAX_MS = 150
const PAUSE_CHANCES = [0.02, 0.1, 0.3]
const NODE_RESTART_CHANCE = 0.02
/** A new state covers the first election, and keeps the log that each start replays short. */
const NEW_STATE_CHANCE = 0.05
/** Each cluster has about a dozen threads. */
const JOBS_MAX = 16
const PROGRESS_ROUNDS = 50

function refuse(message: string): never {
  console.error(`starts: ${message}\n${USAGE}`)
  process.exit(2)
}

function parse() {
  const text = { type: 'string' } as const
  try {
    return parseArgs({ options: { starts: text, seed: text, jobs: text, release: text, help: { type: 'boolean' } } })
  } catch (error) {
    refuse((error as Error).message)
  }
}

function whole(option: string, text: string, min: number, max = 2 ** 32 - 1): number {
  if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text)
  refuse(`--${option} needs a whole number from ${min} to ${max}, not '${text}'`)
}

function buildOf(version: string): string {
  if (isReleased(version)) return previousBuild(version)
  refuse(`no release '${version}'; the releases are ${RELEASED_VERSIONS.join(', ')}`)
}

const { values } = parse()
if (values.help) {
  console.log(USAGE)
  process.exit(0)
}
const rounds = whole('starts', values.starts ?? '2000', 1)
const seed = whole('seed', values.seed ?? `${randomInt(1e9)}`, 0)
const jobs = whole('jobs', values.jobs ?? '1', 1, JOBS_MAX)
const build = values.release === undefined ? THIS_BUILD : buildOf(values.release)

const totals = { rounds: 0, acknowledged: 0, errors: 0, pauses: 0 }
let lastRound = 0

function summary(): string {
  const { user, system } = process.cpuUsage()
  return (
    `${totals.rounds} rounds, ${totals.rounds * NODE_IDS.length} replica starts, ` +
    `${totals.acknowledged} acknowledged writes, ${totals.errors} failed writes, ${totals.pauses} pauses, ` +
    `${((user + system) / 1e6).toFixed(1)} CPU s in ${process.uptime().toFixed(1)} s`
  )
}

function planOf(round: number) {
  const random = new Prng(seed, `round ${round}`)
  const starts: Record<number, StartPlan> = {}
  let delayMs = 0
  for (const nodeId of random.shuffled(NODE_IDS)) {
    starts[nodeId] = { delayMs, pauseChance: random.pick(PAUSE_CHANCES), seed: random.u32() }
    delayMs += random.int(GAP_MAX_MS + 1)
  }
  return { restartsNodes: random.chance(NODE_RESTART_CHANCE), isNewState: random.chance(NEW_STATE_CHANCE), starts }
}

class NodeThread {
  readonly nodeId: number
  readonly #worker: Worker
  /** Aborted if the thread throws, for example at a violated invariant. */
  readonly #crash = new AbortController()

  constructor(setup: ThreadSetup) {
    this.nodeId = setup.nodeId
    this.#worker = new Worker(new URL('starts-thread.js', import.meta.url), { workerData: setup })
    this.#worker.on('error', error => this.#crash.abort(`node ${this.nodeId} crashed: ${inspect(error)}`))
  }

  async call<C extends keyof Calls>(call: C, ...args: Parameters<Calls[C]>): Promise<Awaited<ReturnType<Calls[C]>>> {
    const { port1, port2: reply } = new MessageChannel()
    const { signal } = this.#crash
    const timer = setTimeout(() => port1.emit('error', `node ${this.nodeId}: ${call} took over ${WAIT_MS} ms`), WAIT_MS)
    this.#worker.postMessage({ call, args, reply }, [reply])
    const [{ result, error }] = await once(port1, 'message', { signal }).catch(why => [{ error: signal.reason ?? why }])
    clearTimeout(timer)
    port1.close()
    if (error !== undefined) throw new Error(error)
    return result
  }
}

async function runCluster(folder: string): Promise<void> {
  const port = await freePort()
  const threads = NODE_IDS.map(nodeId => new NodeThread({ build, folder: join(folder, `${nodeId}`), port, nodeId }))
  const onAll = (call: Exclude<keyof Calls, 'start'>) => Promise.all(threads.map(thread => thread.call(call)))
  let name: string | undefined
  let ledger = EMPTY_LEDGER
  let round = 0
  try {
    await onAll('startNode')
    while (lastRound < rounds) {
      round = ++lastRound
      const { restartsNodes, isNewState, starts } = planOf(round)
      if (restartsNodes) {
        await onAll('closeNode')
        await onAll('startNode')
      }
      if (isNewState || name === undefined) [name, ledger] = [`ledger-${round}`, EMPTY_LEDGER]
      await Promise.all(threads.map(thread => thread.call('start', name!, round, starts[thread.nodeId]!)))
      await onAll('settle')
      await onAll('sync')
      const reports = await Promise.all(threads.map(thread => thread.call('report')))
      const acknowledged = reports.flatMap(report => report.acknowledged)
      const ledgers = reports.map(report => report.ledger)
      ledger = checkedLedger(ledger, ledgers, acknowledged)
      await onAll('close')
      totals.acknowledged += acknowledged.length
      totals.errors += reports.flatMap(report => report.errors).length
      totals.pauses += reports.flatMap(report => report.pauses).length
      if (++totals.rounds % PROGRESS_ROUNDS === 0 && totals.rounds < rounds) console.log(summary())
    }
    await onAll('closeNode')
  } catch (error) {
    const replicas = await Promise.all(threads.map(thread => thread.call('report').catch(String)))
    console.log(`FAILED in round ${round} of seed ${seed}: ${(error as Error).message}`)
    console.log(
      inspect({ plan: planOf(round), before: ledger, replicas }, { depth: null, breakLength: 120, compact: 1 }),
    )
    console.log(`failed after ${summary()}`)
    process.exit(1)
  }
}

const root = mkdtempSync(join(tmpdir(), 'corosync-starts-'))
process.on('exit', () => rmSync(root, { recursive: true, force: true, maxRetries: 5 }))
for (const signal of ['SIGINT', 'SIGTERM'] as const)
  process.on(signal, () => process.exit(128 + constants.signals[signal]))

console.log(`seed ${seed}: ${rounds} rounds on ${values.release ?? 'this build'}, ${jobs} at a time`)
await Promise.all(Array.from({ length: Math.min(jobs, rounds) }, (_, job) => runCluster(join(root, `${job}`))))
console.log(`passed: ${summary()}`)
process.exit(0)
