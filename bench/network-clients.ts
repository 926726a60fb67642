// Compares clients over TLS with those of etcd: three servers each, on one disk, with encrypted traffic between them.
// Then it measures what idle sessions cost a node.

import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { makeSecrets } from '../test/support/access/secrets.js'
import { refuse, wholeNumber } from './command-line.js'
import { figureText, type Round, tableOfRounds } from './isolated-calls.js'
import { buildEtcdClient, type ClientLoad, LoadClient, type System, spreadOver } from './load-client.js'
import { readOptions } from './options.js'
import { figureTable } from './page.js'
import { machine } from './provenance.js'
import { expectQuiet } from './quiet.js'
import { mean, median, memoryKibibytes, processorSeconds } from './readings.js'
import { recordTable } from './record.js'
import { checkDirectory, DISK, end } from './store.js'
import { startTlsServers, type TlsServers } from './tls-servers.js'

const NAMES = ['corosync-ts', 'etcd'] as const
const NODES = 3
const CLIENTS = 64

interface Running extends TlsServers {
  readonly client: LoadClient
}

/** The figures of one system under one load. The CPU times are for each call. */
interface Cost {
  readonly medianMs: number
  readonly perSecond: number
  readonly serversCpuMs: number
  readonly clientCpuMs: number
}

const options = readOptions({
  /** As many passes warm up as are measured. V8 optimises the code of a batch only after thousands of batches. */
  passes: { type: 'string', default: '8' },
  /** The duration of each load in a pass is proportional to this. */
  seconds: { type: 'string', default: '2' },
  sessions: { type: 'string', default: '5000' },
  /** A new cluster grants no lock for this many seconds. The default leaves the clients their default lease. */
  'max-lease': { type: 'string', default: '20' },
  directory: { type: 'string', default: DISK },
  write: { type: 'boolean', default: false },
})
const seconds = Number(options.seconds)
const passCount = wholeNumber('passes', options.passes, 0)
if (passCount % 2 !== 0) refuse('--passes must be even')
const sessions = wholeNumber('sessions', options.sessions, 0)
const leaseSeconds = wholeNumber('max-lease', options['max-lease'], 1)
const blocker = passCount > 0 ? buildEtcdClient() : undefined
if (blocker !== undefined) refuse(blocker)
checkDirectory(options.directory)
await expectQuiet(options.write)

const folder = mkdtempSync(join(options.directory, 'corosync-clients-'))
const secrets = makeSecrets(join(folder, 'secrets'), ['localhost'])

async function withSystem<Result>(system: System, use: (running: Running) => Promise<Result>): Promise<Result> {
  const client = await LoadClient.start(system, { ca: secrets.ca, token: secrets.app.token })
  const started = startTlsServers(system, folder, leaseSeconds)
  try {
    await started.leader?.()
    return await use({ ...started, client })
  } finally {
    await Promise.all([client.process, ...started.processes].map(child => end(child)))
  }
}

async function costOf({ client, processes }: Running, load: ClientLoad): Promise<Cost> {
  const cpuMs = (children: TlsServers['processes']): number =>
    children.reduce((sum, { pid }) => sum + 1000 * processorSeconds(pid!), 0)
  // Opening the connections is not measured.
  await client.run({ ...load, seconds: 0 })
  const [serversBefore, clientBefore] = [cpuMs(processes), cpuMs([client.process])]
  const { calls, medianMs, perSecond } = await client.run(load)
  const serversCpuMs = (cpuMs(processes) - serversBefore) / calls
  return { medianMs, perSecond, serversCpuMs, clientCpuMs: (cpuMs([client.process]) - clientBefore) / calls }
}

