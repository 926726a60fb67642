// Runs tests with `node:test`. It prints progress, failures, the reasons for skipped tests, and counts.
// Tests are selected by tier (test-tiers.mjs), by a part of their path (engine/totem/membership/absent), or by the
// source file that they check (src/engine/totem/membership/absent.ts). Without names, the fast tier runs, and with
// --all also the slow one. --verbose lists every test, as does --test-name-pattern or a run of few files.
// In the full run of CI, a skipped test is a failure, unless it needs a peer that no package provides.
import { spawnSync } from 'node:child_process'
import { setMaxListeners } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { SourceMap } from 'node:module'
import { getPriority, tmpdir } from 'node:os'
import { dirname, join, relative, resolve } from 'node:path'
import { run } from 'node:test'
import { spec } from 'node:test/reporters'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { runPooled } from './interop-schedule.mjs'
import { createCostMeter } from './test-cost.mjs'
import { findTests } from './test-files.mjs'
import { countSummary, createOutcomeReader, failureSummary, skipSummary } from './test-outcomes.mjs'
import { CONCURRENCY, scheduleOf } from './test-schedule.mjs'
import { TIERS, tierOf } from './test-tiers.mjs'

/** @typedef {import('./test-outcomes.mjs').Outcome} Outcome */

const root = join(dirname(fileURLToPath(import.meta.url)), '..')
/** A run of at most this number of files lists them, and all their tests. */
const LISTED = 20
const PROGRESS_MS = 10_000
/** A batch that is silent for this long hangs. At a low priority, tests get only the CPU time that others leave. */
const SILENCE_MS = (getPriority() > 0 ? 60 : 15) * 60_000
/**
 * Each names the installed tree of a peer that no package has. Without it, tests are skipped with 'VARIABLE is not
 * set'.
 */
const OPTIONAL_PEERS = ['COROSYNC_LEGACY_14', 'COROSYNC_LEGACY_24', 'OPENAIS_LEGACY_080', 'OPENAIS_LEGACY_11']

/** @type {(reason: string) => never} */
function refuse(reason) {
  console.error(reason)
  process.exit(1)
}

function readArguments() {
  try {
    return parseArgs({
      allowPositionals: true,
      options: {
        all: { type: 'boolean' },
        verbose: { type: 'boolean' },
        'test-name-pattern': { type: 'string', multiple: true },
      },
    })
  } catch (error) {
    refuse(`${error}\nusage: npm run t -- [NAME...] [--all] [--verbose] [--test-name-pattern=REGEXP]`)
  }
}

const { values: options, positionals: names } = readArguments()
const testNamePatterns = options['test-name-pattern']

/** @type {Map<string, SourceMap | undefined>} By compiled file. */
const maps = new Map()

/** @type {(file: string) => SourceMap | undefined} */
function sourceMap(file) {
  if (!maps.has(file)) {
    const stored = `${file}.map`
    maps.set(file, existsSync(stored) ? new SourceMap(JSON.parse(readFileSync(stored, 'utf8'))) : undefined)
  }
  return maps.get(file)
}

/** Without the lookbehind, the time would grow with the square of a word's length. */
const COMPILED_PLACE = /(?<![^\s:()'"])(?:file:\/\/)?([^\s:()'"]*\bdist\/[^\s:()'"]+\.js):(\d+):(\d+)/g

/**
 * Replaces positions in compiled files by those in the sources. --enable-source-maps would do that too, but adds a
 * sixth to the run time of all tests.
 * @type {(text: string) => string}
 */
function withSourcePlaces(text) {
  return text.replace(COMPILED_PLACE, (place, path, row, column) => {
    const file = resolve(root, path)
    const entry = sourceMap(file)?.findEntry(Number(row) - 1, Number(column) - 1)
    if (entry === undefined || !('originalSource' in entry) || entry.originalSource === undefined) return place
    const source = relative(root, resolve(dirname(file), entry.originalSource))
    return `${source}:${entry.originalLine + 1}:${entry.originalColumn + 1}`
  })
}

// A user's build, as by `npm ci` or `npm start`, leaves the compiled tests missing or out of date.
if (existsSync(join(root, 'dist/.shipped')) && !existsSync(join(root, 'dist/.built'))) {
  const { status } = spawnSync(process.execPath, [join(root, 'scripts/build.mjs')], { stdio: 'inherit' })
  if (status !== 0) process.exit(status ?? 1)
}

