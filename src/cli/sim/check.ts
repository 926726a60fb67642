// `corosync-sim check`: checks recordings against the protocol's properties. In: paths. Out: a report, and exit status
// 0 if all properties hold, 1 if one is violated, or 2 if a file is unreadable or malformed.

import { closeSync, openSync, readSync } from 'node:fs'
import { StringDecoder } from 'node:string_decoder'
import { FormatError } from '../../runtime/recorder/format.js'
import { type Life, TraceReader } from '../../runtime/recorder/reader.js'
import { report, verify, violationsOf } from '../../sim/recordings/check.js'
import { TraceError } from '../../sim/recordings/verdict.js'

const CHUNK_BYTES = 1 << 20

export function check(
  paths: readonly string[],
  print: (line: string) => void,
  complain: (line: string) => void,
): number {
  try {
    const verdicts = verify(paths.flatMap(readTrace))
    for (const line of report(verdicts)) print(line)
    return violationsOf(verdicts).length === 0 ? 0 : 1
  } catch (error) {
    const isExpected = error instanceof FormatError || error instanceof TraceError || isSystemError(error)
    if (!isExpected) throw error
    complain((error as Error).message)
    return 2
  }
}

function isSystemError(error: unknown): boolean {
  return error instanceof Error && 'syscall' in error
}

/** Reads a recording. Throws FormatError or a system error. */
export function readTrace(path: string): readonly Life[] {
  const reader = new TraceReader(path)
  const decoder = new StringDecoder('utf8')
  const chunk = new Uint8Array(CHUNK_BYTES)
  let rest = ''
  const fd = openSync(path, 'r')
  try {
    for (let length = readSync(fd, chunk); length > 0; length = readSync(fd, chunk)) {
      const lines = (rest + decoder.write(chunk.subarray(0, length) as Buffer)).split('\n')
      rest = lines.pop()!
      for (const line of lines) reader.take(line)
    }
  } finally {
    closeSync(fd)
  }
  return reader.finish(rest + decoder.end())
}
