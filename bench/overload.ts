// Clients that hold locks offer three servers several times their capacity, while one server is killed and restarted:
// ours, then etcd. Then thousands of holders reconnect at once. See store.ts for the prerequisites.

import { type ChildProcess, fork } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { makeSecrets } from '../test/support/access/secrets.js'
import { refuse, wholeNumber } from './command-line.js'
import { readOptions } from './options.js'
import type { ClientSteps, ClientTarget } from './overload-clients.js'
import { figureTable } from './page.js'
import { machine } from './provenance.js'
import { expectQuiet } from './quiet.js'
import { memoryKibibytes, processorSeconds } from './readings.js'
import { checkDirectory, DISK, end, peerBlocker } from './store.js'
import { startTlsServers, type TlsServers } from './tls-servers.js'

const CLIENT = fileURLToPath(new URL('./overload-clients.js', import.meta.url))
const PARTS = ['ours', 'etcd', 'reconnect']
/** The default of our clients. */
const LEASE_SECONDS = 20
/** The writes in flight on each client while the peak is measured. The first period warms the code up. */
const PACES = [16, 4, 16, 64]
const PERIOD_SECONDS = 5
const RECONNECTING_PROCESSES = 4

type Clients = <Step extends keyof ClientSteps>(
  step: Step,
  ...args: Parameters<ClientSteps[Step]>
) => Promise<Awaited<ReturnType<ClientSteps[Step]>>>
type Row = Record<string, string | number>

interface Site {
  readonly servers: TlsServers
  /** Starts a process with that many clients. */
  open(count: number): Promise<Clients>
  /** Returns a function that gives the percentage of the machine that servers and clients have had since. */
  watchCpu(): () => number
}

const options = readOptions({
  only: { type: 'string', default: PARTS.join() },
  seconds: { type: 'string', default: '60' },
  factor: { type: 'string', default: '10' },
  clients: { type: 'string', default: '40' },
  /** A client drops the writes that arrive while it has this many pending, or it would exhaust its own memory. */
  pending: { type: 'string', default: '2000' },
  holders: { type: 'string', default: '5000' },
  directory: { type: 'string', default: DISK },
  /** Prints the log of our nodes. */
  verbose: { type: 'boolean', default: false },
})
const parts = options.only.split(',')
const seconds = wholeNumber('seconds', options.seconds, PERIOD_SECONDS)
const factor = wholeNumber('factor', options.factor, 1)
const clients = wholeNumber('clients', options.clients, 1)
const pending = wholeNumber('pending', options.pending, 1)
const holders = wholeNumber('holders', options.holders, RECONNECTING_PROCESSES)
if (!parts.every(part => PARTS.includes(part))) refuse(`--only takes ${PARTS.join(', ')}`)
checkDirectory(options.directory)
await expectQuiet(false)

function sum(values: readonly number[]): number {
  return values.reduce((a, b) => a + b, 0)
}

function peakMegabytes({ processes }: TlsServers): number {
  return Math.round(Math.max(...processes.map(({ pid }) => memoryKibibytes(pid!, 'VmHWM'))) * 0.001024)
}

async function withSite(system: ClientTarget['system'], measure: (site: Site) => Promise<Row>): Promise<Row> {
  const folder = mkdtempSync(join(options.directory, 'corosync-overload-'))
  const { ca, app } = makeSecrets(join(folder, 'secrets'), ['localhost'])
  const servers = startTlsServers(system, folder, LEASE_SECONDS)
  const children: ChildProcess[] = []
  const open = async (count: number): Promise<Clients> => {
    const child = fork(CLIENT)
    children.push(child)
    const run: Clients = (step, ...args) =>
      new Promise((resolve, reject) => {
        child.once('exit', () => reject(new Error('a client process has exited')))
        child.once('message', reply => resolve((reply as { result: never }).result)).send([step, args])
      })
    await run('open', { system, servers: servers.addresses, ca, token: app.token, leaseSeconds: LEASE_SECONDS }, count)
    return run
  }
  const cpuSeconds = (): number => sum([...children, ...servers.processes].map(({ pid }) => processorSeconds(pid!)))
  const watchCpu = (): (() => number) => {
    const [before, start] = [cpuSeconds(), performance.now()]
    return () => Math.round(((cpuSeconds() - before) * 100_000) / (performance.now() - start) / availableParallelism())
  }
  try {
    await servers.leader?.()
    return await measure({ servers, open, watchCpu })
  } finally {
    await Promise.all([...children, ...servers.processes].map(child => end(child)))
    if (options.verbose && system === 'ours') console.error(readFileSync(join(folder, 'nodes.log'), 'utf8'))
    rmSync(folder, { recursive: true, force: true })
  }
}

