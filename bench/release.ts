// Compares the durable writes and locks of three embedded nodes with those of the previous release. The clusters take
// short turns, so that a drift of the machine affects all alike. A second cluster of that release shows the noise.

import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { entryPoint, PREVIOUS_RELEASE } from '../test/support/releases/release.js'
import { CHECKOUT } from './checkout.js'
import { byName, refuse, wholeNumber } from './command-line.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'
import { methodLine } from './provenance.js'
import { expectQuiet } from './quiet.js'
import { median } from './readings.js'
import { checkDirectory, DISK, type Store } from './store.js'
import { Trio } from './trio.js'

const LOADS = [
  { name: 'consecutive', title: '100 B, one at a time', load: { bytes: 100, inFlight: 1 } },
  { name: 'parallel', title: '100 B, 64 in flight', load: { bytes: 100, inFlight: 64 } },
  { name: 'locks', title: 'locks taken and released', load: { kind: 'lock', bytes: 0, inFlight: 1 } },
] as const
const BUILD_RELEASE = fileURLToPath(new URL('scripts/build-previous-release.sh', CHECKOUT))
const WARMUP_SECONDS = 2
const TURN_SECONDS = 0.25
const TURNS = 15

const options = readOptions({
  rounds: { type: 'string', default: '4' },
  loads: { type: 'string', default: LOADS.map(({ name }) => name).join() },
  /** The node that makes the calls. Node 1 holds the token of an idle ring. */
  writer: { type: 'string', default: '1' },
  /** The folder of an installed archive or a built checkout, to use instead of the previous release. */
  against: { type: 'string' },
  'no-fast-path': { type: 'boolean', default: false },
  directory: { type: 'string', default: DISK },
})
const loads = byName('loads', options.loads, LOADS)
const writerId = wholeNumber('writer', options.writer, 1, 3)
const rounds = wholeNumber('rounds', options.rounds, 1)
checkDirectory(options.directory)
const build = options.against ?? execFileSync(BUILD_RELEASE, [PREVIOUS_RELEASE], { encoding: 'utf8' }).trimEnd()
const previous = { library: entryPoint(build, 'index') }
if (!existsSync(new URL(previous.library))) refuse(`--against: ${build} has no build of corosync-ts`)
/** The reference, this build, and the control. */
const CLUSTERS = [previous, { usesFastPath: !options['no-fast-path'] }, previous]
await expectQuiet(false)

/** For each load and turn: the calls per second of each cluster. */
const readings: number[][][] = loads.map(() => [])

async function measure(writers: readonly Store[]): Promise<void> {
  for (const [index, { load }] of loads.entries()) {
    for (const writer of writers) await writer.call({ ...load, seconds: WARMUP_SECONDS })
    for (let turn = 0; turn < TURNS; turn++) {
      const rates: number[] = []
      for (const offset of writers.keys()) {
        const at = (turn + offset) % writers.length
        rates[at] = (await writers[at]!.call({ ...load, seconds: TURN_SECONDS })).perSecond
      }
      readings[index]!.push(rates)
    }
  }
}

for (let round = 0; round < rounds; round++) {
  const directory = mkdtempSync(`${options.directory}/corosync-release-`)
  const trios = CLUSTERS.map(setup => new Trio(mkdtempSync(`${directory}/cluster-`), false, setup))
  try {
    // On two slow cores, nine nodes that start at once take longer than their first calls wait.
    const writers: Store[] = []
    for (const trio of trios) writers.push(await trio.start(writerId))
    await measure(writers)
  } finally {
    await Promise.all(trios.map(trio => trio.stop()))
    rmSync(directory, { recursive: true, force: true })
  }
}

const rows = readings.map((turns, index) => [
  loads[index]!.title,
  median(turns.map(rates => rates[0]!)).toFixed(0),
  ...[1, 2].map(at => median(turns.map(rates => rates[at]! / rates[0]!)).toFixed(3)),
])
const reference = options.against ?? PREVIOUS_RELEASE
const head = ['load', `${reference}, calls/s`, 'this build, as a ratio', `${reference} again, as a ratio`]
const how = `medians of ${rounds * TURNS} turns of ${TURN_SECONDS} s on node ${writerId}`
console.log(`${methodLine(how, [])}\n\n${markdownTable(head, rows)}`)
