// `corosync-sim shrink`: minimises a failing scenario and reports each reduction. At the end it prints the remaining
// fault schedule, the last events, and the command to replay it. The exit status is 1 if the scenario fails, as
// expected, and 0 if all properties hold.

import { runScenario } from '../../sim/run.js'
import type { Scenario } from '../../sim/scenario.js'
import { shrink } from '../../sim/shrink.js'
import type { RunResult } from '../../sim/simulation.js'
import { formatFailure, formatStoryLine } from '../../sim/trace.js'
import { describeScenario, type Print, printResult } from './replay.js'
import { saveScenario } from './scenario-file.js'

/** The number of event lines shown before the violation. */
const STORY_LINES = 30
/** See ShrinkOptions. */
const OTHER_SEEDS = 5

export interface ShrinkCommandOptions {
  /** The time limit, in minutes of real time. */
  readonly minutes: number
  /** The file that receives each smaller scenario as soon as it is found. */
  readonly out: string | undefined
}

export function shrinkCommand(scenario: Scenario, { minutes, out }: ShrinkCommandOptions, print: Print): number {
  const first = runScenario(scenario, { explains: true })
  if (first.violations.length === 0) {
    print(`${formatFailure(first)}: nothing to shrink`)
    return 0
  }
  const defect = defectOf(first)
  const began = Date.now()
  const progress = (text: string) =>
    process.stderr.write(`${((Date.now() - began) / 1000).toFixed(0).padStart(5)} s  ${text}\n`)
  progress(`${sizeOf(scenario)}: ${formatFailure(first)}`)
  if (out !== undefined) saveScenario(out, scenario)
  const {
    scenario: smallest,
    tries,
    complete,
  } = shrink(scenario, other => defectOf(runScenario(other, { explains: true })) === defect, {
    otherSeeds: OTHER_SEEDS,
    outOfTime: () => Date.now() - began > minutes * 60_000,
    found: (found, by, count) => {
      progress(`${sizeOf(found)}: ${by}, try ${count}`)
      if (out !== undefined) saveScenario(out, found)
    },
  })
  progress(`${complete ? 'nothing smaller found' : 'out of time'} after ${tries} tries`)
  tell(smallest, print)
  if (out !== undefined) print(`corosync-sim replay --scenario ${out}`)
  return 1
}

/** Identifies the failure that shrinking must preserve: the property and, for an exception, its first line. */
function defectOf({ violations }: RunResult): string | undefined {
  const first = violations[0]
  return first?.property === 'exception' ? `exception ${first.text.split('\n', 1)[0]}` : first?.property
}

function sizeOf({ faults, nodeIds, engine, faultEndMs }: Scenario): string {
  const [nodes, kind] = [nodeIds.length, engine === 'ring' ? 'single ring' : 'node']
  return (
    `${faults.length} fault${faults.length === 1 ? '' : 's'}, ${nodes} ${kind}${nodes === 1 ? '' : 's'}, ` +
    `${(faultEndMs / 1000).toFixed(3)} s`
  )
}

function tell(scenario: Scenario, print: Print): void {
  const lines: string[] = []
  const result = runScenario(scenario, {
    explains: true,
    story: (now, nodeId, text) => lines.push(formatStoryLine(now, nodeId, text)),
  })
  for (const line of describeScenario(scenario)) print(line)
  print('')
  if (lines.length > STORY_LINES) print(`... ${lines.length - STORY_LINES} lines before`)
  for (const line of lines.slice(-STORY_LINES)) print(line)
  print('')
  printResult(result, print)
}
