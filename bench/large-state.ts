// Measures what a large map costs the application that embeds a node, beside etcd on the same disk (see store.ts for
// prerequisites). `--only` and `--systems` select rows. `--write` records them in docs/reference/performance.md.

import { closeSync, fdatasyncSync, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs'
import { byName, choices, refuse, wholeNumber } from './command-line.js'
import { readOptions } from './options.js'
import { figureTable } from './page.js'
import { machine } from './provenance.js'
import { expectQuiet } from './quiet.js'
import { median } from './readings.js'
import { isTrial, recordTable } from './record.js'
import { checkDirectory, DISK, peerBlocker, type Store } from './store.js'
import type { StoreReading } from './store-process.js'
import { Trio } from './trio.js'

const SIZES = [
  { name: '100k', entries: 100_000, bytes: 100 },
  { name: '1m', entries: 1_000_000, bytes: 100 },
  { name: '500mb', entries: 50_000, bytes: 10_000 },
]
const SYSTEMS = ['corosync-ts', 'etcd'] as const
const COLUMNS = [
  'state and system',
  'longest block of the event loop, ms',
  'most CPU time in one block, ms',
  'longest write under load, ms',
  'longest write during a transfer, ms',
  'transfer, s',
  'peak memory above an empty node, times the data',
  '64 in flight, writes/s',
  'one at a time, ms',
  'bare `fdatasync`, ms',
]
/** Gives all keys the same, realistic length. */
const FIRST_KEY = 1e13
const KEY_BYTES = `k${FIRST_KEY}`.length
const ETCD_OVERWRITE_SECONDS = 20
const SYNCS = 300

interface Round {
  readonly blockMs: number
  readonly blockCpuMs: number
  readonly loadWriteMs: number
  readonly transferWriteMs: number
  readonly transferSeconds: number
  readonly peakMegabytes: number
  readonly perSecond: number
  readonly singleMs: number
  readonly syncMs: number
}

function durationsOf(blocks: readonly StoreReading[]): number[] {
  return blocks.map(block => Math.round(block.longestMs!))
}

function bareSyncMs(directory: string, bytes: number): number {
  const fd = openSync(`${directory}/sync`, 'w')
  const value = Buffer.alloc(bytes, 1)
  writeSync(fd, Buffer.alloc(SYNCS * bytes))
  const times = Array.from({ length: SYNCS }, (_, i) => {
    const began = performance.now()
    writeSync(fd, value, 0, bytes, i * bytes)
    fdatasyncSync(fd)
    return performance.now() - began
  })
  closeSync(fd)
  return median(times)
}

async function longestWriteDuring(writer: Store, bytes: number, work: Promise<void>): Promise<number> {
  let isDone = false
  let longestMs = 0
  async function write(): Promise<void> {
    while (!isDone)
      longestMs = Math.max(longestMs, (await writer.call({ bytes, inFlight: 1, seconds: 0.1 })).longestMs!)
  }
  await Promise.all([
    write(),
    work.finally(() => {
      isDone = true
    }),
  ])
  return longestMs
}

async function measure(isEtcd: boolean, entries: number, bytes: number): Promise<Round> {
  const directory = mkdtempSync(`${options.directory}/corosync-large-`)
  const syncMs = bareSyncMs(directory, bytes)
  const trio = new Trio(directory, isEtcd, { measuresBlocks: true })
  try {
    const writer = await trio.start()
    const emptyBytes = median(trio.memoryBytes('VmRSS'))
    const first = await writer.call({ entries: 1, bytes })
    const startBlocks = durationsOf(await trio.blocks())
    console.error(`before the load: blocks of ${startBlocks} ms, a first write of ${first.longestMs!.toFixed(0)} ms`)
    const all = { entries, bytes, firstKey: FIRST_KEY }
    const fill = await writer.call({ ...all, isBulk: isEtcd })
    const load = await writer.call({ ...all, ...(isEtcd && { limitSeconds: ETCD_OVERWRITE_SECONDS }) })
    const single = await writer.call({ bytes, inFlight: 1, seconds })
    const [peaks, blocks] = [trio.memoryBytes('VmHWM'), await trio.blocks()]
    const rejoin = await trio.removeFollower()
    // The removal itself is not measured.
    await writer.call({ entries: 1, bytes })
    const began = performance.now()
    const transferWriteMs = await longestWriteDuring(writer, bytes, rejoin())
    const transferSeconds = (performance.now() - began) / 1000
    peaks.push(...trio.memoryBytes('VmHWM'))
    blocks.push(...(await trio.blocks()))
    const megabytes = peaks.map(peak => Math.round((peak - emptyBytes) / 1e6))
    console.error(`each node after the load, then after the transfer: ${megabytes} MB; ${durationsOf(blocks)} ms`)
    return {
      blockMs: Math.max(...durationsOf(blocks)),
      blockCpuMs: Math.max(...blocks.map(block => block.longestCpuMs!)),
      loadWriteMs: Math.max(isEtcd ? 0 : fill.longestMs!, load.longestMs!),
      transferWriteMs,
      transferSeconds,
      peakMegabytes: Math.max(...megabytes),
      perSecond: load.perSecond,
      singleMs: single.medianMs,
      syncMs,
    }
  } finally {
    await trio.stop()
    rmSync(directory, { recursive: true, force: true })
  }
}

function cellsOf(measured: readonly Round[], isEtcd: boolean, dataBytes: number): string[] {
  const medianOf = (figure: keyof Round): number => median(measured.map(round => round[figure]))
  const withRange = (figure: keyof Round): string => {
    const values = measured.map(round => Math.round(round[figure]))
    const range = values.length > 1 ? ` (${Math.min(...values)} to ${Math.max(...values)})` : ''
    return medianOf(figure).toFixed(0) + range
  }
  return [
    isEtcd ? '-' : withRange('blockMs'),
    isEtcd ? '-' : withRange('blockCpuMs'),
    withRange('loadWriteMs'),
    withRange('transferWriteMs'),
    medianOf('transferSeconds').toFixed(1),
    `${((medianOf('peakMegabytes') * 1e6) / dataBytes).toFixed(2)} (${medianOf('peakMegabytes')} MB)`,
    medianOf('perSecond').toFixed(0),
    medianOf('singleMs').toFixed(2),
    medianOf('syncMs').toFixed(2),
  ]
}

const options = readOptions({
  only: { type: 'string', default: '500mb' },
  systems: { type: 'string', default: SYSTEMS.join() },
  rounds: { type: 'string', default: '1' },
  /** Divides the number of entries, for a trial. */
  divide: { type: 'string', default: '1' },
  /** The duration of the writes one at a time. */
  seconds: { type: 'string', default: '5' },
  directory: { type: 'string', default: DISK },
  write: { type: 'boolean', default: false },
})
const sizes = byName('only', options.only, SIZES)
const systems = choices('systems', options.systems, SYSTEMS)
const rounds = wholeNumber('rounds', options.rounds, 1)
const divisor = wholeNumber('divide', options.divide, 1)
const seconds = Number(options.seconds)
if (!(seconds > 0)) refuse(`--seconds: '${options.seconds}' is not a positive number`)
if (options.write && divisor > 1 && !isTrial) refuse('--write records only the full sizes')
checkDirectory(options.directory)
const blocker = systems.includes('etcd') && peerBlocker()
if (blocker) refuse(`${blocker}; --systems corosync-ts leaves etcd out`)
await expectQuiet(options.write)

const rows = new Map<string, string[]>()
for (const size of sizes) {
  const entries = Math.ceil(size.entries / divisor)
  const results = new Map(systems.map(system => [system, [] as Round[]]))
  for (let round = 0; round < rounds; round++) {
    for (const [system, measured] of results) {
      const title = `${entries} x ${size.bytes} B, ${system}`
      console.error(`${process.uptime().toFixed(0)} s: ${title}`)
      measured.push(await measure(system === 'etcd', entries, size.bytes))
      rows.set(title, [title, ...cellsOf(measured, system === 'etcd', entries * (KEY_BYTES + size.bytes))])
    }
  }
}
const how = rounds === 1 ? 'one round' : `medians of ${rounds} alternating rounds, with the range of the longest times`
const table = figureTable(COLUMNS, [...rows.values()])
console.log(`${how}; ${machine()}\n\n${table}`)
if (options.write) recordTable('large-state', how, table)
