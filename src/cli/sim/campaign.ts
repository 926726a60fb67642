// A campaign: many seeds, spread over worker processes, with the count of what has been run kept in a file, so that it
// can be stopped and resumed. In: options. Out: one line per failure, a progress line, the state file.

import { type ChildProcess, fork } from 'node:child_process'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { packageFile } from '../../base/sys/package-files.js'
import { FAULTS_INJECTED, FAULTS_NAMED } from '../../sim/checker/explanations.js'
import { Counts } from '../../sim/counts.js'
import { describeCoverage, missingCoverage } from '../../sim/fast-path-coverage.js'
import { KNOWN_FAULTS } from '../../sim/faults.js'
import type { ScenarioOptions } from '../../sim/scenario.js'
import type { Task, TaskResult } from './campaign-worker.js'
import { readStateFile, writeStateFile } from './state-file.js'

export interface CampaignOptions {
  readonly firstSeed: number
  readonly lastSeed: number
  readonly scenario: ScenarioOptions
  readonly jobs: number
  /** The time limit in minutes of real time, or Infinity. */
  readonly minutes: number
  /** The state file. If undefined, progress is not saved. */
  readonly resume: string | undefined
  /** The worker script. Tests override it. */
  readonly worker?: URL
}

/** The progress that the state file stores for one set of options. */
export interface CampaignRecord {
  /** The next seed to run. All earlier seeds of the campaign have been run. */
  next: number
  seeds: number
  failures: number[]
  virtualSeconds: number
  packetsDelivered: number
  installations: number
  /** A histogram: element N counts the runs whose busiest node installed N configurations after the faults stopped. */
  settleChanges: number[]
  /** The number of replicated objects whose histories were too complex to check. Absent in older state files. */
  undecided?: number
  /** Present in campaigns with forwarding. */
  seedsForwarded?: number
  faultsWhileForwarding?: number
  /** Present in campaigns of the fast path: how often each shortcut, fallback and packet fault occurred. */
  counts?: Record<string, number>
  realSeconds: number
  lastRun: string
}

interface StateFile {
  version: 1
  campaigns: Record<string, CampaignRecord>
}

const WORKER = pathToFileURL(packageFile('bin/campaign-worker.cjs'))
/** Seeds that a worker is given at a time. */
const SEEDS_PER_TASK = 10
/** From this many seeds on, a campaign of the fast path fails unless it has exercised everything. */
const COVERING_SEEDS = 1000
const SAVE_INTERVAL_MS = 5000
const PROGRESS_INTERVAL_MS = 1000
const BAR_LENGTH = 20
/** The progress interval when the output is not a terminal. */
const QUIET_PROGRESS_INTERVAL_MS = 60_000

export function readState(file: string): StateFile {
  return readStateFile<StateFile>(file, 'campaigns') ?? { version: 1, campaigns: {} }
}

/** The key in the state file. A campaign resumes an earlier one with the same options and first seed. */
export function campaignKey(options: CampaignOptions): string {
  const { nodes, faults, engine, committed, forwarding, sick, removesSlowNodes, transport, wire } = options.scenario
  const size = nodes === undefined ? 'any' : typeof nodes === 'number' ? `${nodes}` : nodes.join('..')
  const names = faults ?? KNOWN_FAULTS[transport ?? 'udpu']
  const kind = `${committed ? 'committed' : (engine ?? 'any')}${forwarding ? ' forwarding' : ''}`
  if (options.scenario.fastPath) {
    return `from ${options.firstSeed} nodes ${size} fast path engine ${kind} transport ${transport ?? 'any'}`
  }
  if (sick) {
    const mode = removesSlowNodes ? 'removed' : 'kept'
    return `from ${options.firstSeed} nodes ${size} sick ${mode} engine ${kind} transport ${transport ?? 'any'}`
  }
  const key = `from ${options.firstSeed} nodes ${size} faults ${names.join(',')} engine ${kind}`
  // Default values are omitted, so that keys in older state files still match.
  const spoken = wire === undefined ? key : `${key} wire ${wire}`
  return transport === undefined || transport === 'udpu' ? spoken : `${spoken} transport ${transport}`
}

function freshRecord(next: number): CampaignRecord {
  return {
    next,
    seeds: 0,
    failures: [],
    virtualSeconds: 0,
    packetsDelivered: 0,
    installations: 0,
    settleChanges: [],
    realSeconds: 0,
    lastRun: '',
  }
}

