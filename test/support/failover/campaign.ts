// Random faults (faults.ts) for Redis, PostgreSQL and the session servers with a floating address, on several clusters
// of real daemons at once. It fails if two hosts ever have a part of the service, if the service does not return
// without an operator, if a harmless fault interrupts it, or if a session loses a step. Needs root, loop devices,
// curl, kmod and PostgreSQL.
// Arguments: the number of faults (200), or `each` to spread one of each kind over the clusters; the seed (1); and
// patterns for the titles of the clusters and the names of the faults.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Prng } from '../../../src/sim/prng.js'
import { pause } from '../testbed/testbed.js'
import { FAULTS, type Fault } from './faults.js'
import { runFault } from './run-fault.js'
import { hasSessions, Trial, type TrialSetup } from './trial.js'

const SETUPS: readonly TrialSetup[] = [
  { server: 'redis', kind: 'three nodes', hasFencing: true },
  { server: 'redis', kind: 'three nodes', hasFencing: false },
  { server: 'redis', kind: 'quorum device', hasFencing: false },
  { server: 'postgres', kind: 'three nodes', hasFencing: false },
  { server: 'postgres', kind: 'quorum device', hasFencing: true },
  { server: 'pg_ctl', kind: 'three nodes', hasFencing: true },
  { server: 'sessions in TypeScript', kind: 'three nodes', hasFencing: false, hasPageTimeouts: true },
  { server: 'sessions in C', kind: 'three nodes', hasFencing: false, hasPageTimeouts: true },
]
/** Clusters that start together would starve each other. */
const STAGGER_MS = 5000

const [count = '200', seed = '1', titlePattern = '', faultPattern = ''] = process.argv.slice(2)

/** The acknowledged steps of all session servers. */
let steps = 0

function titleOf({ server, kind, hasFencing }: TrialSetup): string {
  return `${server}, ${kind}, ${hasFencing ? 'fenced' : 'unfenced'}`
}

function faultsFor(setup: TrialSetup): readonly Fault[] {
  return FAULTS.filter(({ name, applies }) => new RegExp(faultPattern).test(name) && (applies?.(setup) ?? true)).filter(
    ({ suitsSessions }) => suitsSessions || !hasSessions(setup),
  )
}

/** Draws without replacement, so that a run has every kind. It does not depend on the other clusters. */
function randomPlan(setup: TrialSetup, length: number): readonly Fault[] {
  const prng = new Prng(Number(seed), titleOf(setup))
  const deck: Fault[] = []
  return Array.from({ length }, () => {
    if (deck.length === 0) deck.push(...faultsFor(setup).flatMap(fault => Array<Fault>(fault.weight).fill(fault)))
    return deck.splice(prng.int(deck.length), 1)[0]!
  })
}

function plansFor(setups: readonly TrialSetup[]): readonly (readonly Fault[])[] {
  if (count !== 'each') return setups.map(setup => randomPlan(setup, Math.ceil(Number(count) / setups.length)))
  const plans = setups.map((): Fault[] => [])
  for (const fault of FAULTS) {
    const possible = plans.filter((_, i) => faultsFor(setups[i]!).includes(fault))
    possible.sort((a, b) => a.length - b.length)[0]?.push(fault)
  }
  return plans
}

/** Resolves with the number of faults that have passed. After a failure, a new cluster gets the remaining faults. */
async function runCluster(setup: TrialSetup, plan: readonly Fault[]): Promise<number> {
  let trial: Trial | undefined
  let passed = 0
  for (const [i, fault] of plan.entries()) {
    const name = `${titleOf(setup)}, ${i + 1}: ${fault.name}`
    const notes: string[] = []
    let since: Date | undefined
    try {
      if (trial === undefined) {
        trial = await Trial.create(setup)
        await trial.start()
      }
      since = new Date()
      const report = await runFault(trial, fault, new Prng(Number(seed), name), text => notes.push(text))
      if (report !== undefined) notes.push(`${report.steps} steps, longest gap ${report.longestGapMs} ms`)
      steps += report?.steps ?? 0
      console.log(`${name}: ${notes.join(', ')} (${Math.round((Date.now() - since.getTime()) / 1000)} s)`)
      passed++
    } catch (error) {
      const file = join(tmpdir(), `failover-${seed}-${SETUPS.indexOf(setup)}-${i + 1}.log`)
      const heading = `FAILED: ${name}: ${since ? `${notes.join(', ')}, from ${since.toISOString()}` : 'set-up'}`
      const text = [heading, ...(trial?.site.violations ?? []), (error as Error).message].join('\n')
      writeFileSync(file, `${text}\n${trial?.site.logs(200_000)}`)
      console.log(`${text.slice(0, 700)}\nThe logs are in ${file}`)
      process.exitCode = 1
      await trial?.down()
      trial = undefined
      if (since === undefined) break
    }
  }
  await trial?.down()
  return passed
}

const chosen = SETUPS.filter(setup => new RegExp(titlePattern).test(titleOf(setup)) && faultsFor(setup).length > 0)
const plans = plansFor(chosen)
assert.ok(plans.flat().length > 0, 'the arguments select no fault')
const counts = await Promise.all(
  chosen.map((setup, i) => pause(i * STAGGER_MS).then(() => runCluster(setup, plans[i]!))),
)
const passed = counts.reduce((sum, each) => sum + each, 0)
console.log(
  process.exitCode
    ? `FAILED: ${passed} of ${plans.flat().length} faults have passed`
    : `${passed} faults: two hosts were never active, and the service always returned${steps > 0 ? `; none of ${steps} steps was lost` : ''}`,
)
