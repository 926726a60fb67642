// Starts a program of this folder from the chunks that it shares with the library (scripts/bundle.mjs). It uses V8's
// code cache if compile.cjs has made one. That is read only from this package, so it is as trustworthy as the code.

const { closeSync, existsSync, openSync, readFileSync, readSync } = require('node:fs')
const { basename, join, sep } = require('node:path')
const { pathToFileURL } = require('node:url')
const { compileFunction, Script } = require('node:vm')

const ROOT = join(__dirname, '..')
const CHUNKS = join(ROOT, 'dist', 'exports')
const CACHE = join(ROOT, 'dist', 'programs')
/** Only a checkout has the separate modules. */
const MODULES = join(ROOT, 'dist', 'src')

/** The length of the hash at the end of a chunk. */
const MARK_LENGTH = 16
/** After its start, a program reads no code cache, because the disk may hang. */
const CACHE_SECONDS = 3
/** Shells and container runtimes report death by signal N as this status plus N. */
const SIGNAL_STATUS = 128

/** Node.js 21 to 22.2 lack `process.getBuiltinModule`, which 20.19 has. */
const NODE_NEEDED = 'corosync-ts needs Node.js 20.19, or 22.3 or newer'

const PARAMETERS = ['exports', 'require', '__filename']

const cacheEnd = existsSync(CACHE) ? process.uptime() + CACHE_SECONDS : 0
/** The exports of chunks, their placeholders until they are loaded, and their source maps, by file name. */
const loaded = new Map()
const namespaces = new Map()
const sourceMaps = new Map()
/** The text of each chunk that the program may need. */
const texts = new Map()

let hasStarted = false
let scratch = Buffer.allocUnsafeSlow(256 * 1024)

/**
 * Reads a file into a buffer that is valid until the next call. Fresh memory for each chunk would slow the start.
 * @type {(path: string) => Buffer}
 */
function readBriefly(path) {
  const fd = openSync(path, 'r')
  try {
    for (;;) {
      const length = readSync(fd, scratch, 0, scratch.length, 0)
      if (length < scratch.length) return scratch.subarray(0, length)
      scratch = Buffer.allocUnsafeSlow(4 * length)
    }
  } finally {
    closeSync(fd)
  }
}

/** The mark at the end of a code cache. V8 accepts the cache of any source of the same length, and then crashes. */
function markOf(text) {
  return Buffer.from(text.slice(-MARK_LENGTH) + process.version)
}

/** Returns the code cache, or undefined if there is none for this source and this version of Node.js. */
function compiledCode(path, text) {
  try {
    const code = readBriefly(path)
    const mark = markOf(text)
    const end = code.length - mark.length
    return mark.equals(code.subarray(end)) ? code.subarray(0, end) : undefined
  } catch {
    return undefined
  }
}

