// corosync-cmapctl: reads, changes and watches the maps of a running daemon. Its options, messages and exit codes match
// the C tool (spec: tools 4). `--json` prints machine-readable output (docs/reference/monitoring.md).

import { FileTooLargeError } from '../base/file-limit.js'
import { readLimitedFileSync } from '../base/sys/limited-file.js'
import { EncodingError } from '../base/wire/decode-text.js'
import { textFileText, withPlainBlanks } from '../base/wire/text-file.js'
import { ConfigurationMap, type MapChange } from '../connection/core/cmap.js'
import { errorText } from '../engine/config/errors.js'
import { whyOnlyEmbedded } from '../engine/config/keys.js'
import {
  changeJson,
  type KeyAndValue,
  keysJson,
  type PrintStyle,
  parseValue,
  valueLine,
  valueWarning,
} from './cmapctl-values.js'
import { getopt } from './getopt.js'
import { deleteKey, deletePrefix, setKey, told, watchKeys } from './map-actions.js'
import { errorOf, Failure, statusOf, type Terminal, toolAccess } from './tool.js'

const PROGRAM = 'corosync-cmapctl'
const SCHEMA = 'corosync-cmapctl/1'
/** Longer lines in a file are truncated to this length. */
const LINE_MAX = 1023
/** A line has three fields: key, type and value. */
const FIELDS = 3

const USAGE = `
usage:  corosync-cmapctl [-b] [-DdghsqTCt] [-p filename] [-m map] [params...]

    -b show binary values

    -m select map to use
          The  default  map is 'icmap' which contains configuration information and some runtime variables used by corosync. 
          A 'stats' map is also available which displays network statistics - in great detail when knet is used as the transport.
Set key:
    corosync-cmapctl -s key_name type value

    where type is one of ([i|u][8|16|32|64] | flt | dbl | str | bin)
    for bin, value is file name (or - for stdin)

    map can be either 'icmap' (the default) which contains corosync
    configuration information, or 'stats' which contains statistics
    about the networking and IPC traffic in some detail.

Clear stats:
    corosync-cmapctl -C [knet|ipc|totem|schedmiss|all]
    The 'stats' map is implied

Load settings from a file:
    corosync-cmapctl -p filename

    the format of the file is:
    [^[^]]<key_name>[ <type> <value>]
    Keys prefixed with single caret ('^') are deleted (see -d).
    Keys (actually prefixes) prefixed with double caret ('^^') are deleted by prefix (see -D).
    <type> and <value> are optional (not checked) in above cases.
    Other keys are set (see -s) so both <type> and <value> are required.

Delete key:
    corosync-cmapctl -d key_name...

Delete multiple keys with prefix:
    corosync-cmapctl -D key_prefix...

Get key:
    corosync-cmapctl [-b] -g key_name...

Quiet mode:
    corosync-cmapctl [-b] -q -g key_name...

Display all keys:
    corosync-cmapctl [-b]

Display keys with prefix key_name:
    corosync-cmapctl [-b] key_name...

Track changes on keys with key_name:
    corosync-cmapctl [-b] -t key_name

Track changes on keys with key prefix:
    corosync-cmapctl [-b] -T key_prefix
`

const CLEARABLE = ['knet', 'totem', 'ipc', 'schedmiss', 'all']
const MAPS: Readonly<Record<string, 'default' | 'stats'>> = { icmap: 'default', default: 'default', stats: 'stats' }

interface Job {
  readonly map: ConfigurationMap
  readonly operands: readonly string[]
  readonly style: PrintStyle
  readonly json: boolean
  readonly terminal: Terminal
}

export function cmapctl(args: readonly string[], terminal: Terminal): Promise<number> {
  return statusOf(run(args, terminal), terminal)
}

async function run(args: readonly string[], terminal: Terminal): Promise<number> {
  let action = ''
  let name: 'default' | 'stats' = 'default'
  let file = ''
  let clear = ''
  let quiet = false
  let binary = false
  let json = false
  const { options, operands } = getopt(PROGRAM, args, { short: 'hqgsdDtTbm:p:C:', long: { json: 'json' } })
  for (const { name: option, value } of options) {
    if (option === '?') throw new Failure(value)
    else if (option === 'h') {
      terminal.out(USAGE)
      return 0
    } else if (option === 'q') quiet = true
    else if (option === 'b') binary = true
    else if (option === 'json') json = true
    else if (option === 'm') {
      const map = MAPS[value]
      if (map === undefined) throw new Failure("invalid map name, must be 'default', 'icmap' or 'stats'")
      name = map
    } else {
      action = option
      if (option === 'p') file = value
      if (option === 'C') {
        if (!CLEARABLE.includes(value)) {
          throw new Failure("argument to -C should be 'knet', 'totem', 'ipc', 'schedmiss' or 'all'")
        }
        clear = value
        name = 'stats'
      }
    }
  }
  if ('gsdDtT'.includes(action) && action !== '' && operands.length === 0) {
    throw new Failure('Expected key after options')
  }
  const map = new ConfigurationMap(name, toolAccess())
  try {
    try {
      await map.connect()
    } catch (error) {
      throw new Failure(`Failed to initialize the cmap API. Error ${errorOf(error).name}`)
    }
    const job: Job = { map, operands, style: { quiet, binary }, json, terminal }
    await act(action, job, file, clear)
    return 0
  } finally {
    map.close()
  }
}

