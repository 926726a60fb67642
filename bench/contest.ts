// Measures three-node systems alternately within one run, for commit.ts, services.ts and durable.ts. In: the systems
// and the loads. Out: a table of medians. A system that is not installed is reported and skipped.
//
//   npm install --prefix DIR etcd3 nats node-zookeeper-client     their clients; COROSYNC_BENCH_CLIENTS=DIR

import { type ChildProcess, fork } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, rmSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { fileURLToPath } from 'node:url'
import { refuse, wholeNumber } from './command-line.js'
import { missingServer, type Servers, startEtcd, startNats, startZookeeper } from './commit-servers.js'
import type { StoreLoad, StoreOptions, StoreReading, StoreRequest, StoreSystem } from './commit-store.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'
import { expectQuiet } from './quiet.js'
import { loopbackBytes, median } from './readings.js'
import { machine, recordTable } from './record.js'

export const clients = process.env.COROSYNC_BENCH_CLIENTS ?? ''
const STORE = fileURLToPath(new URL('./commit-store.js', import.meta.url))
/** The default data directory: in memory if /dev/shm exists. */
const SCRATCH = existsSync('/dev/shm') ? '/dev/shm' : tmpdir()
/** Unlike /tmp, this is on a disk on most systems. */
export const DISK = '/var/tmp'
const TMPFS_MAGIC = 0x01021994

export interface Contestant {
  readonly name: string
  readonly system: StoreSystem
  readonly replica?: StoreOptions['replica']
  readonly start?: (directory: string, port: number) => Servers
}

/** Returns the reason why a system cannot be measured, or undefined if it can. */
export function blockerOf({ system, start }: Contestant): string | undefined {
  if (start === undefined || system === 'ours' || system === 'shared') return undefined
  if (clients === '') return 'COROSYNC_BENCH_CLIENTS is not set'
  const missing = missingServer(system)
  return missing && `${missing} is not installed`
}

export const OTHER_SYSTEMS: readonly Contestant[] = [
  { name: 'NATS JetStream', system: 'nats', start: startNats },
  { name: 'ZooKeeper', system: 'zookeeper', start: startZookeeper },
  { name: 'etcd', system: 'etcd', start: startEtcd },
]

/** A column of the table. */
export interface ContestLoad extends Omit<StoreLoad, 'seconds' | 'kind'> {
  /**
   * `watch`: the time from a write until a client on another node sees it. `publish`: messages to three clients on
   * different nodes. `newcomer`: the time from a node's start until it has `entries` entries. `restart`: the same from
   * process start, after `missed` further writes, including the network traffic.
   */
  readonly kind?: 'write' | 'lock' | 'watch' | 'publish' | 'newcomer' | 'restart'
  readonly entries?: number
  readonly missed?: number
  /** The systems that support this load. Defaults to all. */
  readonly systems?: readonly StoreSystem[]
  /** A multiplier for this load's warm-up time. */
  readonly warmups?: number
  readonly title: string
  /** Whether the table shows milliseconds per operation or operations per second. */
  readonly figure: 'ms' | 'rate'
}

interface ContestReading extends StoreReading {
  /** The traffic between all nodes, which is an upper bound on what one node fetched. */
  readonly networkBytes?: number
}

let port = 21_000 + Math.floor(Math.random() * 4000)

export class Store {
  readonly process = fork(STORE)

  call(request: StoreRequest): Promise<StoreReading> {
    return new Promise((resolve, reject) => {
      const ended = () => reject(new Error('the program has ended'))
      this.process.once('exit', ended)
      this.process.once('message', (answer: { result?: StoreReading; error?: string }) => {
        this.process.off('exit', ended)
        if (answer.result !== undefined) resolve(answer.result)
        else reject(new Error(answer.error))
      })
      this.process.send(request)
    })
  }
}

/** The client processes for one run of a system. */
class Programs {
  readonly #open: (node: number) => StoreOptions
  readonly #stores: Store[] = []

