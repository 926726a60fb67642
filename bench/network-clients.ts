// Compares clients over TLS with those of etcd: three servers each, on one disk, with encrypted traffic between them.
// Then it measures what idle sessions cost a node. See store.ts for the prerequisites.

import { fork } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { makeSecrets } from '../test/support/access/secrets.js'
import { refuse, wholeNumber } from './command-line.js'
import type { ClientLoad, ClientReading } from './network-client-process.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'
import { machine } from './provenance.js'
import { expectQuiet } from './quiet.js'
import { median, memoryKibibytes, processorSeconds } from './readings.js'
import { recordTable } from './record.js'
import { checkDirectory, DISK, end, etcdBlocker } from './store.js'
import { startTlsServers, type TlsServers } from './tls-servers.js'

const CLIENT = fileURLToPath(new URL('./network-client-process.js', import.meta.url))
const IDS = [1, 2, 3]
const CLIENTS = 64
const PHASES = ['just started', 'warm', 'steady']
/** V8 optimises the code that runs once for each batch only after many thousands of batches. */
const SINGLE_WRITE_PERIODS = 30
/** The steady state can be measured repeatedly, which evens out the machine's speed. */
const STEADY_PASSES = 3

type System = ClientLoad['system']
type Run = (load: Pick<ClientLoad, 'kind' | 'clients' | 'seconds'> & Partial<ClientLoad>) => Promise<ClientReading>

interface Running extends TlsServers {
  readonly run: Run
}

const options = readOptions({
  rounds: { type: 'string', default: '3' },
  seconds: { type: 'string', default: '2' },
  sessions: { type: 'string', default: '5000' },
  /** A new cluster grants no lock for this many seconds. The default leaves the clients their default lease. */
  'max-lease': { type: 'string', default: '20' },
  directory: { type: 'string', default: DISK },
  write: { type: 'boolean', default: false },
})
const seconds = Number(options.seconds)
const rounds = wholeNumber('rounds', options.rounds, 0)
const sessions = wholeNumber('sessions', options.sessions, 0)
const leaseSeconds = wholeNumber('max-lease', options['max-lease'], 1)
const blocker = etcdBlocker()
if (blocker !== undefined && options.write) refuse(blocker)
if (blocker !== undefined) console.error(`left out: etcd: ${blocker}`)
checkDirectory(options.directory)
await expectQuiet(options.write)

const folder = mkdtempSync(join(options.directory, 'corosync-clients-'))
const secrets = makeSecrets(join(folder, 'secrets'), ['localhost'])

async function withSystem<Result>(system: System, use: (running: Running) => Promise<Result>): Promise<Result> {
  const started = startTlsServers(system, folder, leaseSeconds)
  const client = fork(CLIENT)
  const exit = new Promise<never>((_, reject) => client.once('exit', () => reject(new Error('the client has exited'))))
  const run: Run = load => {
    client.send({ system, servers: started.addresses, ca: secrets.ca, token: secrets.app.token, ...load })
    return new Promise(resolve => client.once('message', resolve))
  }
  try {
    return await Promise.race([exit, Promise.resolve(started.leader?.()).then(() => use({ ...started, run }))])
  } finally {
    await Promise.all([client, ...started.processes].map(child => end(child)))
  }
}

/**
 * For each system and phase: the rate of many clients, and the latencies of a write and a lock, on average and at best.
 * The systems take turns at each load, because the speed of a shared machine changes within a minute.
 */
async function measureSpeed(systems: readonly Running[]): Promise<number[][][]> {
  const inTurns = async (load: Parameters<Run>[0], server?: number): Promise<ClientReading[]> => {
    const readings: ClientReading[] = []
    for (const { run, addresses } of systems)
      readings.push(await run({ ...load, servers: server === undefined ? addresses : [addresses[server]!] }))
    return readings
  }
  const latencies = async (kind: 'write' | 'lock'): Promise<number[][]> => {
    const byServer: ClientReading[][] = []
    for (const server of IDS.keys()) byServer.push(await inTurns({ kind, clients: 1, seconds: seconds / 3 }, server))
    return systems.map((_, i) => {
      const times = byServer.map(readings => readings[i]!.medianMs)
      return [times.reduce((sum, ms) => sum + ms) / times.length, Math.min(...times)]
    })
  }
  const measure = async (): Promise<number[][]> => {
    const many = await inTurns({ kind: 'write', clients: CLIENTS, seconds })
    const few = await inTurns({ kind: 'write', clients: IDS.length, inFlight: CLIENTS, seconds: seconds / 2 })
    const writes = await latencies('write')
    const locks = await latencies('lock')
    return systems.map((_, i) => [many[i]!.perSecond, few[i]!.perSecond, ...writes[i]!, ...locks[i]!])
  }
  const cold = await measure()
  await inTurns({ kind: 'write', clients: CLIENTS, seconds: 3 * seconds })
  await inTurns({ kind: 'write', clients: IDS.length, seconds: 2 * seconds })
  const warm = await measure()
  for (const server of IDS.keys())
    await inTurns({ kind: 'write', clients: 1, seconds: (SINGLE_WRITE_PERIODS * seconds) / IDS.length }, server)
  const steady: number[][][] = []
  while (steady.length < STEADY_PASSES) steady.push(await measure())
  return systems.map((_, i) => [cold[i]!, warm[i]!, columnMedians(steady.map(pass => pass[i]!))])
}

