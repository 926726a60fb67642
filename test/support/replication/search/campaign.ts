// `npm run campaign elections`: searches the schedules of replicas within growing bounds, and then at random.

import { parseArgs } from 'node:util'
import { isReleased, previousBuild } from '../../releases/release.js'
import { loadCode } from './code.js'
import { MODES, type Mode } from './modes.js'
import { cpuSeconds, replayHistory, searchMode } from './plan.js'
import { REACHED_RULES } from './reach.js'
import { searchMutants } from './rules.js'

const USAGE = `usage: npm run campaign elections -- [options] [MODE...]
       npm run campaign elections -- [options] MODE --replay 'START: MOVES' | --replay SEED
       npm run campaign elections -- [--seconds N] --rules [RULE...]

  MODE               ${Object.keys(MODES).join(', ')}; by default all
  --seconds N        CPU seconds for each mode (1200), or for each rule (60)
  --release VERSION  search an earlier release instead of this build
  --beside VERSION   each process may also start as that release, under a hold
  --replay HISTORY   print the steps of a history that the search has reported
  --rules            disable each rule of election and commit in turn, and list those for which no violation is found`

function fail(message: string): never {
  console.error(`elections: ${message}\n${USAGE}`)
  process.exit(2)
}

function parse() {
  const text = { type: 'string' } as const
  const flag = { type: 'boolean' } as const
  const options = { seconds: text, release: text, beside: text, replay: text, rules: flag, help: flag }
  try {
    return parseArgs({ options, allowPositionals: true })
  } catch (error) {
    fail((error as Error).message)
  }
}

const { values, positionals } = parse()
const seconds = Number(values.seconds ?? (values.rules ? 60 : 1200))
if (!(seconds > 0)) fail(`--seconds needs a number above 0, not '${values.seconds}'`)

const buildOf = (version: string) => (isReleased(version) ? previousBuild(version) : fail(`no release '${version}'`))
const modeOf = (name: string) => (Object.hasOwn(MODES, name) ? MODES[name]! : fail(`no mode '${name}'`))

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
    const found = searchMode(mode, releases, seconds, line => console.log(`${name}: ${line}`))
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
} else if (values.replay !== undefined) {
  if (positionals.length !== 1) fail('--replay needs one mode')
  if (!(await printHistory(modeOf(positionals[0]!), values.replay))) process.exitCode = 1
} else {
  if (!(await searchModes(positionals.length > 0 ? positionals : Object.keys(MODES)))) process.exitCode = 1
  console.log(`${Math.round(cpuSeconds())} CPU s`)
}