async function measureOverload({ servers, open, watchCpu }: Site): Promise<Row> {
  const [busy, quiet] = await Promise.all([open(clients), open(1)])
  const paced: { readonly rate: number; readonly cpu: number }[] = []
  for (const inFlight of PACES) {
    const cpu = watchCpu()
    paced.push({ rate: await busy('pace', inFlight, PERIOD_SECONDS), cpu: cpu() })
  }
  const peak = paced.sort((a, b) => b.rate - a.rate)[0]!
  let memory = peakMegabytes(servers)
  const memoryBefore = memory
  const restart = async (): Promise<number> => {
    await sleep((seconds * 1000) / 3)
    memory = peakMegabytes(servers)
    await end(servers.processes[2]!)
    servers.startAgain(2)
    const cpu = watchCpu()
    await sleep((seconds * 2000) / 3)
    return cpu()
  }
  const [rates, times, cpu] = await Promise.all([
    busy('flood', factor * peak.rate, seconds, pending),
    quiet('probe', seconds),
    restart(),
  ])
  const [ofBusy, ofQuiet] = await Promise.all([busy('outcome'), quiet('outcome')])
  const periods = rates
    .slice(PERIOD_SECONDS - 1)
    .map((_, i) => sum(rates.slice(i, i + PERIOD_SECONDS)) / PERIOD_SECONDS)
  const percentOfPeak = (rate: number): number => Math.round((100 * rate) / peak.rate)
  if (options.verbose) console.error(`writes in each second: ${rates.join(' ')}; moves: ${ofBusy.moves}`)
  return {
    'peak, writes/s': Math.round(peak.rate),
    'overloaded, % of the peak': percentOfPeak(sum(rates) / seconds),
    [`in the worst ${PERIOD_SECONDS} s`]: percentOfPeak(Math.min(...periods)),
    'locks lost': ofBusy.lost + ofQuiet.lost,
    'failed writes':
      Object.entries(ofBusy.errors)
        .map(([name, count]) => `${count} ${name}`)
        .join(', ') || 0,
    'quiet client: median, ms': Math.round(times[times.length >> 1]!),
    'quiet client: 99th percentile, ms': Math.round(times[Math.floor(times.length * 0.99)]!),
    'quiet client: failed writes': sum(Object.values(ofQuiet.errors)),
    'most memory of a server before, MB': memoryBefore,
    'most memory of a server, MB': Math.max(memory, peakMegabytes(servers)),
    'share of the CPUs at the peak, %': peak.cpu,
    'share of the CPUs after the kill, %': cpu,
  }
}

async function measureReconnection({ servers, open, watchCpu }: Site): Promise<Row> {
  const counts = Array.from({ length: RECONNECTING_PROCESSES }, (_, i) =>
    Math.floor((holders + i) / RECONNECTING_PROCESSES),
  )
  const groups = await Promise.all(counts.map(open))
  const cpu = sleep(PERIOD_SECONDS * 1000).then(watchCpu())
  const times = await Promise.all(groups.map(run => run('reconnect', 1.5 * LEASE_SECONDS)))
  const outcomes = await Promise.all(groups.map(run => run('outcome')))
  return {
    'locks lost': sum(outcomes.map(({ lost }) => lost)),
    reconnections: sum(outcomes.map(({ moves }) => moves)),
    'the last one after, s': Math.max(...times).toFixed(1),
    'most memory of a server, MB': peakMegabytes(servers),
    [`share of the CPUs in the first ${PERIOD_SECONDS} s, %`]: await cpu,
  }
}

function report(method: string, bySystem: Record<string, Row>): void {
  const columns = Object.values(bySystem)
  if (columns.length === 0) return
  const rows = Object.keys(columns[0]!).map(name => [name, ...columns.map(column => `${column[name]}`)])
  console.log(`\n${method}; ${machine()}\n\n${figureTable(['', ...Object.keys(bySystem)], rows)}`)
}

const blocker = peerBlocker()
if (blocker !== undefined && parts.includes('etcd')) console.error(`left out: etcd: ${blocker}`)
report(
  `${clients} clients offer ${factor} times the peak for ${seconds} s, each with up to ${pending} pending writes`,
  {
    ...(parts.includes('ours') && { 'corosync-ts': await withSite('ours', measureOverload) }),
    ...(parts.includes('etcd') && blocker === undefined && { etcd: await withSite('etcd', measureOverload) }),
  },
)
if (parts.includes('reconnect'))
  report(`${holders} holders lose their connections at once`, {
    'corosync-ts': await withSite('ours', measureReconnection),
  })