/** Returns the source map of a chunk, or undefined if it has none. */
function positionsOf(file) {
  try {
    const { SourceMap } = require('node:module')
    return new SourceMap(JSON.parse(require('node:zlib').gunzipSync(readFileSync(`${file}.map.gz`))))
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

/**
 * The original module and line of a stack frame.
 * @type {(chunk: string, line: number, column: number) => string}
 */
function placeOf(chunk, line, column) {
  const file = join(CHUNKS, chunk)
  if (!sourceMaps.has(chunk)) sourceMaps.set(chunk, positionsOf(file))
  const { originalSource, originalLine, originalColumn } = sourceMaps.get(chunk)?.findEntry(line - 1, column - 1) ?? {}
  if (originalSource === undefined) return `${file}:${line}:${column}`
  return `${new URL(originalSource, pathToFileURL(file))}:${originalLine + 1}:${originalColumn + 1}`
}

/** @type {(error: Error, frames: NodeJS.CallSite[]) => string} */
function stackTraceOf(error, frames) {
  const position = /(?<=^|[ (])([\w-]+\.cjs):(\d+):(\d+)/
  const place = (text, chunk, line, column) => (texts.has(chunk) ? placeOf(chunk, Number(line), Number(column)) : text)
  return [titleOf(error), ...frames.map(frame => `    at ${String(frame).replace(position, place)}`)].join('\n')
}

/**
 * The file name of the chunk that exports a module of src/.
 * @type {(name: string) => string}
 */
function chunkOf(name) {
  return `${name.replaceAll('/', '-')}.cjs`
}

/**
 * The code cache stores the file name, so that has no folder: the package may move.
 * @type {(chunk: string, text: string, cachedData?: Buffer) => Script}
 */
function scriptOf(chunk, text, cachedData) {
  return new Script(`(function (${PARAMETERS.join(', ')}) {${text}\n})`, { filename: chunk, cachedData })
}

/**
 * Reads a chunk and all that it may need, because an upgrade replaces the files of a running program.
 * @type {(chunk: string) => void}
 */
function readAhead(chunk) {
  if (texts.has(chunk)) return
  const text = readFileSync(CHUNKS + sep + chunk, 'utf8')
  texts.set(chunk, text)
  for (const [, name] of text.matchAll(/require\("\.\/([\w-]+\.cjs)"\)/g)) readAhead(name)
}

/**
 * Runs a chunk once, and returns its exports. The `require` of Node.js 20 cannot use a code cache.
 * @type {(chunk: string) => object}
 */
function load(chunk) {
  if (!loaded.has(chunk)) {
    const text = texts.get(chunk)
    const code = process.uptime() < cacheEnd ? compiledCode(`${CACHE}${sep}${chunk}.code`, text) : undefined
    // A script needs a copy of the text, but only its cache can have the code of all functions.
    const run = code
      ? scriptOf(chunk, text, code).runInThisContext()
      : compileFunction(text, PARAMETERS, { filename: chunk })
    const exported = {}
    run(exported, requireLazily, CHUNKS + sep + chunk)
    loaded.set(chunk, exported)
    texts.set(chunk, '')
  }
  return loaded.get(chunk)
}

/**
 * The `require` of chunks. It loads a chunk when the first of its exports is read, as `import defer` does: much of the
 * code that a program imports serves commands, transports and services that it never uses.
 * @type {(specifier: string) => object}
 */
function requireLazily(specifier) {
  if (!specifier.startsWith('./')) return require(specifier)
  const chunk = specifier.slice(2)
  if (!namespaces.has(chunk)) {
    /** @type {ProxyHandler<object>['get']} */
    const get = (_, name, namespace) => {
      const exported = load(chunk)
      return Object.assign(Object.setPrototypeOf(namespace, Object.prototype), exported)[name]
    }
    namespaces.set(chunk, Object.create(new Proxy({}, { get })))
  }
  return loaded.get(chunk) ?? namespaces.get(chunk)
}

/**
 * The kernel discards signals without a handler for process 1, the first process of a container. This restores their
 * default action for as long as the program has no listener of its own.
 */
function exitOnUnhandledSignals() {
  if (process.pid !== 1 || hasStarted) return
  hasStarted = true
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT']) {
    process.on(signal, (_, number) => {
      if (process.listenerCount(signal) === 1) process.exit(SIGNAL_STATUS + number)
    })
  }
}

/** Loads modules of src/, and calls `run` with their exports. That may call it again, to run another program instead. */
function start(names, run) {
  if (!process.getBuiltinModule) {
    console.error(`${basename(process.argv[1])}: ${NODE_NEEDED}, not ${process.version} (${process.execPath})`)
    process.exit(1)
  }
  exitOnUnhandledSignals()
  const isBundled = existsSync(CHUNKS)
  // Coverage is measured on the separate modules.
  if ((!isBundled || process.env.NODE_V8_COVERAGE !== undefined) && existsSync(join(MODULES, 'index.js'))) {
    Promise.all(names.map(name => import(pathToFileURL(join(MODULES, `${name}.js`))))).then(modules => run(...modules))
  } else if (isBundled) {
    Error.prepareStackTrace = stackTraceOf
    const chunks = names.map(chunkOf)
    texts.clear()
    chunks.forEach(readAhead)
    run(...chunks.map(load))
  } else {
    const program = basename(process.argv[1])
    console.error(`${program}: not built yet (${CHUNKS} is missing). Run 'npm run build' in the folder of corosync-ts.`)
    process.exit(1)
  }
}

module.exports = Object.assign(start, { CACHE, CHUNKS, NODE_NEEDED, chunkOf, compiledCode, markOf, scriptOf })
