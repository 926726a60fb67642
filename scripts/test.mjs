// Runs tests with the test runner of Node.js, and ends with the reasons for skipped tests and the errors of failed
// ones. Tests are selected by tier (test-tiers.mjs), by a part of their path (engine/totem/membership/absent), or by
// the source file that they check (src/engine/totem/membership/absent.ts). Without names, the fast tier runs, and with
// --all also the slow one. Other options go to the runner. With CI=true, a skipped interoperation test is a failure,
// unless it needs a peer that no package provides.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { SourceMap } from 'node:module'
import { tmpdir } from 'node:os'
import { basename, dirname, join, relative, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { runPooled } from './interop-schedule.mjs'
import { createCostMeter } from './test-cost.mjs'
import { findTests, namesLike } from './test-files.mjs'
import { failureSummary, skipSummary } from './test-outcomes.mjs'
import { batchOf } from './test-schedule.mjs'
import { TIERS, tierOf } from './test-tiers.mjs'

const root = join(dirname(fileURLToPath(import.meta.url)), '..')
/** At most this number of files are listed before they run. */
const LISTED = 20
/** A batch that prints nothing for this long is interrupted. The runner then names the files that still run. */
const SILENCE_MS = 15 * 60_000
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
  if (arg !== '--all') (isOption ? options : names).push(arg)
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
const withInterop = interop.length > 0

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

/** Returns the runner's exit status, and the lines of test-outcomes.mjs. */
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
  for await (const line of createInterface({ input: run.stdout })) {
    watchdog.refresh()
    print(withSourcePlaces(line))
  }
  clearTimeout(watchdog)
  const [code] = await ended
  const lines = existsSync(outcomesFile) ? readFileSync(outcomesFile, 'utf8').split('\n').slice(0, -1) : []
  rmSync(folder, { recursive: true, force: true })
  return { code: code ?? 1, lines }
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

const hasNamePattern = options.some(option => option.startsWith('--test-name-pattern'))
const costs = []
for (const tier of Object.keys(TIERS)) {
  const tests = files.filter(file => tierOf(file) === tier)
  if (tests.length === 0) continue
  const [began, tierCost, fileCost] = [performance.now(), createCostMeter(), createCostMeter()]
  if (tier === 'interop') await runPooled(tests, test => runInterop(test, fileCost))
  else results.push(await runBatch(batchOf(tests, hasNamePattern), console.log))
  costs.push(`${tier} tier: ${tierCost(began)}`)
}
let status = results.find(({ code }) => code !== 0)?.code ?? 0
const outcomes = results.flatMap(({ lines }) => lines.map(line => JSON.parse(line)))
const skipped = outcomes.flatMap(outcome => outcome.skipped ?? [])
// All on one stream, which keeps the order in a pipe.
for (const line of [...costs, ...skipSummary(skipped)]) console.log(line)
for (const text of failureSummary(outcomes)) console.log(`\n${withSourcePlaces(text)}`)
if (failedFiles.length > 0) console.log(`failed: ${failedFiles.join(', ')}`)

const lacksOptionalPeer = reason =>
  OPTIONAL_PEERS.some(name => process.env[name] === undefined && reason === `${name} is not set`)
if (status === 0 && !skipped.every(lacksOptionalPeer) && withInterop && process.env.CI === 'true') {
  console.error('CI=true: a skipped interoperation test is a failure')
  status = 1
}
if (status === 0 && outcomes.length === 0) {
  console.error('no test ran: the pattern matches no name')
  status = 1
}
process.exitCode = status
