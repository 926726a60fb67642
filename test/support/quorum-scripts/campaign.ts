// `npm run campaign quorum [SCRIPTS [FIRST_SEED]]`: compares quorum with that of C daemons, under random scripts. A
// difference prints the steps and both states, and saves the daemons' logs in .campaign/. Needs root.

import { mkdirSync, writeFileSync } from 'node:fs'
import { interopSkipReason } from '../testbed/testbed.js'
import { compareWithC } from './compare.js'
import { randomScript } from './script.js'

const TOKEN_MS = 1000

const [scripts = 32, firstSeed = 1] = process.argv.slice(2).map(Number)
const problem = [scripts, firstSeed].every(value => Number.isSafeInteger(value) && value > 0)
  ? interopSkipReason()
  : 'SCRIPTS and FIRST_SEED must be positive integers'
if (problem !== undefined) {
  console.error(problem)
  process.exit(2)
}

let steps = 0
let differences = 0
let diverged = 0
for (let seed = firstSeed; seed < firstSeed + scripts; seed++) {
  const script = randomScript(seed)
  const { agreed, difference, hasDiverged, logs = '' } = await compareWithC(script, TOKEN_MS)
  steps += agreed.length
  const title = `seed ${seed}, ${script.transport}, ${JSON.stringify(script.file)}`
  console.log(`${title}: ${agreed.length} equal steps, ${agreed.flat().length} changes of quorum`)
  if (difference === undefined) continue
  if (hasDiverged) diverged++
  else differences++
  const file = `.campaign/quorum-${seed}.log`
  mkdirSync('.campaign', { recursive: true })
  writeFileSync(file, logs)
  console.log(`${difference}\nThe logs are in ${file}.`)
}
console.log(`${scripts} scripts, ${steps} equal steps, ${differences} differences, ${diverged} ended by a regrouping`)
process.exitCode = differences === 0 ? 0 : 1
