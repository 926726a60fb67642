// Finds the file, line and function that wrote a log line, for `logging.fileline` and `logging.function_name`. The
// thread that logs only takes the top of its stack. The main thread maps that to a module, because it may have to read
// a source map from the disk.

import { readFileSync } from 'node:fs'
import { SourceMap, type SourceMapping } from 'node:module'
import { basename } from 'node:path'
import { packageFile } from '../../base/sys/package-files.js'
import type { CallSite } from './record.js'

/** The number of stack frames captured, enough to get past the logging wrappers. */
const FRAMES_MAX = 5
/** The logging wrappers, whose stack frames are skipped when finding the origin of a log line. */
const FORWARDERS = /^log-(rate-limit|budget)\./

/** Source maps by the name of a chunk in dist/exports/; undefined if it has no readable map. */
const sourceMaps = new Map<string, SourceMap | undefined>()

/** The stack below `sink`, innermost first. */
export function captureCallers(sink: (...args: never[]) => void): CallSite[] {
  const { prepareStackTrace, stackTraceLimit } = Error
  const holder: { stack?: CallSite[] } = {}
  Error.stackTraceLimit = FRAMES_MAX
  Error.prepareStackTrace = (_error, frames): CallSite[] =>
    frames.map(frame => ({
      file: frame.getFileName() ?? '',
      line: frame.getLineNumber() ?? 0,
      column: frame.getColumnNumber() ?? 0,
      name: frame.getFunctionName() ?? '',
    }))
  try {
    Error.captureStackTrace(holder, sink)
    return holder.stack ?? []
  } finally {
    Error.prepareStackTrace = prepareStackTrace
    Error.stackTraceLimit = stackTraceLimit
  }
}

/** The caller that made the line, with the file name of its module. */
export function originOf(callers: readonly CallSite[]): CallSite | undefined {
  const sites = callers.map(inModule)
  const site = sites.find((candidate, i) => !passesOn(candidate, sites[i + 1])) ?? sites[0]
  return site?.name === '' ? { ...site, name: 'anonymous' } : site
}

/**
 * Whether a stack frame is a logging wrapper. Wrappers that add a level or a subsystem are named `log`, or are
 * anonymous and called from their own module.
 */
function passesOn({ file, name }: CallSite, caller: CallSite | undefined): boolean {
  if (FORWARDERS.test(file) || name === 'log') return true
  return name === '' && caller !== undefined && (caller.file === file || FORWARDERS.test(caller.file))
}

/** Maps a stack frame of a bundled program to its original module. Such frames have a file name without a directory. */
function inModule(site: CallSite): CallSite {
  const file = basename(site.file)
  const entry = file === site.file ? sourceMapOf(file)?.findEntry(site.line - 1, site.column - 1) : undefined
  const { originalSource, originalLine = 0, originalColumn = 0 }: Partial<SourceMapping> = entry ?? {}
  if (originalSource === undefined) return { ...site, file }
  return { ...site, file: basename(originalSource), line: originalLine + 1, column: originalColumn + 1 }
}

function sourceMapOf(chunk: string): SourceMap | undefined {
  if (!sourceMaps.has(chunk)) {
    try {
      const path = packageFile(`dist/exports/${chunk}.map.gz`)
      // Loaded here, so that programs start without it.
      const { gunzipSync } = process.getBuiltinModule('node:zlib')
      sourceMaps.set(chunk, new SourceMap(JSON.parse(gunzipSync(readFileSync(path)).toString())))
    } catch {
      sourceMaps.set(chunk, undefined)
    }
  }
  return sourceMaps.get(chunk)
}
