// `npm run campaign primary-component [SEED]`: every interruption of the voting, every sequence of three events with
// the logs and with the folders, and random first starts and changes of hosts.
// Out: each case that fails, the totals and an exit status.

import assert from 'node:assert/strict'
import { searchAttempts } from './attempts.js'
import { FOLDER_SEQUENCES, runFolderSequence } from './folders.js'
import { runHostChanges } from './hosts.js'
import { runEmptiedStart, runFirstStart, runLateMerge, runSequence, SEQUENCES } from './sequences.js'

const FIRST_STARTS = 2000
const HOST_RUNS = 5000
const round = Number(process.argv[2] ?? 1)
assert(Number.isInteger(round) && round > 0, 'the seed must be a positive integer')

async function runAll(what: string, count: number, run: (index: number, seed: number) => unknown): Promise<void> {
  let failed = 0
  for (let index = 0; index < count; index++) {
    const seed = (round - 1) * count + index
    try {
      await run(index, seed)
    } catch (error) {
      failed++
      process.exitCode = 1
      console.log(`${what}, case ${index}, seed ${seed}: ${(error as Error).message}`)
    }
  }
  console.log(`${what}: ${count} cases, ${failed} failed`)
}

await runAll('new hosts, cloned disks and changed addresses', HOST_RUNS, (_, seed) => runHostChanges(seed))
await runAll('first starts', FIRST_STARTS, (_, seed) => runFirstStart(seed))
await runAll('starts with an emptied node', FIRST_STARTS, (_, seed) => runEmptiedStart(seed))
await runAll('merges with frozen nodes', FIRST_STARTS, (_, seed) => runLateMerge(seed))
await runAll('sequences with logs', SEQUENCES.length, (index, seed) => runSequence(SEQUENCES[index]!, seed))
await runAll('sequences with folders', FOLDER_SEQUENCES.length, (index, seed) =>
  runFolderSequence(FOLDER_SEQUENCES[index]!, seed),
)
const { cases, states } = searchAttempts(5, 3)
console.log(`interrupted attempts: ${cases} cases from ${states} distinct states, 0 failed`)