async function act(action: string, job: Job, file: string, clear: string): Promise<void> {
  const { map, operands, terminal } = job
  switch (action) {
    case 'g':
      return showKeys(job)
    case 's':
      if (operands.length < 3) throw new Failure('At least 3 parameters are expected for set')
      return setText(job, operands[0]!, operands[1]!, operands[2]!)
    case 'd':
      for (const key of operands) await deleteKey(map, key)
      return
    case 'D':
      for (const prefix of operands) await deletePrefix(map, prefix, terminal)
      return
    case 't':
    case 'T':
      return watch(job, action === 'T')
    case 'p':
      return load(job, file)
    case 'C':
      await map.set(`stats.clear.${clear}`, { type: 'u32', value: 1 })
      return
    default:
      return showPrefixes(job)
  }
}

// ---- printing ----------------------------------------------------------------------------------------------------

function print(entries: readonly KeyAndValue[], { terminal, json, style }: Job): void {
  if (json) {
    terminal.out(keysJson(SCHEMA, entries))
  } else if (entries.length > 0) terminal.out(entries.map(([key, value]) => valueLine(key, value, style)).join('\n'))
}

/** Prints the requested keys up to the first one that cannot be read, then fails. */
async function showKeys(job: Job): Promise<void> {
  const entries: KeyAndValue[] = []
  let problem: string | undefined
  for (const key of job.operands) {
    try {
      const value = await job.map.get(key)
      if (value === undefined) problem = 'CS_ERR_NOT_EXIST'
      else entries.push([key, value])
    } catch (error) {
      problem = errorOf(error).name
    }
    if (problem !== undefined) {
      problem = `Can't get key ${key}. Error ${problem}`
      break
    }
  }
  print(entries, job)
  if (problem !== undefined) throw new Failure(problem)
}

/** Prints all keys with the given prefixes. Fails if no key matches. */
async function showPrefixes(job: Job): Promise<void> {
  const entries: KeyAndValue[] = []
  for (const prefix of job.operands.length === 0 ? [''] : job.operands) {
    for await (const entry of job.map.entries(prefix)) entries.push(entry)
  }
  print(entries, job)
  if (entries.length === 0) throw new Failure('')
}

// ---- changing ----------------------------------------------------------------------------------------------------

async function setText({ map, terminal }: Job, key: string, type: string, text: string): Promise<void> {
  const value = parseValue(type, text, file => {
    try {
      return readLimitedFileSync(file === '-' ? 0 : file)
    } catch (error) {
      if (error instanceof FileTooLargeError) throw new Failure(error.message)
      throw new Failure(`Can't open input file: ${errorText(error)}`)
    }
  })
  if ('problem' in value) throw new Failure(value.problem)
  const refusal = whyOnlyEmbedded(key, value)
  if (refusal !== undefined) throw new Failure(`Cannot set ${refusal}`)
  await setKey(map, key, value)
  const warning = valueWarning(key, value, text)
  if (warning !== undefined) terminal.err(warning)
}

/**
 * Applies a file: `^key` deletes a key, `^^prefix` deletes all keys with that prefix, and `key type value` sets a key.
 */
async function load(job: Job, file: string): Promise<void> {
  const { map, terminal } = job
  let text: string
  try {
    text = textFileText(readLimitedFileSync(file))
  } catch (error) {
    if (error instanceof FileTooLargeError) throw new Failure(error.message)
    if (error instanceof EncodingError) throw new Failure(`Cannot load ${file}: ${error.message}`)
    // The C tool exits with 0 here, and scripts may rely on that.
    terminal.err(`Couldn't open file.: ${errorText(error)}`)
    return
  }
  for (const line of text.split('\n')) {
    const [key, type, value] = fieldsOf(line.slice(0, LINE_MAX))
    if (key === undefined || key === '' || key.startsWith('#')) continue
    if (key.startsWith('^^')) await deletePrefix(map, key.slice(2), terminal)
    else if (key.startsWith('^')) await told(deleteKey(map, key.slice(1)), terminal)
    else if (type === undefined || value === undefined) {
      throw new Failure(`Both type and value for key ${key} are required`)
    } else await setText(job, key, type, value)
  }
}

/** No-break spaces separate fields only in a line that has too few without them. */
function fieldsOf(line: string): string[] {
  const fields = line.trim().split(/ +/)
  return fields.length < FIELDS ? withPlainBlanks(line).trim().split(/ +/) : fields
}

// ---- watching ----------------------------------------------------------------------------------------------------

const WORDS = { add: 'create', modify: 'modify', delete: 'delete' } as const

function watch(job: Job, prefix: boolean): Promise<void> {
  const begun = () => {
    if (!job.json) job.terminal.out('Type "q" to finish')
  }
  return watchKeys(job.map, job.operands, prefix, begun, change => showChange(change, job))
}

function showChange(change: MapChange, { terminal, json, style }: Job): void {
  if (json) {
    terminal.out(changeJson(SCHEMA, change))
    return
  }
  const { key, event, before, after } = change
  const value = event === 'delete' ? before : after
  terminal.out(`${WORDS[event]}> ${value === undefined ? key : valueLine(key, value, style)}`)
}
