// Compares the durable writes and locks of three embedded nodes with those of the previous release. The clusters take
// short turns, so that a drift of the machine affects all alike. A second cluster of that release shows the noise.

import { mkdtempSync, rmSync } from 'node:fs'
import { entryPoint, PREVIOUS_RELEASE, previousBuild } from '../test/support/releases/release.js'
import { wholeNumber } from './command-line.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'
import { machine } from './provenance.js'
import { expectQuiet } from './quiet.js'
import { median } from './readings.js'
import { checkDirectory, DISK, type Store } from './store.js'
import { Trio } from './trio.js'

const LOADS = [
  { title: '100 B, one at a time', load: { bytes: 100, inFlight: 1 } },
  { title: '100 B, 64 in flight', load: { bytes: 100, inFlight: 64 } },
  { title: 'locks taken and released', load: { kind: 'lock', bytes: 0, inFlight: 1 } },
] as const
const WARMUP_SECONDS = 2
const TURN_SECONDS = 0.25
const TURNS = 15

const options = readOptions({ rounds: { type: 'string', default: '4' }, directory: { type: 'string', default: DISK } })
const rounds = wholeNumber('rounds', options.rounds, 1)
checkDirectory(options.directory)
const previous = entryPoint(previousBuild(PREVIOUS_RELEASE), 'index')
/** The reference, this build, and the control. */
const LIBRARIES = [previous, 'corosync-ts', previous]
await expectQuiet(false)

/** For each load and turn: the calls per second of each cluster. */
const readings: number[][][] = LOADS.map(() => [])

async function measure(writers: readonly Store[]): Promise<void> {
  for (const [index, { load }] of LOADS.entries()) {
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
  const trios = LIBRARIES.map(library => new Trio(mkdtempSync(`${directory}/cluster-`), false, { library }))
  try {
    await measure(await Promise.all(trios.map(trio => trio.start())))
  } finally {
    await Promise.all(trios.map(trio => trio.stop()))
    rmSync(directory, { recursive: true, force: true })
  }
}

const rows = readings.map((turns, index) => [
  LOADS[index]!.title,
  median(turns.map(rates => rates[0]!)).toFixed(0),
  ...[1, 2].map(at => median(turns.map(rates => rates[at]! / rates[0]!)).toFixed(3)),
])
const head = ['load', `${PREVIOUS_RELEASE}, calls/s`, 'this build, as a ratio', `${PREVIOUS_RELEASE} again, as a ratio`]
console.log(`medians of ${rounds * TURNS} turns of ${TURN_SECONDS} s; ${machine()}\n\n${markdownTable(head, rows)}`)
