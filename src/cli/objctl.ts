// corosync-objctl: the corosync 1.x tool for the object database, implemented on the configuration map that replaced
// it. Its options and messages match 1.4 (spec: tools 9.1). An object is a key prefix: `totem` is every key that starts
// with `totem.`, so empty objects cannot exist. On a node that uses the 1.x or 2.x protocol, the ring's counters also
// appear, under their old names.

import { CsError } from '../base/cs-errors.js'
import { FileTooLargeError } from '../base/file-limit.js'
import { readLimitedFileSync } from '../base/sys/limited-file.js'
import { textFileText } from '../base/wire/text-file.js'
import { ConfigurationMap } from '../connection/core/cmap.js'
import { errorText } from '../engine/config/errors.js'
import { findKey } from '../engine/config/keys.js'
import type { MapValue } from '../engine/config/map.js'
import { objectPath } from '../engine/services/confdb/paths.js'
import {
  binaryText,
  changeJson,
  type KeyAndValue,
  keysJson,
  parseValue,
  valueText,
  valueWarning,
} from './cmapctl-values.js'
import { getopt } from './getopt.js'
import { deleteKey, deletePrefix, setKey, watchKeys } from './map-actions.js'
import { errorOf, Failure, statusOf, type Terminal, toolAccess } from './tool.js'

const PROGRAM = 'corosync-objctl'
const SCHEMA = 'corosync-objctl/1'

const USAGE = `
usage:  corosync-objctl [-b] object.key ...               Print an object
        corosync-objctl -c object.child_obj ...           Create Object
        corosync-objctl -d object.child_obj ...           Delete object
        corosync-objctl -w object.child_obj.key=value ... Create a key
        corosync-objctl -n object.child_obj.key=value ... Create a new object with the key
        corosync-objctl -t object.child_obj ...           Track changes
        corosync-objctl [-b] -a                           Print all objects
        corosync-objctl -p <filename> Load in config from the specified file.
`

/** Keys with this prefix are left out of the default listing; -a includes them. */
const INTERNAL = 'internal_configuration.'
/** This key exists only on nodes that use the 1.x or 2.x protocol. */
const OLD_WIRE = 'runtime.totem.wire'
/** The exit status for a missing file, as in corosync 1.4. */
const NO_FILE = 255

export function objctl(args: readonly string[], terminal: Terminal): Promise<number> {
  return statusOf(run(args, terminal), terminal)
}

async function run(args: readonly string[], terminal: Terminal): Promise<number> {
  let action = ''
  let binary = false
  let file = ''
  let json = false
  const { options, operands } = getopt(PROGRAM, args, { short: 'habwncdtp:', long: { json: 'json' } })
  for (const { name, value } of options) {
    if (name === '?') throw new Failure(`${value}\nExpected an object path after options`)
    if (name === 'h') {
      terminal.out(USAGE)
      return 0
    }
    if (name === 'b') binary = true
    else if (name === 'json') json = true
    else action = name
    if (name === 'p') file = value
  }
  if ('wncdt'.includes(action) && action !== '' && operands.length === 0) {
    throw new Failure('Expected an object path after options')
  }
  const map = new ConfigurationMap('default', toolAccess())
  const stats = new ConfigurationMap('stats', toolAccess())
  try {
    let old = false
    try {
      await map.connect()
      old = (await map.get(OLD_WIRE)) !== undefined
      if (old) await stats.connect()
    } catch (error) {
      const { number } = errorOf(error)
      // 1.x reported a missing daemon as "try again".
      const told = number === CsError.LIBRARY ? CsError.TRY_AGAIN : number
      throw new Failure(`Could not initialize objdb library. Error ${told}`)
    }
    await act(action, { map, stats: old ? stats : undefined, operands, file, binary, json, terminal })
    return 0
  } finally {
    map.close()
    stats.close()
  }
}

interface Job {
  readonly map: ConfigurationMap
  /** The stats map; used only on nodes with the 1.x or 2.x protocol. */
  readonly stats: ConfigurationMap | undefined
  readonly operands: readonly string[]
  readonly file: string
  /** Print the content of binary values. */
  readonly binary: boolean
  readonly json: boolean
  readonly terminal: Terminal
}

