// `npm run campaign elections`: searches the schedules of replicas at random, and then within growing bounds.

import { parseArgs } from 'node:util'
import { isReleased, previousBuild } from '../../releases/release.js'
import { loadCode } from './code.js'
import { MODES, type Mode } from './modes.js'
import { cpuSeconds, replayHistory, searchRandomly, searchSystematically } from './plan.js'
import { REACHED_RULES } from './reach.js'
import { describeReach, searchMutants } from './rules.js'
import { ALL_MODES } from './scenarios/modes.js'

const USAGE = `usage: npm run campaign elections -- [options] [MODE...]
       npm run campaign elections -- [options] MODE --replay 'START: MOVES' | --replay SEED
       npm run campaign elections -- [--seconds N] --rules [RULE...]

  MODE               ${Object.keys(ALL_MODES).join(', ')}; by default all
  --seconds N        CPU seconds for each mode (1200), or at most for each rule (120)
  --random SHARE     the part of that time for random schedules, from 0 to 1 (0.2); a scenario has only those
  --release VERSION  search an earlier release instead of this build
  --beside VERSION   each process may also start as that release, under a hold
  --replay HISTORY   print the steps of a history that the search has reported
  --rules            disable the rules of election and commit in turn; fail unless the search finds each`

function fail(message: string): never {
  console.error(`elections: ${message}\n${USAGE}`)
  process.exit(2)
}

function parse() {
  const text = { type: 'string' } as const
  const flag = { type: 'boolean' } as const
  const options = { seconds: text, random: text, release: text, beside: text, replay: text, rules: flag, help: flag }
  try {
    return parseArgs({ options, allowPositionals: true })
  } catch (error) {
    fail((error as Error).message)
  }
}

const { values, positionals } = parse()
const seconds = Number(values.seconds ?? (values.rules ? 120 : 1200))
if (!(seconds > 0)) fail(`--seconds needs a number above 0, not '${values.seconds}'`)
const randomShare = Number(values.random ?? 0.2)
if (!(randomShare >= 0 && randomShare <= 1)) fail(`--random needs a number from 0 to 1, not '${values.random}'`)

const buildOf = (version: string) => (isReleased(version) ? previousBuild(version) : fail(`no release '${version}'`))
const modeOf = (name: string) => (Object.hasOwn(ALL_MODES, name) ? ALL_MODES[name]! : fail(`no mode '${name}'`))

async function loadReleases() {
  const code = await loadCode(values.release === undefined ? undefined : buildOf(values.release))
  return values.beside === undefined ? [code] : [code, await loadCode(buildOf(values.beside))]
}

async function printHistory(mode: Mode, history: string): Promise<boolean> {
  try {
    const violation = replayHistory(mode, await loadReleases(), history, console.log)
    console.log(violation ?? 'no violation')
    return violation === undefined
  } catch (error) {
    if (error instanceof RangeError) fail(error.message)
    throw error
  }
}

async function searchModes(names: readonly string[]): Promise<boolean> {
  const releases = await loadReleases()
  let isClean = true
  for (const [name, mode] of names.map(each => [each, modeOf(each)] as const)) {
    const began = cpuSeconds()
    const report = (line: string) => console.log(`${name}: ${line}`)
    const found = mode.scenario
      ? searchRandomly(mode, releases, began + seconds, report)
      : (searchRandomly(mode, releases, began + randomShare * seconds, report) ??
        searchSystematically(mode, releases, began + seconds, report))
    if (found === undefined) continue
    isClean = false
    console.log(`${name}: VIOLATION of ${found.text}\n  ${name} --replay '${found.history}'`)
  }
  return isClean
}

if (values.help) console.log(USAGE)
else if (values.rules) {
  const unknown = positionals.find(rule => !Object.hasOwn(REACHED_RULES, rule))
  if (unknown !== undefined) fail(`'${unknown}' is no rule within the reach of the search`)
  if (!(await searchMutants(positionals.length > 0 ? positionals : Object.keys(REACHED_RULES), seconds, console.log)))
    process.exitCode = 1
  if (positionals.length === 0) console.log(describeReach())
} else if (values.replay !== undefined) {
  if (positionals.length !== 1) fail('--replay needs one mode')
  if (!(await printHistory(modeOf(positionals[0]!), values.replay))) process.exitCode = 1
} else {
  // The scenarios check promises that earlier releases have not made.
  const all = Object.keys((values.release ?? values.beside) ? MODES : ALL_MODES)
  if (!(await searchModes(positionals.length > 0 ? positionals : all))) process.exitCode = 1
  console.log(`${Math.round(cpuSeconds())} CPU s`)
}
