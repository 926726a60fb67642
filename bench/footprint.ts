// Looks for leaks in corosync-node: three nodes serve TLS clients that come and go, with locks and queues of ever-new
// names (footprint-clients.ts). At each given number of operations it waits until no client or data is left, and reads
// the heap of every thread, the C allocator and the resident pages. The exit status is 1 if live memory has grown
// between the last two readings. It needs Linux with glibc.

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { connect } from 'corosync-ts/client'
import { makeSecrets } from '../test/support/access/secrets.js'
import { wholeNumber } from './command-line.js'
import type { ChurnShare } from './footprint-clients.js'
import type { ProbeReading, ProbeRequest } from './footprint-probe.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'
import { startTlsServers } from './tls-servers.js'

const MB = 1e6
const CLIENTS = 10
const CONNECTIONS = 10
const OPERATIONS_PER_ROUND = 5
const MAX_LEASE_SECONDS = 10
/** The growth of live memory that counts as noise, in MB. */
const NOISE_MB = { objects: 1.5, external: 4, 'malloc, in use': 8 }

const TREND_ROWS = [
  'resident',
  'resident: malloc arenas',
  ...['heapPages', 'youngPages', 'arrayBuffers'].map(field => `main thread: ${field}`),
  'ring thread: heapPages',
  'malloc, in use',
]

/** In bytes, by the name of the row. */
type Reading = Map<string, number>

const options = readOptions({
  operations: { type: 'string', default: '100000,500000,1000000' },
  'rounds-per-connection': { type: 'string', default: '40' },
  'idle-seconds': { type: 'string', default: '0' },
  'pause-ms': { type: 'string', default: '0' },
  trend: { type: 'boolean' },
  snapshots: { type: 'string' },
})
const points = options.operations.split(',').map(text => wholeNumber('operations', text, 1))
const rounds = wholeNumber('rounds-per-connection', options['rounds-per-connection'], 1)
const pauseMs = wholeNumber('pause-ms', options['pause-ms'], 0)
const idleSeconds = wholeNumber('idle-seconds', options['idle-seconds'], 0)
const folder = mkdtempSync(join(tmpdir(), 'footprint-'))
const secrets = makeSecrets(join(folder, 'secrets'), ['localhost'])
const probe = ['--expose-gc', '--import', new URL('./footprint-probe.js', import.meta.url).href]
const { addresses, processes } = startTlsServers('ours', folder, MAX_LEASE_SECONDS, { probe })
const access = { servers: addresses, ca: secrets.ca, token: secrets.app.token }

/** Resolves with false if a client has failed, for example because an overloaded host has cost it its lease. */
async function runClients(prefix: string): Promise<boolean> {
  const share: ChurnShare = { ...access, prefix, clients: CLIENTS, connections: CONNECTIONS, rounds, pauseMs }
  const [status] = await once(fork(new URL('./footprint-clients.js', import.meta.url), [JSON.stringify(share)]), 'exit')
  return status === 0
}

async function untilEmpty(): Promise<void> {
  await using client = await connect({ ...access, timeoutMs: 120_000 })
  const abandoned = client.queue('abandoned')
  while ((await client.locks()).length > 0 || (await abandoned.counts()).taken > 0) await pause(500)
  await abandoned.clear()
}

function residentPages(pid: number): Reading {
  const pages: Reading = new Map([['resident', 0]])
  const add = (row: string, bytes: number): unknown => pages.set(row, (pages.get(row) ?? 0) + bytes)
  const mappings = /^([0-9a-f]+)-\S+ (\S+) \S+ \S+ \S+ *(.*)\n(?:.*\n)*?Rss: +(\d+) kB/gm
  for (const [, start, mode, path, kib] of readFileSync(`/proc/${pid}/smaps`, 'utf8').matchAll(mappings)) {
    // glibc aligns the arenas of threads to 64 MiB.
    const isArena = path === '[heap]' || (path === '' && mode === 'rw-p' && /[048c]000000$/.test(start!))
    const kind = path!.startsWith('/') ? 'files' : isArena ? 'malloc arenas' : mode!.includes('x') ? 'code' : 'other'
    add('resident', Number(kib) * 1024)
    add(`resident: ${kind}`, Number(kib) * 1024)
  }
  return new Map([...pages].sort())
}