async function act(action: string, job: Job): Promise<void> {
  const { map, operands, file, binary, json, terminal } = job
  const old = job.stats !== undefined
  switch (action) {
    case 'c':
      for (const path of operands) checkObject(path)
      return
    case 'd':
      for (const path of operands) await destroy(map, path, terminal)
      return
    case 'w':
    case 'n':
      for (const assignment of operands) await write(map, assignment, terminal)
      return
    case 't': {
      const objects = operands.map(path => `${path}.`)
      const begun = () => {
        if (!json) terminal.out('Type "q" to finish')
      }
      return watchKeys(map, objects, true, begun, change => {
        const { key, after } = change
        if (json) terminal.out(changeJson(SCHEMA, change))
        else terminal.out(`key_changed> ${after === undefined ? `${key}=` : line(objectPath(key, old), after, binary)}`)
      })
    }
    case 'p':
      for (const assignment of assignments(file)) await write(map, assignment, terminal)
      return
    default: {
      const entries = await readObjects(job, action === 'a')
      if (json) terminal.out(keysJson(SCHEMA, entries))
      else for (const [key, value] of entries) terminal.out(line(printedPath(key, operands, old), value, binary))
    }
  }
}

async function readObjects({ map, stats, operands }: Job, all: boolean): Promise<KeyAndValue[]> {
  const entries: KeyAndValue[] = []
  if (stats !== undefined) {
    // Read all keys, because a path may be a 1.x name that matches no key prefix.
    for await (const entry of map.entries('')) entries.push(entry)
    for await (const entry of stats.entries('')) if (objectPath(entry[0], true) !== entry[0]) entries.push(entry)
    const isIn = (name: string, path: string) => name.startsWith(`${path}.`)
    const isAsked = ([key]: KeyAndValue) =>
      operands.length === 0
        ? all || !key.startsWith(INTERNAL)
        : operands.some(path => isIn(key, path) || isIn(objectPath(key, true), path))
    return entries.filter(isAsked)
  }
  for (const prefix of operands.length === 0 ? [''] : operands.map(path => `${path}.`)) {
    for await (const entry of map.entries(prefix)) {
      if (prefix !== '' || all || !entry[0].startsWith(INTERNAL)) entries.push(entry)
    }
  }
  return entries
}

/** Like 1.4, omits the name of the requested object from the path, unless it is a top-level object. */
function printedPath(key: string, operands: readonly string[], old: boolean): string {
  const path = objectPath(key, old)
  const asked = old ? operands.find(each => each.includes('.') && path.startsWith(`${each}.`)) : undefined
  return asked === undefined ? path : asked.slice(0, asked.lastIndexOf('.')) + path.slice(asked.length)
}

function line(name: string, value: MapValue, binary: boolean): string {
  if (value.type !== 'bin') return `${name}=${valueText(value)}`
  return `${name}=${binary ? binaryText(value.value) : '**binary**(bin)'}`
}

function checkObject(path: string): void {
  if (path.includes('=')) {
    throw new Failure(`Incorrect object name "${path.split('.').find(part => part.includes('='))}", "=" not allowed.`)
  }
}

/** Deletes an object with all its keys, or a single key. */
async function destroy(map: ConfigurationMap, path: string, terminal: Terminal): Promise<void> {
  if ((await deletePrefix(map, `${path}.`, terminal)) > 0) return
  if ((await map.get(path)) === undefined) {
    throw new Failure(`Failed to find the key's parent object "${path}". Error 11`)
  }
  await deleteKey(map, path)
}

/**
 * Sets a key. An existing key keeps its type; a new key gets the type that it has in corosync.conf, or else is a
 * string.
 */
async function write(map: ConfigurationMap, assignment: string, terminal: Terminal): Promise<void> {
  const [, key, text] = /^([^=]+\.[^=.]+)=(.*)$/s.exec(assignment) ?? []
  if (key === undefined || text === undefined) throw new Failure(`Can't find parent object of "${assignment}"`)
  const type = (await map.get(key))?.type ?? findKey(key)?.type ?? 'str'
  const value = parseValue(type, text, bytes => Buffer.from(bytes))
  if ('problem' in value) throw new Failure(value.problem)
  await setKey(map, key, value)
  const warning = valueWarning(key, value, text)
  if (warning !== undefined) terminal.err(warning)
}

function assignments(file: string): string[] {
  let text: string
  try {
    text = textFileText(readLimitedFileSync(file))
  } catch (error) {
    if (error instanceof FileTooLargeError) throw new Failure(error.message, NO_FILE)
    throw new Failure(`Couldn't access file.: ${errorText(error)}`, NO_FILE)
  }
  return text
    .split('\n')
    .map(each => each.trim())
    .filter(each => each !== '' && !each.startsWith('#'))
}
