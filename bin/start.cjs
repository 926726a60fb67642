// Starts a program of this folder. The build bundles the modules of each program into one file (scripts/programs.mjs)
// with V8's code cache beside it, which loads much faster than separate modules.

const { existsSync, readFileSync } = require('node:fs')
const { createRequire, SourceMap } = require('node:module')
const { basename, join } = require('node:path')
const { pathToFileURL } = require('node:url')
const { Script } = require('node:vm')

const ROOT = join(__dirname, '..')
const MODULES = pathToFileURL(join(ROOT, 'dist', 'src')).href

/** The length of the hash at the end of a bundle. */
const MARK_LENGTH = 16
/** Shells and container runtimes report death by signal N as this status plus N. */
const SIGNAL_STATUS = 128

/** The mark at the end of a code cache. V8 accepts the cache of any source of the same length, and then crashes. */
function markOf(text) {
  return Buffer.from(text.slice(-MARK_LENGTH) + process.version)
}

/** Returns the code cache, or undefined if there is none for this source and this version of Node.js. */
function compiledCode(path, text) {
  try {
    const code = readFileSync(path)
    const mark = markOf(text)
    const end = code.length - mark.length
    return mark.equals(code.subarray(end)) ? code.subarray(0, end) : undefined
  } catch {
    return undefined
  }
}

/** Returns the source map of a bundle, or undefined if it has none. */
function positionsOf(file) {
  try {
    return new SourceMap(JSON.parse(readFileSync(`${file}.map`, 'utf8')))
  } catch {
    return undefined
  }
}

/** The first line of a stack trace, with the error code as Node.js prints it. Never throws, whatever the error is. */
function titleOf(error) {
  try {
    const title = Error.prototype.toString.call(error)
    const { code, name, message } = error
    const isTold = typeof code !== 'string' || !code.startsWith('ERR_') || title.includes(`[${code}]`)
    return isTold ? title : `${name} [${code}]: ${message}`
  } catch {
    return 'Error'
  }
}

/** Makes stack traces name the original module and line instead of the bundle. */
function tellModules(file) {
  const position = new RegExp(`(?<=^|[ (])${basename(file)}:(\\d+):(\\d+)`)
  let map
  const place = (joined, line, column) => {
    map ??= positionsOf(file)
    const { originalSource, originalLine, originalColumn } = map?.findEntry(line - 1, column - 1) ?? {}
    if (originalSource === undefined) return joined
    return `${new URL(originalSource, pathToFileURL(file))}:${originalLine + 1}:${originalColumn + 1}`
  }
  Error.prepareStackTrace = (error, frames) => {
    return [titleOf(error), ...frames.map(frame => `    at ${String(frame).replace(position, place)}`)].join('\n')
  }
}

/** Runs a bundle, and returns the exports of the requested modules in order. */
function loadJoined(file) {
  // The code cache stores the file name, so it has no folder: the folder may move.
  const text = readFileSync(file, 'latin1')
  const options = { filename: basename(file), cachedData: compiledCode(`${file}.code`, text) }
  const run = new Script(text, options).runInThisContext()
  tellModules(file)
  const module = { exports: {} }
  run(module, createRequire(file), name => `${MODULES}/${name}`)
  return Object.keys(module.exports)
    .sort()
    .map(name => module.exports[name])
}

/** Loads the modules one by one, as coverage measurement requires. */
function loadSeparately(names) {
  return Promise.all(names.map(name => import(`${MODULES}/${name}.js`))).catch(error => {
    if (error.code !== 'ERR_MODULE_NOT_FOUND') throw error
    const program = basename(process.argv[1])
    console.error(`${program}: not built yet (${error.message}). Run 'npm run build' in the folder of corosync-ts.`)
    process.exit(1)
  })
}

/**
 * The kernel discards signals without a handler for process 1, the first process of a container. This restores their
 * default action for as long as the program has no listener of its own.
 */
function exitOnUnhandledSignals() {
  if (process.pid !== 1) return
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT']) {
    process.on(signal, (_, number) => {
      if (process.listenerCount(signal) === 1) process.exit(SIGNAL_STATUS + number)
    })
  }
}

/** Loads modules of src/, and calls `run` with their exports. The bundle is named after the last module. */
module.exports = (names, run) => {
  exitOnUnhandledSignals()
  const file = join(ROOT, 'dist', 'programs', `${basename(names.at(-1))}.js`)
  if (existsSync(file) && process.env.NODE_V8_COVERAGE === undefined) run(...loadJoined(file))
  else loadSeparately(names).then(modules => run(...modules))
}

module.exports.markOf = markOf
module.exports.exitOnUnhandledSignals = exitOnUnhandledSignals
