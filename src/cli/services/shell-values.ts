// Converts between the shell's text and stored values. The Node.js API stores JSON text, so plain text is stored as a
// JSON string, and a string is printed without quotes. In and out: bytes. Does no I/O.

import { isUtf8 } from 'node:buffer'
import { escapeControls, printableJson } from '../../base/printable.js'
import { readText } from '../../base/wire/text.js'
import { servicesFailure } from './options.js'

export type ShellFormat = 'text' | 'json' | 'bytes'

function textOf(bytes: Uint8Array): string {
  return readText(bytes, 0, bytes.length)
}

/** Returns undefined if the bytes are not JSON. */
function parsed(bytes: Uint8Array): unknown {
  try {
    return isUtf8(bytes) ? JSON.parse(textOf(bytes)) : undefined
  } catch {
    return undefined
  }
}

/** Removes whitespace, as JSON.stringify does. Parsing the text instead would round large numbers. */
function compacted(json: string): string {
  let isInString = false
  return json.replace(/\\.|"|[ \t\r\n]+/g, token => {
    if (token === '"') isInString = !isInString
    return isInString ? token : token.trim()
  })
}

/** The bytes to store for a user's input. */
export function storedShellValue(input: Uint8Array, format: ShellFormat): Uint8Array {
  if (format === 'bytes') return input
  if (!isUtf8(input)) throw servicesFailure('the value is not UTF-8; use --bytes for binary data')
  if (format === 'text') return Buffer.from(JSON.stringify(textOf(input)))
  if (parsed(input) === undefined) throw servicesFailure('the value is not valid JSON; omit --json to store text')
  return Buffer.from(compacted(textOf(input)))
}

/** A JSON string without its quotes, and any other value as it is stored. */
export function unquotedValue(value: Uint8Array): Uint8Array {
  const json = parsed(value)
  return typeof json === 'string' ? Buffer.from(json) : value
}

/** One line of fields separated by tabs. Bash's `printf %b` reverses the escapes. */
export function tabSeparated(fields: readonly (string | Uint8Array)[]): string {
  const texts = fields.map(field => (typeof field === 'string' ? field : textOf(field)))
  return texts.map(field => escapeControls(field.replaceAll('\\', '\\\\')).replaceAll('\t', '\\x09')).join('\t')
}

/** One line of JSON. It has the stored value as `value`, or as `base64` if that is not JSON. */
export function shellRecord(command: string, fields: object, value?: Uint8Array): string {
  const record = { schema: `corosync-services-${command}/1`, ...fields }
  if (value === undefined) return printableJson(record)
  if (parsed(value) === undefined) return printableJson({ ...record, base64: Buffer.from(value).toString('base64') })
  const json = compacted(textOf(value)).replace(/[^ -~]+/g, run => printableJson([run]).slice(2, -2))
  return `${printableJson(record).slice(0, -1)},"value":${json}}`
}
