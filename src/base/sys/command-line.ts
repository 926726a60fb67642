// Rewrites the command line that other processes see in /proc/PID/cmdline. It is in this process's own memory, and
// Node.js uses a copy. `process.title` writes there too, but as a single word, so pidof treats the arguments as part of
// the program name.

import { readFileSync } from 'node:fs'
import { viewMemory } from './native.js'

/** Position of arg_start in /proc/PID/stat, counted from the field after the name (proc(5): fields 48 and 3). */
const ARG_START_FIELD = 48 - 3

/**
 * Replaces this process's visible command line. Returns false, and changes nothing, if the words need more room than
 * the original command line or its location is unknown.
 */
export function replaceCommandLine(words: readonly string[]): boolean {
  const stat = readFileSync('/proc/self/stat', 'latin1')
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const start = Number(fields[ARG_START_FIELD])
  const room = Number(fields[ARG_START_FIELD + 1]) - start
  const bytes = Buffer.from(`${words.join('\0')}\0`)
  if (!(start > 0 && bytes.length <= room)) return false
  new Uint8Array(viewMemory(BigInt(start), room)).fill(0).set(bytes)
  return true
}