if (names.length === 0) names.push(...(options.all ? ['fast', 'slow'] : ['fast']))
const found = names.map(name => findTests(root, name))
const unknown = names.filter((_, index) => found[index]?.length === 0)
if (unknown.length > 0) refuse(`no compiled test matches '${unknown.join("', '")}'`)
const files = [...new Set(found.flat())]
if (files.length <= LISTED) for (const file of files) console.log(`${file}.test.ts`)
const isVerbose = files.length <= LISTED || testNamePatterns !== undefined || options.verbose === true

process.chdir(root)
const folder = mkdtempSync(join(tmpdir(), 'corosync-test-'))
process.on('exit', () => rmSync(folder, { recursive: true, force: true }))
// Each run listens to the process, and each of its files to the abort signal.
setMaxListeners(0)
/** A signal stops the tests, but the failures so far are still printed. */
const interruption = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interruption.abort(new Error(`got ${signal}`)))

const userEnvironment = { ...process.env }

/** @type {(tier: string) => NodeJS.ProcessEnv} */
function environmentOf(tier) {
  const common = { COROSYNC_STRICT_INVARIANTS: '1', ...userEnvironment }
  // The hosts of interoperation tests have their own /run.
  if (tier === 'interop') return common
  return {
    COROSYNC_AMF_RUN_DIR: join(folder, 'amf'),
    // Coverage is imprecise for cached code.
    ...(!userEnvironment.NODE_V8_COVERAGE && { NODE_COMPILE_CACHE: join(folder, 'cache') }),
    ...common,
    // Only interoperation tests use a registry, and loading certificates more than doubles the start time of Node.js.
    NODE_EXTRA_CA_CERTS: undefined,
  }
}

/**
 * The module that runs these tests. In a group, each file is a suite, which confines its top-level hooks.
 * @type {(group: readonly string[]) => string}
 */
function moduleOf(group) {
  /** @type {(test: string | undefined) => string} */
  const compiled = test => join(root, 'dist', `${test}.test.js`)
  if (group.length === 1) return compiled(group[0])
  const suites = group.map(
    test => `await describe(${JSON.stringify(`${test}.test.ts`)}, () => import("${pathToFileURL(compiled(test))}"))\n`,
  )
  const file = join(folder, `group-of-${group[0]?.replaceAll('/', '-')}.test.mjs`)
  writeFileSync(file, `import { describe } from 'node:test'\n${suites.join('')}`)
  return file
}

/** @type {(outcomes: readonly Outcome[]) => boolean} */
const hasFailure = outcomes => outcomes.some(({ failure }) => failure !== undefined)

/**
 * Runs each group in a process, and adds to `outcomes`. The errors are left to the summary.
 * @type {(groups: readonly string[][], outcomes: Outcome[], write: (text: string) => void) => Promise<void>}
 */
async function runBatch(groups, outcomes, write) {
  const modules = groups.map(moduleOf)
  const outcomeOf = createOutcomeReader(modules)
  const hang = new AbortController()
  const watchdog = setTimeout(() => {
    write(`no output for ${SILENCE_MS / 60_000} minutes: a test hangs\n`)
    hang.abort(new Error('unfinished when a test hung'))
  }, SILENCE_MS)
  const signal = AbortSignal.any([hang.signal, interruption.signal])
  const listing = new spec()
  /** What the tests have printed. A quiet run shows it only if it fails. */
  let held = ''
  for await (const event of run({ files: modules, concurrency: CONCURRENCY, testNamePatterns, signal })) {
    watchdog.refresh()
    const outcome = outcomeOf(event)
    if (outcome !== undefined) outcomes.push(outcome)
    const { type, data } = event
    // The reporter would print errors at these two events.
    if (type === 'test:summary') continue
    listing.write(type === 'test:fail' ? { type, data: { ...data, details: { ...data.details, error: null } } } : event)
    const text = withSourcePlaces(`${listing.read() ?? ''}`)
    if (isVerbose || type === 'test:fail') write(text)
    else if (type === 'test:stdout' || type === 'test:stderr' || type === 'test:diagnostic') held += text
  }
  clearTimeout(watchdog)
  if (signal.aborted && !hasFailure(outcomes)) outcomes.push({ failure: `✖ ${signal.reason}` })
  if (hasFailure(outcomes)) write(held)
}

