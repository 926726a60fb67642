// Runs tests with the test runner of Node.js. It prints progress, failures, the reasons for skipped tests, and counts.
// Tests are selected by tier (test-tiers.mjs), by a part of their path (engine/totem/membership/absent), or by the
// source file that they check (src/engine/totem/membership/absent.ts). Without names, the fast tier runs, and with
// --all also the slow one. --verbose lists every test, as does a run of few files. Other options go to the runner.
// In the full run of CI, a skipped test is a failure, unless it needs a peer that no package provides.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { SourceMap } from 'node:module'
import { getPriority, tmpdir } from 'node:os'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { runPooled } from './interop-schedule.mjs'
import { createCostMeter } from './test-cost.mjs'
import { findTests, namesLike } from './test-files.mjs'
import { countSummary, failureSummary, kindOfLine, skipSummary } from './test-outcomes.mjs'
import { batchOf } from './test-schedule.mjs'
import { TIERS, tierOf } from './test-tiers.mjs'

const root = join(dirname(fileURLToPath(import.meta.url)), '..')
/** A run of at most this number of files lists them, and all their tests. */
const LISTED = 20
const PROGRESS_MS = 10_000
/** A batch that prints nothing for this long is interrupted. The runner then names the files that still run. */
// At a low priority, tests get only the CPU time that others leave, so they may be silent for longer.
const SILENCE_MS = (getPriority() > 0 ? 60 : 15) * 60_000
/**
 * Each names the installed tree of a peer that no package has. Without it, tests are skipped with 'VARIABLE is not
 * set'.
 */
const OPTIONAL_PEERS = ['COROSYNC_LEGACY_14', 'COROSYNC_LEGACY_24', 'OPENAIS_LEGACY_080', 'OPENAIS_LEGACY_11']
const names = []
const options = []
/** Options of the runner whose value may be an argument of its own. */
const withValue = ['--test-name-pattern', '--test-skip-pattern', '--test-timeout']
for (const [index, arg] of process.argv.slice(2).entries()) {
  const isOption = arg.startsWith('-') || withValue.includes(process.argv[index + 1])
  if (arg !== '--all' && arg !== '--verbose') (isOption ? options : names).push(arg)
}

/** SourceMap by compiled file; undefined where there is none. */
const maps = new Map()

function sourceMap(file) {
  if (!maps.has(file)) {
    const stored = `${file}.map`
    maps.set(file, existsSync(stored) ? new SourceMap(JSON.parse(readFileSync(stored, 'utf8'))) : undefined)
  }
  return maps.get(file)
}

/**
 * Replaces positions in compiled files by those in the sources. --enable-source-maps would do that too, but adds a
 * sixth to the run time of all tests.
 */