/** The systems take turns at each load, because the speed of a shared machine changes within a minute. */
async function measurePass(systems: readonly Running[]): Promise<Round> {
  const inTurns = async (loadOf: (addresses: readonly string[]) => ClientLoad): Promise<Cost[]> => {
    const costs: Cost[] = []
    for (const system of systems) costs.push(await costOf(system, loadOf(system.addresses)))
    return costs
  }
  const atEachServer = async (kind: ClientLoad['kind'], seconds: number): Promise<Cost[][]> => {
    const byServer: Cost[][] = []
    for (let server = 0; server < NODES; server++)
      byServer.push(await inTurns(addresses => ({ kind, servers: [addresses[server]!], seconds })))
    return systems.map((_, i) => byServer.map(costs => costs[i]!))
  }
  const many = await inTurns(addresses => ({ kind: 'write', servers: spreadOver(addresses, CLIENTS), seconds }))
  const few = await inTurns(servers => ({ kind: 'write', servers, inFlight: CLIENTS, seconds: seconds / 2 }))
  const writes = await atEachServer('write', seconds / 2)
  const locks = await atEachServer('lock', seconds / 6)
  const means = (all: Cost[][], key: keyof Cost): number[] => all.map(costs => mean(costs.map(cost => cost[key])))
  const fastest = (all: Cost[][]): number[] => all.map(costs => Math.min(...costs.map(cost => cost.medianMs)))
  return {
    [`${CLIENTS} clients: writes/s`]: many.map(cost => cost.perSecond),
    [`${CLIENTS} clients: CPU of all servers for each write, ms`]: many.map(cost => cost.serversCpuMs),
    [`${CLIENTS} clients: CPU of the clients for each write, ms`]: many.map(cost => cost.clientCpuMs),
    [`${CLIENTS} in flight on ${NODES} connections: writes/s`]: few.map(cost => cost.perSecond),
    'one client: write, ms': means(writes, 'medianMs'),
    'one client: write at the fastest server, ms': fastest(writes),
    'one client: CPU of all servers for each write, ms': means(writes, 'serversCpuMs'),
    'one client: CPU of the client for each write, ms': means(writes, 'clientCpuMs'),
    'one client: lock and release, ms': means(locks, 'medianMs'),
    'one client: lock and release at the fastest server, ms': fastest(locks),
  }
}

/** The worst node's share of a core, without and with sessions, and its memory for each session that it serves. */
async function measureIdle({ client, addresses, processes }: Running): Promise<string[]> {
  const pids = processes.map(({ pid }) => pid!)
  const cpuPercent = async (over: number): Promise<string> => {
    const before = pids.map(processorSeconds)
    await sleep(over * 1000)
    return ((Math.max(...pids.map((pid, i) => processorSeconds(pid) - before[i]!)) / over) * 100).toFixed(1)
  }
  await client.run({ kind: 'lock', servers: addresses.slice(0, 1) })
  const empty = await cpuPercent(leaseSeconds / 4)
  const before = pids.map(pid => memoryKibibytes(pid, 'VmRSS'))
  await client.run({ kind: 'hold', servers: spreadOver(addresses, sessions), seconds: leaseSeconds })
  await sleep(leaseSeconds * 500)
  // Long enough to include the rare major garbage collections in their true share.
  const loaded = await cpuPercent(5 * leaseSeconds)
  const kilobytes = Math.max(...pids.map((pid, i) => memoryKibibytes(pid, 'VmRSS') - before[i]!)) * 1.024
  return [empty, loaded, (kilobytes / (sessions / NODES)).toFixed(0)]
}

function report(name: string, method: string, table: string): void {
  console.log(`\n${method}; ${machine()}\n\n${table}`)
  if (options.write) recordTable(name, method, table)
}

/** Shows whether the warm-up is complete: the first pass, and then the median of each quarter of all passes. */
function warmUpTable(passes: readonly Round[]): string {
  const length = passCount / 2
  const periods = [passes.slice(0, 1), ...[0, 1, 2, 3].map(i => passes.slice(i * length, (i + 1) * length))]
  const rows = [`${CLIENTS} clients: writes/s`, 'one client: write, ms'].flatMap(title =>
    NAMES.map((name, i) => [
      `${name}, ${title}`,
      ...periods.map(period => figureText(median(period.map(pass => pass[title]![i]!)))),
    ]),
  )
  const halves = ['warm-up', 'measured'].flatMap(phase => [`${phase}, first half`, `${phase}, second half`])
  return figureTable(['over time', 'first pass', ...halves], rows)
}

async function compareSpeed(): Promise<void> {
  const passes: Round[] = []
  await withSystem('etcd', etcd =>
    withSystem('ours', async ours => {
      while (passes.length < 2 * passCount) passes.push(await measurePass([ours, etcd]))
    }),
  )
  const method = `medians of ${passCount} passes of ${(7 * seconds) / 2} s for each system, after ${passCount} to warm up`
  report('network-clients', method, `${tableOfRounds(NAMES, passes.slice(passCount))}\n\n${warmUpTable(passes)}`)
}

async function compareIdle(): Promise<void> {
  const rows = [[`${sessions} on ${NODES} nodes`, ...(await withSystem('ours', measureIdle))]]
  const columns = [
    'idle sessions',
    'CPU without them, % of a core',
    'CPU with them, %',
    'memory for each connection, KB',
  ]
  report('idle-sessions', `the worst node, over ${5 * leaseSeconds} s`, figureTable(columns, rows))
}

try {
  if (passCount > 0) await compareSpeed()
  if (sessions > 0) await compareIdle()
} finally {
  rmSync(folder, { recursive: true, force: true })
}
