// Compares the writes and locks of embedded nodes with those of etcd: three nodes each, all syncing to the same disk
// (`--directory`), alternating within one run. See store.ts for the prerequisites. `--write` records the table in
// docs/reference/performance.md.

import { mkdtempSync, rmSync } from 'node:fs'
import { refuse, wholeNumber } from './command-line.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'
import { machine } from './provenance.js'
import { expectQuiet } from './quiet.js'
import { median } from './readings.js'
import { recordTable } from './record.js'
import { checkDirectory, DISK, etcdBlocker } from './store.js'
import { Trio } from './trio.js'

/** V8 compiles a function after thousands of calls, so loads with one call at a time need more `warmups`. */
const LOADS = [
  { title: '100 B, one at a time, ms', figure: 'medianMs', warmups: 5, load: { bytes: 100, inFlight: 1 } },
  { title: '100 B, 64 in flight, writes/s', figure: 'perSecond', warmups: 1, load: { bytes: 100, inFlight: 64 } },
  {
    title: 'locks taken and released, per second',
    figure: 'perSecond',
    warmups: 5,
    load: { kind: 'lock', bytes: 0, inFlight: 1 },
  },
] as const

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
const blocker = etcdBlocker()
if (blocker !== undefined && options.write) refuse(blocker)
if (blocker !== undefined) console.error(`left out: etcd: ${blocker}`)
await expectQuiet(options.write)

/** The figure of each load, on a new cluster. */
async function measure(isEtcd: boolean): Promise<number[]> {
  const directory = mkdtempSync(`${options.directory}/corosync-durable-`)
  const trio = new Trio(directory, isEtcd)
  try {
    const writer = await trio.start()
    for (const { load, warmups } of LOADS) await writer.call({ ...load, seconds: warmups * seconds })
    const figures: number[] = []
    for (const { load, figure } of LOADS) figures.push((await writer.call({ ...load, seconds }))[figure])
    return figures
  } finally {
    await trio.stop()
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
const table = markdownTable(['system', ...LOADS.map(({ title }) => title)], rows)
const how = `medians of ${rounds} rounds in turns, with ${seconds} s for each load`
console.log(`${how}; ${machine()}\n\n${table}`)
if (options.write) recordTable('durable', how, table)