/** @type {(text: string) => void} */
const print = text => process.stdout.write(text)

/**
 * Prints the counts so far at intervals, if they have changed.
 * @type {(tests: readonly string[]) => Promise<Outcome[]>}
 */
async function runWithProgress(tests) {
  /** @type {Outcome[]} */
  const outcomes = []
  const began = performance.now()
  let printed = countSummary(outcomes)
  const progress = setInterval(() => {
    const [seconds, counts] = [((performance.now() - began) / 1000).toFixed(), countSummary(outcomes)]
    if (!isVerbose && counts !== printed) console.log(`${seconds.padStart(5)} s: ${counts}`)
    printed = counts
  }, PROGRESS_MS)
  await runBatch(scheduleOf(tests, testNamePatterns !== undefined), outcomes, print)
  clearInterval(progress)
  return outcomes
}

/** @type {string[]} */
const failedFiles = []

/**
 * Prints each file's output in one piece, because other files run beside it.
 * @type {(tests: readonly string[]) => Promise<Outcome[]>}
 */
async function runInterop(tests) {
  /** @type {Outcome[]} */
  const all = []
  const costSince = createCostMeter()
  await runPooled(tests, async (/** @type {string} */ test) => {
    if (interruption.signal.aborted) return
    const began = performance.now()
    /** @type {Outcome[]} */
    const outcomes = []
    let output = ''
    if (tests.length > 1) console.log(`${test}: started`)
    await runBatch([[test]], outcomes, tests.length === 1 ? print : text => (output += text))
    console.log(`${output}${test}: ${costSince(began)}`)
    all.push(...outcomes)
    if (hasFailure(outcomes)) failedFiles.push(test)
  })
  return all
}

/**
 * The full run of CI has root and all packages. An ordinary user's `npm test` passes on other CI services too.
 * @param {string} tier
 * @param {string} reason
 * @returns {boolean}
 */
function maySkip(tier, reason) {
  const isFullRun = process.env.CI === 'true' && (tier === 'interop' || process.getuid?.() === 0)
  return !isFullRun || OPTIONAL_PEERS.some(name => process.env[name] === undefined && reason === `${name} is not set`)
}

/** @type {Outcome[]} */
const outcomes = []
const costs = []
const tiers = Object.keys(TIERS).filter(tier => files.some(file => tierOf(file) === tier))
/** Reasons for skipped tests that fail the run. */
const forbidden = new Set()
for (const tier of tiers) {
  if (interruption.signal.aborted) break
  const tests = files.filter(file => tierOf(file) === tier)
  const [began, costSince] = [performance.now(), createCostMeter()]
  if (!isVerbose) console.log(`running ${tests.length} files of the ${tier} tier; --verbose lists every test`)
  // `run()` of Node.js 20 has no option for the environment.
  process.env = environmentOf(tier)
  const ofTier = await (tier === 'interop' ? runInterop(tests) : runWithProgress(tests))
  outcomes.push(...ofTier)
  costs.push(`${tier} tier: ${costSince(began)}${tiers.length > 1 ? `; ${countSummary(ofTier)}` : ''}`)
  for (const { skipped } of ofTier) if (skipped !== undefined && !maySkip(tier, skipped)) forbidden.add(skipped)
}
if (outcomes.length === 0) refuse(`no test ran${testNamePatterns ? ': the pattern matches no name' : ''}`)
// All on one stream, which keeps the order in a pipe.
for (const line of skipSummary(outcomes)) console.log(line)
for (const text of failureSummary(outcomes)) console.log(`\n${withSourcePlaces(text)}`)
if (failedFiles.length > 0) console.log(`failed: ${failedFiles.join(', ')}`)
// The exit is explicit, because a process that survived its abort would keep this one alive.
process.stdout.write(`${[...costs, countSummary(outcomes)].join('\n')}\n`, () => {
  if (hasFailure(outcomes)) process.exit(1)
  if (forbidden.size > 0) refuse(`CI=true: a skipped test is a failure: ${[...forbidden].join('; ')}`)
  process.exit()
})