  constructor(open: (node: number) => StoreOptions) {
    this.#open = open
  }

  /** Starts three clients. The first writes, the second watches, and all three subscribe. */
  async start(): Promise<void> {
    await Promise.all([1, 2, 3].map(node => this.#begin(node)))
  }

  async measure({ kind, entries = 0, missed = 0, ...load }: ContestLoad, seconds: number): Promise<ContestReading> {
    const [writer, watcher] = this.#stores as [Store, Store]
    if (kind === 'watch') {
      await watcher.call({ watch: 'begin' })
      await writer.call({ ...load, kind: 'stamp', seconds })
      return watcher.call({ watch: 'end' })
    }
    if (kind === 'publish') {
      const all = (step: 'begin' | 'end') => Promise.all(this.#stores.map(store => store.call({ subscribe: step })))
      await all('begin')
      await writer.call({ ...load, kind, seconds })
      const readings = await all('end')
      return readings.reduce((slowest, each) => (each.perSecond < slowest.perSecond ? each : slowest))
    }
    if (kind !== 'newcomer' && kind !== 'restart') {
      return writer.call({ ...load, ...(kind === undefined ? {} : { kind }), seconds })
    }
    await writer.call({ entries, bytes: load.bytes })
    // Stop the third client cleanly, so that its node leaves the ring first.
    await end(this.#stores[2]!.process, 'SIGTERM')
    if (kind === 'newcomer') return this.#begin(3)
    await writer.call({ entries: missed, bytes: load.bytes })
    const [began, bytesBefore] = [performance.now(), loopbackBytes()]
    await this.#begin(3)
    return { medianMs: performance.now() - began, perSecond: 0, networkBytes: loopbackBytes() - bytesBefore }
  }

  /** Resolves with the time that it took to connect. */
  #begin(node: number): Promise<StoreReading> {
    const store = new Store()
    this.#stores[node - 1] = store
    return store.call(this.#open(node))
  }

  async end(): Promise<void> {
    await Promise.all(this.#stores.map(({ process }) => end(process)))
  }
}

/**
 * Starts a system, measures all loads, and stops it. Each load runs once beforehand to warm up the JIT compiler, except
 * those that restart a node, which would leave a cold node for the other loads.
 */
async function run(
  { system, replica = {}, start }: Contestant,
  loads: readonly ContestLoad[],
  { seconds, warmup, scratch }: { readonly seconds: number; readonly warmup: number; readonly scratch: string },
): Promise<(ContestReading | undefined)[]> {
  port += 100
  const [nodes, directory] = [port, mkdtempSync(`${scratch}/corosync-commit-`)]
  const servers = start?.(directory, nodes)
  let endpoints: readonly string[] = []
  const programs = new Programs(nodeId => {
    const own = replica.directory === undefined ? {} : { directory: `${directory}/${nodeId}` }
    if (own.directory !== undefined) mkdirSync(own.directory, { recursive: true })
    // Each client connects to a different server.
    const used = endpoints.slice(nodeId - 1, nodeId)
    return { system, nodeId, port: nodes, replica: { ...replica, ...own }, endpoints: used, clients }
  })
  try {
    if (servers !== undefined) {
      const leader = await servers.leader()
      endpoints = [leader, ...servers.addresses.filter(address => address !== leader)]
    }
    await programs.start()
    const readings: (ContestReading | undefined)[] = []
    const isThere = ({ systems }: ContestLoad) => systems?.includes(system) ?? true
    for (const load of loads)
      if (load.entries === undefined && isThere(load)) await programs.measure(load, warmup * (load.warmups ?? 1))
    for (const load of loads) readings.push(isThere(load) ? await programs.measure(load, seconds) : undefined)
    return readings
  } finally {
    await programs.end()
    await Promise.all((servers?.processes ?? []).map(server => end(server)))
    rmSync(directory, { recursive: true, force: true })
  }
}

export async function end(child: ChildProcess, signal: 'SIGTERM' | 'SIGKILL' = 'SIGKILL'): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const ended = new Promise(resolve => child.once('exit', resolve))
  child.kill(signal)
  await ended
}

export function checkDirectory(directory: string, needsDisk: boolean): void {
  if (!existsSync(directory)) refuse(`--directory: ${directory} does not exist`)
  if (needsDisk && statfsSync(directory).type === TMPFS_MAGIC) {
    refuse(`--directory: ${directory} is in memory, where a sync costs nothing`)
  }
}

/**
 * Runs the comparison with the options on the command line. `mark` names the section of docs/reference/measurements.md
 * for `--write`, which needs all contestants. `needsDisk` rejects a directory on tmpfs.
 */
export async function contest(
  contestants: readonly Contestant[],
  standardLoads: readonly ContestLoad[],
  mark: string,
  { needsDisk = false }: { readonly needsDisk?: boolean } = {},
): Promise<void> {
  const options = readOptions({
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '1' },
    /** The warm-up time of each load, in seconds. */
    warmup: { type: 'string', default: '1' },
    only: { type: 'string', default: '' },
    /** Where all systems keep their data. */
    directory: { type: 'string', default: needsDisk ? DISK : SCRATCH },
    /** Replaces the size of the state that a node starts with. */
    entries: { type: 'string', default: '' },
    write: { type: 'boolean', default: false },
  })
  const rounds = Number(options.rounds)
  const entries = options.entries === '' ? {} : { entries: wholeNumber('entries', options.entries, 1) }
  const loads = standardLoads.map(load => (load.entries === undefined ? load : { ...load, ...entries }))
  checkDirectory(options.directory, needsDisk)
  const blockers = new Map(contestants.map(contestant => [contestant, blockerOf(contestant)]))
  const present = contestants.filter(contestant => blockers.get(contestant) === undefined)
  const missing = contestants.flatMap(({ name }, i) => {
    const blocker = blockers.get(contestants[i]!)
    return blocker === undefined ? [] : `${name}: ${blocker}`
  })
  if (options.write && missing.length > 0) throw new Error(missing.join('; '))
  for (const line of missing) console.error(`left out: ${line}`)
  await expectQuiet(options.write)
  const readings = new Map<Contestant, (ContestReading | undefined)[][]>()
  for (let round = 0; round < rounds; round++) {
    for (const contestant of present) {
      const { name } = contestant
      if (!name.includes(options.only)) continue
      const reading = await run(contestant, loads, {
        seconds: Number(options.seconds),
        warmup: Number(options.warmup),
        scratch: options.directory,
      })
      const figures = reading.map(
        each => `${each?.medianMs.toFixed(3) ?? '-'} ms ${each?.perSecond.toFixed(0) ?? '-'}/s`,
      )
      console.log(`${name}: ${figures.join(', ')}`)
      readings.set(contestant, [...(readings.get(contestant) ?? []), reading])
    }
  }
  const table = markdownTable(
    ['system', ...loads.map(({ title }) => title)],
    [...readings].map(([{ name }, lives]) => [name, ...loads.map((_, i) => figureOf(lives, i))]),
  )
  const how = `medians of ${rounds} rounds in turns`
  console.log(`\n${how}; ${machine()}\n\n${table}`)
  if (options.write) recordTable(mark, how, table)

  function figureOf(lives: readonly (readonly (ContestReading | undefined)[])[], load: number): string {
    const isTime = loads[load]!.figure === 'ms'
    const all = lives.flatMap(life => life[load] ?? [])
    if (all.length === 0) return '-'
    const middle = median(all.map(({ medianMs, perSecond }) => (isTime ? medianMs : perSecond)))
    const traffic = all.flatMap(({ networkBytes }) => networkBytes ?? [])
    if (traffic.length > 0) return `${Math.round(middle)} (${(median(traffic) / 1e6).toFixed(1)} MB sent)`
    return isTime ? middle.toFixed(2) : String(middle < 1000 ? Math.round(middle) : Math.round(middle / 100) * 100)
  }
}
