// Compares the writes and locks of embedded nodes with those of etcd: three nodes each, all syncing to the same disk
// (`--directory`), alternating within one run. `--write` records the table in docs/reference/performance.md.

import { mkdtempSync, rmSync } from 'node:fs'
import { refuse, wholeNumber } from './command-line.js'
import { startEtcd } from './etcd.js'
import { buildEtcdClient, type ClientReading, LoadClient } from './load-client.js'
import { readOptions } from './options.js'
import { figureTable } from './page.js'
import { machine } from './provenance.js'
import { expectQuiet } from './quiet.js'
import { median } from './readings.js'
import { recordTable } from './record.js'
import { checkDirectory, DISK, end } from './store.js'
import { Trio } from './trio.js'

/** V8 compiles a function after thousands of calls, so loads with one call at a time need more `warmups`. */
const LOADS = [
  { title: '100 B, one at a time, ms', figure: 'medianMs', warmups: 5, load: { kind: 'write', inFlight: 1 } },
  { title: '100 B, 64 in flight, writes/s', figure: 'perSecond', warmups: 1, load: { kind: 'write', inFlight: 64 } },
  {
    title: 'locks taken and released, per second',
    figure: 'perSecond',
    warmups: 5,
    load: { kind: 'lock', inFlight: 1 },
  },
] as const

const VALUE_BYTES = 100

type Run = (load: (typeof LOADS)[number]['load'], seconds: number) => Promise<Omit<ClientReading, 'calls'>>

const options = readOptions({
  rounds: { type: 'string', default: '3' },
  seconds: { type: 'string', default: '1' },
  directory: { type: 'string', default: DISK },
  write: { type: 'boolean', default: false },
})
const rounds = wholeNumber('rounds', options.rounds, 1)
const seconds = Number(options.seconds)
if (!(seconds > 0)) refuse(`--seconds: '${options.seconds}' is not a positive number`)
checkDirectory(options.directory)
const blocker = buildEtcdClient()
if (blocker !== undefined && options.write) refuse(blocker)
if (blocker !== undefined) console.error(`left out: etcd: ${blocker}`)
await expectQuiet(options.write)

async function measureLoads(run: Run): Promise<number[]> {
  for (const { load, warmups } of LOADS) await run(load, warmups * seconds)
  const figures: number[] = []
  for (const { load, figure } of LOADS) figures.push((await run(load, seconds))[figure])
  return figures
}

async function measureOurs(directory: string): Promise<number[]> {
  const trio = new Trio(directory, false)
  try {
    const writer = await trio.start()
    return await measureLoads((load, seconds) => writer.call({ ...load, bytes: VALUE_BYTES, seconds }))
  } finally {
    await trio.stop()
  }
}

async function measureEtcd(directory: string): Promise<number[]> {
  const client = await LoadClient.start('etcd', { ca: '', token: '' })
  const etcd = startEtcd(directory, 25_000 + Math.floor(Math.random() * 4000))
  try {
    const servers = [await etcd.leader()]
    return await measureLoads((load, seconds) => client.run({ ...load, servers, seconds }))
  } finally {
    await Promise.all([client.process, ...etcd.processes].map(child => end(child)))
  }
}

/** The figure of each load, on a new cluster. */
async function measure(isEtcd: boolean): Promise<number[]> {
  const directory = mkdtempSync(`${options.directory}/corosync-durable-`)
  try {
    return await (isEtcd ? measureEtcd : measureOurs)(directory)
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

const readings = new Map<string, number[][]>([['corosync-ts', []]])
if (blocker === undefined) readings.set('etcd', [])
for (let round = 0; round < rounds; round++)
  for (const [system, measured] of readings) measured.push(await measure(system === 'etcd'))
const rows = [...readings].map(([system, measured]) => [
  system,
  ...LOADS.map((_, i) => String(Number(median(measured.map(figures => figures[i]!)).toPrecision(3)))),
])
const table = figureTable(['system', ...LOADS.map(({ title }) => title)], rows)
const how = `medians of ${rounds} rounds in turns, with ${seconds} s for each load`
console.log(`${how}; ${machine()}\n\n${table}`)
if (options.write) recordTable('durable', how, table)
