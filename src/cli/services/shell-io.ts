// The standard input and output of the shell commands. In: a value as an operand or on standard input. Out: values and
// lines, with the result of each write, on which the acknowledgement of a job depends.

import { fstatSync, writeFileSync } from 'node:fs'
import { escapeControls } from '../../base/printable.js'
import { readText, textBytes } from '../../base/wire/text.js'
import { errorText } from '../../engine/config/errors.js'
import { servicesFailure } from './options.js'
import { type ShellFormat, shellRecord, storedShellValue, unquotedValue } from './shell-values.js'

/** Limits the memory for endless input. The server enforces the limit of each service. */
const INPUT_BYTES_MAX = 64 << 20
const NEWLINE = 0x0a

async function readInput(): Promise<Buffer> {
  // Node.js would read a directory as empty input.
  if (fstatSync(0).isDirectory()) throw new Error('it is a directory')
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of process.stdin) {
    bytes += chunk.length
    if (bytes > INPUT_BYTES_MAX) throw new Error(`it has more than ${INPUT_BYTES_MAX} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}

/** The bytes to store: the operand, or else standard input. Text from there loses one final newline. */
export async function inputValue(operand: string | undefined, format: ShellFormat): Promise<Uint8Array> {
  if (operand !== undefined) return storedShellValue(Buffer.from(operand), format)
  const input = await readInput().catch(error => {
    throw servicesFailure(`cannot read the value from standard input: ${error.message}`)
  })
  return storedShellValue(format === 'text' && input.at(-1) === NEWLINE ? input.subarray(0, -1) : input, format)
}

/** The output for one value. `fields` appear only in JSON. */
export function outputOfValue(command: string, fields: object, value: Uint8Array, format: ShellFormat): Uint8Array {
  if (format === 'json') return Buffer.from(`${shellRecord(command, fields, value)}\n`)
  return format === 'bytes' ? value : Buffer.concat([unquotedValue(value), Uint8Array.of(NEWLINE)])
}

/** Resolves with true when everything is written, and with false if the reader has closed the pipe. */
export async function writeOutput(output: string | Uint8Array): Promise<boolean> {
  const { stdout } = process
  const raw = typeof output === 'string' ? textBytes(output) : output
  const bytes = stdout.isTTY ? textBytes(readText(raw, 0, raw.length).replace(/[^\n]+/g, escapeControls)) : raw
  const stat = fstatSync(stdout.fd)
  const isStream = stdout.isTTY || stat.isFIFO() || stat.isSocket()
  if (isStream) return new Promise(resolve => stdout.write(bytes, error => resolve(!error)))
  try {
    // For a file, `stdout` ignores a short write, as on a full disk.
    writeFileSync(stdout.fd, bytes)
    return true
  } catch (error) {
    throw servicesFailure(`cannot write the output: ${errorText(error)}`)
  }
}