/** Runs until the seeds or the time are exhausted, or until interrupted. Returns the exit status. */
export async function runCampaign(options: CampaignOptions, print: (line: string) => void): Promise<number> {
  const state: StateFile = options.resume === undefined ? { version: 1, campaigns: {} } : readState(options.resume)
  const key = campaignKey(options)
  const record = state.campaigns[key] ?? freshRecord(options.firstSeed)
  state.campaigns[key] = record
  const failedBefore = record.failures.length
  const counts = new Counts()
  counts.addAll(record.counts ?? {})
  record.counts = counts.totals
  const began = Date.now()
  const realBefore = record.realSeconds
  let saved = began
  let told = began
  let seedsNow = 0

  const keep = (now: number, force: boolean) => {
    record.realSeconds = Math.round(realBefore + (now - began) / 1000)
    record.lastRun = new Date(now).toISOString()
    if (options.resume === undefined || (!force && now - saved < SAVE_INTERVAL_MS)) return
    saved = now
    writeStateFile(options.resume, state)
  }
  const tell = (now: number, force: boolean) => {
    const terminal = process.stderr.isTTY === true
    if (!force && now - told < (terminal ? PROGRESS_INTERVAL_MS : QUIET_PROGRESS_INTERVAL_MS)) return
    told = now
    const perSecond = seedsNow / Math.max(0.001, (now - began) / 1000)
    const line =
      `seeds up to ${record.next - 1} of ${options.lastSeed}: ${record.seeds} run, ${record.failures.length} failed, ` +
      `${Math.round(record.virtualSeconds)} virtual s, ${perSecond.toFixed(1)} seeds/s`
    const share = (record.next - options.firstSeed) / Math.max(1, options.lastSeed - options.firstSeed + 1)
    const bar = `${'#'.repeat(Math.round(share * BAR_LENGTH)).padEnd(BAR_LENGTH, '.')} ${line}`
    process.stderr.write(terminal ? `\r${bar.padEnd(120)}${force ? '\n' : ''}` : `${line}\n`)
  }

  // Completed ranges that are waiting for earlier ranges to complete.
  const done = new Map<number, TaskResult>()
  const take = (result: TaskResult) => {
    for (const failure of result.failures) print(failure.line)
    seedsNow += result.last - result.first + 1
    done.set(result.first, result)
    for (let next = done.get(record.next); next !== undefined; next = done.get(record.next)) {
      done.delete(next.first)
      record.next = next.last + 1
      record.seeds += next.last - next.first + 1
      record.failures.push(...next.failures.map(failure => failure.seed))
      record.virtualSeconds += next.virtualMs / 1000
      record.packetsDelivered += next.packetsDelivered
      record.installations += next.installations
      record.undecided = (record.undecided ?? 0) + next.undecided
      counts.addAll(next.counts)
      if (options.scenario.forwarding) {
        record.seedsForwarded = (record.seedsForwarded ?? 0) + next.seedsForwarded
        record.faultsWhileForwarding = (record.faultsWhileForwarding ?? 0) + next.faultsWhileForwarding
      }
      next.settleChanges.forEach((runs, changes) => {
        while (record.settleChanges.length <= changes) record.settleChanges.push(0)
        record.settleChanges[changes]! += runs
      })
    }
    const now = Date.now()
    keep(now, false)
    tell(now, false)
  }

  let upcoming = record.next
  let stopped = false
  const deadline = began + options.minutes * 60_000
  const nextTask = (): Task | undefined => {
    if (stopped || upcoming > options.lastSeed || Date.now() >= deadline) return undefined
    const first = upcoming
    const last = Math.min(first + SEEDS_PER_TASK - 1, options.lastSeed)
    upcoming = last + 1
    return { first, last, options: options.scenario }
  }
  const interrupted = () => {
    stopped = true
  }
  // Save now, so that an unwritable state file is reported before the run starts.
  keep(began, true)
  process.on('SIGINT', interrupted)
  process.on('SIGTERM', interrupted)
  let broken = false
  try {
    await Promise.all(Array.from({ length: options.jobs }, () => workThrough(options.worker ?? WORKER, nextTask, take)))
  } catch (error) {
    broken = true
    print(`campaign stopped: ${error instanceof Error ? error.message : String(error)}`)
  }
  process.off('SIGINT', interrupted)
  process.off('SIGTERM', interrupted)
  const now = Date.now()
  keep(now, true)
  tell(now, true)
  if (record.settleChanges.length > 0) {
    const runs = record.settleChanges.map((count, changes) => `${count} with ${changes}`).join(', ')
    process.stderr.write(`configurations installed after the faults stopped (maximum over nodes): ${runs}\n`)
  }
  const { [FAULTS_INJECTED]: injected = 0, [FAULTS_NAMED]: named = 0 } = counts.totals
  if (injected > 0) {
    process.stderr.write(
      `explanations named ${named} of ${injected} faults (${((100 * named) / injected).toFixed(1)} %)\n`,
    )
  }
  if (record.seedsForwarded !== undefined) {
    const { seedsForwarded, seeds, faultsWhileForwarding } = record
    process.stderr.write(
      `${seedsForwarded} of ${seeds} seeds forwarded; ${faultsWhileForwarding} faults began during forwarding\n`,
    )
  }
  if (record.undecided !== undefined && record.undecided > 0) {
    process.stderr.write(
      `too many concurrent operations to check the results of replicas: ${record.undecided} registers or queues\n`,
    )
  }
  if (options.scenario.fastPath) {
    process.stderr.write(`${describeCoverage(counts.totals).join('\n')}\n`)
    // Any further option narrows the scenarios.
    const mustCover = record.seeds >= COVERING_SEEDS && Object.keys(options.scenario).length === 1
    const missing = mustCover ? missingCoverage(counts.totals) : []
    if (missing.length > 0) print(`never occurred: ${missing.join('; ')}`)
    broken ||= missing.length > 0
  }
  return broken || record.failures.length > failedBefore ? 1 : 0
}

/** Starts one worker process and feeds it tasks until none are left. */
function workThrough(
  program: URL,
  nextTask: () => Task | undefined,
  take: (result: TaskResult) => void,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const first = nextTask()
    if (first === undefined) {
      resolve()
      return
    }
    const worker: ChildProcess = fork(fileURLToPath(program))
    let current: Task | undefined = first
    worker.on('message', (result: TaskResult) => {
      take(result)
      current = nextTask()
      if (current === undefined) worker.disconnect()
      else worker.send(current)
    })
    worker.on('error', reject)
    worker.on('exit', (code, signal) => {
      if (current === undefined) resolve()
      else reject(new Error(`the worker for seeds ${current.first}..${current.last} exited (${signal ?? code})`))
    })
    worker.send(first)
  })
}
