// `npm run campaign mutations`: checks mutants in parallel. In: the arguments of selection.ts. Out: a line for each
// mutation, and an exit status.

import { mkdtempSync, rmSync } from 'node:fs'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import { type CampaignMutation, selectMutations } from './selection.js'
import { verdictOf } from './verdicts.js'

/** More than the cores, because some mutants are caught when a wait times out. */
const JOBS = availableParallelism() + 2
const DETAIL_CHARS = 80

function chosenMutations(): readonly CampaignMutation[] {
  try {
    return selectMutations(process.argv.slice(2))
  } catch (error) {
    console.error(`mutations: ${(error as Error).message}`)
    process.exit(2)
  }
}

const chosen = chosenMutations()
const waiting = chosen.values()
let caught = 0

async function work(): Promise<void> {
  for (const mutation of waiting) {
    const startMs = performance.now()
    const { result, detail } = await verdictOf(mutation)
    if (result === 'caught') caught++
    const seconds = Math.round((performance.now() - startMs) / 1000)
    const shown = result === 'caught' ? detail.slice(0, DETAIL_CHARS) : detail
    console.log(`${result}  ${mutation.change[0]!.rule}: ${mutation.words} (${seconds} s; ${shown})`)
  }
}

// The environment that scripts/test.mjs gives to tests.
const folder = mkdtempSync(join(tmpdir(), 'corosync-mutants-'))
process.env.COROSYNC_AMF_RUN_DIR ??= join(folder, 'amf')
process.env.NODE_COMPILE_CACHE ??= join(folder, 'cache')
delete process.env.NODE_EXTRA_CA_CERTS

await Promise.all(Array.from({ length: JOBS }, work))
rmSync(folder, { recursive: true, force: true })
console.log(`${caught} of ${chosen.length} mutations were caught`)
process.exitCode = caught === chosen.length ? 0 : 1