function columnMedians(rows: readonly number[][]): number[] {
  return rows[0]!.map((_, i) => median(rows.map(row => row[i]!)))
}

/** Starts the last system first, so that the first one is measured right after its start. */
function measureRound(systems: readonly System[], running: readonly Running[] = []): Promise<number[][][]> {
  if (systems.length === 0) return measureSpeed(running)
  return withSystem(systems.at(-1)!, started => measureRound(systems.slice(0, -1), [started, ...running]))
}

/** The worst node's share of a core, without and with sessions, and its memory for each session that it serves. */
async function measureIdle({ run, processes }: Running): Promise<string[]> {
  const pids = processes.map(({ pid }) => pid!)
  const cpuPercent = async (over: number): Promise<string> => {
    const before = pids.map(processorSeconds)
    await sleep(over * 1000)
    return ((Math.max(...pids.map((pid, i) => processorSeconds(pid) - before[i]!)) / over) * 100).toFixed(1)
  }
  await run({ kind: 'lock', clients: 1, seconds: 0 })
  const empty = await cpuPercent(leaseSeconds / 4)
  const before = pids.map(pid => memoryKibibytes(pid, 'VmRSS'))
  await run({ kind: 'hold', clients: sessions, seconds: leaseSeconds })
  await sleep(leaseSeconds * 500)
  // Long enough to include the rare major garbage collections in their true share.
  const loaded = await cpuPercent(5 * leaseSeconds)
  const kilobytes = Math.max(...pids.map((pid, i) => memoryKibibytes(pid, 'VmRSS') - before[i]!)) * 1.024
  return [empty, loaded, (kilobytes / (sessions / IDS.length)).toFixed(0)]
}

function report(name: string, method: string, columns: readonly string[], rows: readonly string[][]): void {
  const table = markdownTable(columns, rows)
  console.log(`\n${method}; ${machine()}\n\n${table}`)
  if (options.write) recordTable(name, method, table)
}

async function compareSpeed(): Promise<void> {
  const systems: readonly System[] = blocker === undefined ? ['ours', 'etcd'] : ['ours']
  const readings = systems.map((): number[][][] => [])
  const text = (figures: readonly number[]): string[] => figures.map(figure => figure.toFixed(figure > 100 ? 0 : 2))
  for (let round = 0; round < rounds; round++) {
    for (const [i, phases] of (await measureRound(systems)).entries()) {
      readings[i]!.push(phases)
      console.log(`${systems[i]}: ${phases.map(text).join('; ')}`)
    }
  }
  const rows = PHASES.flatMap((phase, at) => {
    const [ours, etcd] = readings.map(all => columnMedians(all.map(each => each[at]!)))
    const figures = { 'corosync-ts': ours!, ...(etcd && { etcd, ratio: ours!.map((figure, i) => figure / etcd[i]!) }) }
    return Object.entries(figures).map(([name, row]) => [`${name}, ${phase}`, ...text(row)])
  })
  const columns = [
    'system',
    `${CLIENTS} clients, writes/s`,
    'the same on 3 connections',
    'one write, ms',
    'write at the fastest server',
    'lock and release, ms',
    'lock at the fastest server',
  ]
  const phases = `warm after ${5 * seconds} s of writes, and steady after ${SINGLE_WRITE_PERIODS * seconds} s more of single writes`
  report('network-clients', `medians of ${rounds} rounds; ${phases}`, columns, rows)
}

async function compareIdle(): Promise<void> {
  const rows = [[`${sessions} on ${IDS.length} nodes`, ...(await withSystem('ours', measureIdle))]]
  const columns = [
    'idle sessions',
    'CPU without them, % of a core',
    'CPU with them, %',
    'memory for each connection, KB',
  ]
  report('idle-sessions', `the worst node, over ${5 * leaseSeconds} s`, columns, rows)
}

try {
  if (rounds > 0) await compareSpeed()
  if (sessions > 0) await compareIdle()
} finally {
  rmSync(folder, { recursive: true, force: true })
}