function withSourcePlaces(line) {
  return line.replace(/(?:file:\/\/)?([^\s:()'"]*\bdist\/[^\s:()'"]+\.js):(\d+):(\d+)/g, (place, path, row, column) => {
    const file = resolve(root, path)
    const entry = sourceMap(file)?.findEntry(Number(row) - 1, Number(column) - 1)
    if (entry?.originalSource === undefined) return place
    const source = relative(root, resolve(dirname(file), entry.originalSource))
    return `${source}:${entry.originalLine + 1}:${entry.originalColumn + 1}`
  })
}

// A user's build, as by `npm ci` or `npm start`, leaves the compiled tests missing or out of date.
if (existsSync(join(root, 'dist/.shipped')) && !existsSync(join(root, 'dist/.built'))) {
  const { status } = spawnSync(process.execPath, [join(root, 'scripts/build.mjs')], { stdio: 'inherit' })
  if (status !== 0) process.exit(status ?? 1)
}

if (names.length === 0) names.push(...(process.argv.includes('--all') ? ['fast', 'slow'] : ['fast']))
const found = names.map(name => findTests(root, name))
for (const [index, name] of names.entries()) {
  if (found[index].length === 0)
    console.error(`no test matches '${name}'; similar: ${namesLike(root, name).join(', ')}`)
}
if (found.some(files => files.length === 0)) process.exit(1)
const files = [...new Set(found.flat())]
if (files.length <= LISTED) for (const file of files) console.log(`${file}.test.ts`)
const interop = files.filter(file => tierOf(file) === 'interop')
const hasNamePattern = options.some(option => option.startsWith('--test-name-pattern'))
const isVerbose = files.length <= LISTED || hasNamePattern || process.argv.includes('--verbose')

/** A module that runs the files one after the other. Each is a suite, which confines its top-level hooks. */
function groupModule(tests) {
  const suites = tests.map(test => {
    const url = pathToFileURL(join(root, 'dist', `${test}.test.js`))
    return `await describe(${JSON.stringify(`${test}.test.ts`)}, () => import(${JSON.stringify(url)}))\n`
  })
  return `import { describe } from 'node:test'\n${suites.join('')}`
}

/** The runner sorts its files by path, so numbered names set their order. A list of tests becomes one file. */
function numberedFiles(tests, folder) {
  return tests.map((entry, index) => {
    const group = [entry].flat()
    const file = join(folder, `${String(index).padStart(3, '0')}-${basename(group[0])}.test.mjs`)
    if (group.length > 1) writeFileSync(file, groupModule(group))
    else symlinkSync(join(root, 'dist', `${group[0]}.test.js`), file)
    return file
  })
}

/**
 * The complete lines that test-outcomes.mjs has written so far.
 * @param {string} file
 * @returns {import('./test-outcomes.mjs').Outcome[]}
 */
function readOutcomes(file) {
  const lines = existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : []
  return lines.map(line => JSON.parse(line))
}

/**
 * Prints the counts so far at intervals, if they have changed.
 * @param {string} outcomesFile
 * @returns {NodeJS.Timeout}
 */
function startProgress(outcomesFile) {
  const began = performance.now()
  let printed = countSummary([])
  return setInterval(() => {
    const counts = countSummary(readOutcomes(outcomesFile))
    if (counts !== printed) console.log(`${((performance.now() - began) / 1000).toFixed().padStart(5)} s: ${counts}`)
    printed = counts
  }, PROGRESS_MS)
}

/** Returns the runner's exit status, and the outcomes of the tests. */
async function runBatch({ tests, concurrency, isOrdered }, print) {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-test-'))
  const outcomesFile = join(folder, 'outcomes')
  const reporters = ['spec', 'stdout', './scripts/test-outcomes.mjs', outcomesFile].map(
    (value, i) => `--test-reporter${i % 2 === 0 ? '' : '-destination'}=${value}`,
  )
  const isInterop = interop.includes(tests[0])
  const env = {
    COROSYNC_STRICT_INVARIANTS: '1',
    ...(process.stdout.isTTY && { FORCE_COLOR: '1' }),
    // The hosts of interoperation tests have their own /run.
    ...(!isInterop && { COROSYNC_AMF_RUN_DIR: join(folder, 'amf') }),
    // Coverage is imprecise for cached code.
    ...(!isInterop && !process.env.NODE_V8_COVERAGE && { NODE_COMPILE_CACHE: join(folder, 'cache') }),
    ...process.env,
    // Only interoperation tests use a registry, and loading certificates more than doubles the start time of Node.js.
    ...(!isInterop && { NODE_EXTRA_CA_CERTS: undefined }),
  }
  const paths = isOrdered ? numberedFiles(tests, folder) : tests.map(test => `dist/${test}.test.js`)
  const args = ['--test', `--test-concurrency=${concurrency}`, ...reporters, ...options, ...paths]
  const run = spawn(process.execPath, args, { cwd: root, stdio: ['ignore', 'pipe', 'inherit'], env })
  const ended = once(run, 'close')
  const watchdog = setTimeout(() => {
    print(`no output for ${SILENCE_MS / 60_000} minutes: a test hangs`)
    run.kill('SIGINT')
  }, SILENCE_MS)
  const progress = isVerbose || isInterop ? undefined : startProgress(outcomesFile)
  /** What the tests have printed. A quiet run shows it only if it fails. */
  const held = []
  let isQuiet = !isVerbose
  for await (const line of createInterface({ input: run.stdout })) {
    watchdog.refresh()
    const kind = isQuiet ? kindOfLine(line) : undefined
    if (kind === 'errors') {
      for (const each of held.splice(0)) print(withSourcePlaces(each))
      isQuiet = false
    }
    if (kind === 'output') held.push(line)
    else if (kind !== 'routine') print(withSourcePlaces(line))
  }
  clearTimeout(watchdog)
  clearInterval(progress)
  const [code] = await ended
  if (code !== 0) for (const line of held) print(withSourcePlaces(line))
  const outcomes = readOutcomes(outcomesFile)
  rmSync(folder, { recursive: true, force: true })
  return { code: code ?? 1, outcomes }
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

const results = []
const failedFiles = []

/** Prints the file's output in one piece, because other files run beside it. */
async function runInterop(test, costSince) {
  const began = performance.now()
  const output = []
  const print = interop.length === 1 ? console.log : line => output.push(line)
  if (interop.length > 1) console.log(`${test}: started`)
  const result = await runBatch({ tests: [test], concurrency: 1 }, print)
  console.log([...output, `${test}: ${costSince(began)}`].join('\n'))
  results.push(result)
  if (result.code !== 0) failedFiles.push(test)
}

const costs = []
const tiers = Object.keys(TIERS).filter(tier => files.some(file => tierOf(file) === tier))
/** Reasons for skipped tests that fail the run. */
const forbidden = new Set()
for (const tier of tiers) {
  const tests = files.filter(file => tierOf(file) === tier)
  const [began, tierCost, fileCost, first] = [performance.now(), createCostMeter(), createCostMeter(), results.length]
  if (!isVerbose) console.log(`running ${tests.length} files of the ${tier} tier; --verbose lists every test`)
  if (tier === 'interop') await runPooled(tests, test => runInterop(test, fileCost))
  else results.push(await runBatch(batchOf(tests, hasNamePattern), console.log))
  const ofTier = results.slice(first).flatMap(({ outcomes }) => outcomes)
  costs.push(`${tier} tier: ${tierCost(began)}${tiers.length > 1 ? `; ${countSummary(ofTier)}` : ''}`)
  for (const { skipped } of ofTier) if (skipped !== undefined && !maySkip(tier, skipped)) forbidden.add(skipped)
}
let status = results.find(({ code }) => code !== 0)?.code ?? 0
const outcomes = results.flatMap(result => result.outcomes)
// All on one stream, which keeps the order in a pipe.
for (const line of skipSummary(outcomes)) console.log(line)
for (const text of failureSummary(outcomes)) console.log(`\n${withSourcePlaces(text)}`)
if (failedFiles.length > 0) console.log(`failed: ${failedFiles.join(', ')}`)
if (outcomes.length > 0) for (const line of [...costs, countSummary(outcomes)]) console.log(line)
else if (status !== 0) console.error('no test ran: the runner has failed, as it does for an unknown option')

if (status === 0 && forbidden.size > 0) {
  console.error(`CI=true: a skipped test is a failure: ${[...forbidden].join('; ')}`)
  status = 1
}
if (status === 0 && outcomes.length === 0) {
  console.error('no test ran: the pattern matches no name')
  status = 1
}
process.exitCode = status