async function ask(node: ChildProcess, request: ProbeRequest): Promise<ProbeReading> {
  node.send(request)
  return (await once(node, 'message'))[0]
}

async function read(node: ChildProcess, collectsGarbage: boolean): Promise<Reading> {
  // Before the collection, which frees pages at an unknown time.
  const reading = residentPages(node.pid!)
  const { threads, malloc } = await ask(node, { collectsGarbage })
  for (const { name, ...memory } of threads)
    for (const [field, bytes] of Object.entries(memory)) reading.set(`${name} thread: ${field}`, bytes)
  return reading.set('malloc, in use', malloc.used).set('malloc, free', malloc.free)
}

/** One line about the first node. It collects no garbage, and so shows what an operator would see. */
async function printTrend(operations: number): Promise<void> {
  const reading = await read(processes[0]!, false)
  const cells = TREND_ROWS.map(row => `${row} ${((reading.get(row) ?? 0) / MB).toFixed(1)}`)
  console.log(`${Math.round(process.uptime())} s, ${operations} operations; MB: ${cells.join('; ')}`)
}

/** Prints and returns a reading of each node. A snapshot inflates the allocator, so only the last node writes them. */
async function readAll(title: string): Promise<Reading[]> {
  const readings = await Promise.all(processes.map(node => read(node, true)))
  const cells = (row: string): string[] => readings.map(reading => ((reading.get(row) ?? 0) / MB).toFixed(2))
  const rows = [...readings[0]!.keys()].map(row => [row, ...cells(row)])
  console.log(`\n${title}, after ${Math.round(process.uptime())} s\n`)
  console.log(markdownTable(['MB', ...readings.map((_, index) => `node ${index + 1}`)], rows))
  if (options.snapshots !== undefined) {
    mkdirSync(options.snapshots, { recursive: true })
    await ask(processes.at(-1)!, { collectsGarbage: true, snapshots: join(options.snapshots, title.split(' ')[0]!) })
  }
  return readings
}

function growthBetween(before: readonly Reading[], after: readonly Reading[]): string[] {
  return after.flatMap((reading, index) =>
    [...reading].flatMap(([row, bytes]) => {
      const noise = Object.entries(NOISE_MB).find(([kind]) => row.endsWith(kind))?.[1] ?? Number.POSITIVE_INFINITY
      const growth = (bytes - (before[index]!.get(row) ?? 0)) / MB
      return growth > noise ? [`node ${index + 1}, ${row}: ${growth.toFixed(2)} MB more`] : []
    }),
  )
}

try {
  const history: Reading[][] = []
  let [shares, failures] = [0, 0]
  const operations = (): number => (shares - failures) * CLIENTS * CONNECTIONS * rounds * OPERATIONS_PER_ROUND
  for (const point of points) {
    while (operations() < point) {
      if (!(await runClients(`${++shares}`)) && ++failures > 3) throw new Error('the clients keep failing')
      if (options.trend) await printTrend(operations())
    }
    await untilEmpty()
    history.push(await readAll(`${point} operations on ${shares * CLIENTS * CONNECTIONS} connections`))
  }
  const growth = history.length < 2 ? [] : growthBetween(history.at(-2)!, history.at(-1)!)
  if (idleSeconds > 0) {
    await pause(idleSeconds * 1000)
    growth.push(...growthBetween(history.at(-1)!, await readAll(`idle for ${idleSeconds} s`)))
  }
  console.log(`\n${growth.join('\n') || 'Live memory has not grown.'}`)
  process.exitCode = growth.length > 0 ? 1 : 0
} catch (error) {
  console.error(readFileSync(join(folder, 'nodes.log'), 'utf8').slice(-4000))
  throw error
} finally {
  await Promise.all(processes.filter(node => node.kill('SIGKILL')).map(node => once(node, 'exit')))
  rmSync(folder, { recursive: true })
}
