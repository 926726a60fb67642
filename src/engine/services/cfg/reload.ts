// Applies a reload to the configuration map, in the sequence of steps that clients rely on (spec: services 6.4, config
// 13). In: the new values from this node's file. Out: map changes, log lines and a result. It does not read files or
// know which node requested the reload.
//
// Unlike in the C daemon, a failed reload changes nothing, not even keys that were removed from the file. It always
// records its reason in the map, and the in-progress flag is always cleared.

import { CsError, type CsErrorCode } from '../../../base/cs-errors.js'
import type { LogSink } from '../../../base/log-types.js'
import { findStoredKey, isSecret, unchangeableKeys } from '../../config/keys.js'
import { type MapValue, sameValue } from '../../config/map.js'
import type { LiveMap } from '../cmap/live-map.js'
import type { CfgEnvironment, ConfigurationRead, ValidConfiguration } from './types.js'

export const RELOAD_TOTEM_KEY = 'config.totemconfig_reload_in_progress'
export const RELOAD_KEY = 'config.reload_in_progress'
export const RELOAD_STATUS_KEY = 'config.reload_status'
/** Why the last reload failed on this node; absent after one that succeeded. */
export const RELOAD_ERROR_KEY = 'config.reload_error_message'
/** The maximum length of the reload error, in characters. It may quote the file, and map values are limited in size. */
export const RELOAD_ERROR_MAX = 1024

export const LOCAL_RELOAD_NOTICE =
  'Only this node reloads, because the protocol of corosync 1.4 has no reload message. ' +
  'Run corosync-cfgtool -R on every other node too.'

/** Keys with these prefixes come from the file, so a reload deletes those that the file lacks, in this order. */
const OWNED_PREFIXES = [
  'logging.',
  'totem.',
  'nodelist.',
  'quorum.',
  'uidgid.config.',
  'nozzle.',
  'lock.orphan_on_close',
  'event.pipelining',
  'checkpoint.pipelining',
]

/** The maximum number of changed keys that one reload logs. */
export const CHANGES_TOLD_MAX = 20
/** Keys derived at startup from a nodelist. A reload deletes them without effect, so their removal is not logged. */
const OF_THE_START = /^totem\.interface\.\d+\.(bindnetaddr|mcastaddr|mcastport)$/

const OF_NODE = 'node '

export interface ReloadOptions {
  readonly map: LiveMap
  readonly log: LogSink
  readonly host: Pick<CfgEnvironment, 'refuses' | 'apply'>
  /** Called when the map has the new values, before the reload ends. */
  readonly accepted?: ((read: ValidConfiguration) => void) | undefined
}

/** Sets the map's reload-in-progress flag. */
export function beginReload(map: LiveMap): void {
  map.set(RELOAD_TOTEM_KEY, u8(1))
}

/** Completes a reload and returns OK or INVALID_PARAM. All map changes are applied before it returns. */
export function finishReload(read: ConfigurationRead, options: ReloadOptions): CsErrorCode {
  const { map } = options
  if (read.kind === 'unreadable') {
    fail(`Unable to reload config file: ${read.problem}`, options)
    map.set(RELOAD_TOTEM_KEY, u8(0))
    return CsError.INVALID_PARAM
  }
  map.set(RELOAD_KEY, u8(1))
  const result = accept(read, options)
  map.set(RELOAD_STATUS_KEY, { type: 'i32', value: result })
  // Votequorum and logging reread their keys when RELOAD_TOTEM_KEY is cleared; all other components, when RELOAD_KEY
  // is.
  map.set(RELOAD_TOTEM_KEY, u8(0))
  map.set(RELOAD_KEY, u8(0))
  return result
}

function fail(reason: string, { map, log }: ReloadOptions): CsErrorCode {
  log('error', 'CFG', reason)
  // Replace control characters, because tools print the value verbatim on one line.
  map.set(RELOAD_ERROR_KEY, { type: 'str', value: reason.slice(0, RELOAD_ERROR_MAX).replace(/\p{Cc}/gu, ' ') })
  return CsError.INVALID_PARAM
}

function accept(read: ConfigurationRead, options: ReloadOptions): CsErrorCode {
  const { map, log, host } = options
  if (read.kind !== 'valid') return fail(read.problem, options)
  const refused = host.refuses(read)
  if (refused !== undefined) return fail(refused, options)
  // Clear the old error now rather than when the reload begins, because the previous requester may not have read it
  // yet.
  map.delete(RELOAD_ERROR_KEY)
  const file = new Map(read.file.map(entry => [entry.key, entry.value]))
  const kept = new Set<string>()
  for (const key of unchangeableKeys()) {
    if (!map.has(key) && !file.has(key)) continue
    kept.add(key)
    if (differs(map.get(key), file.get(key))) {
      log('notice', 'CFG', `Modified entry '${key}' in corosync.conf cannot be changed at run-time`)
    }
  }
  const before = owned(map)
  for (const prefix of OWNED_PREFIXES) {
    for (const key of map.keys(prefix)) if (!file.has(key) && !kept.has(key)) map.delete(key)
  }
  copy(read, kept, map)
  tellChanges(before, owned(map), log)
  host.apply(read)
  options.accepted?.(read)
  return CsError.OK
}

/** Writes all file values and derived values to the map, in key order. */
function copy(read: ValidConfiguration, kept: ReadonlySet<string>, map: LiveMap): void {
  const all = new Map<string, MapValue>()
  for (const { key, value } of read.file) all.set(key, value)
  for (const { key, value } of read.derived) all.set(key, value)
  for (const key of [...all.keys()].sort()) {
    const value = all.get(key)
    if (value !== undefined && !kept.has(key)) map.set(key, value)
  }
}

function owned(map: LiveMap): ReadonlyMap<string, MapValue> {
  return new Map(OWNED_PREFIXES.flatMap(prefix => map.keys(prefix).map(key => [key, map.get(key)!] as const)))
}

/** Re-keys the nodelist entries by node id, because positions shift when an earlier node is removed. */
function byNodeId(values: ReadonlyMap<string, MapValue>): ReadonlyMap<string, MapValue> {
  const named = new Map<string, MapValue>()
  for (const [key, value] of values) {
    const [, place, name] = /^nodelist\.node\.(\d+)\.(.*)$/.exec(key) ?? []
    const nodeId = place === undefined ? undefined : values.get(`nodelist.node.${place}.nodeid`)?.value
    if (key !== 'nodelist.local_node_pos') named.set(nodeId === undefined ? key : `${OF_NODE}${nodeId}: ${name}`, value)
  }
  return named
}

/** Logs the changed keys, which may explain later problems. Nodes come last, because they have many keys. */
function tellChanges(
  mapBefore: ReadonlyMap<string, MapValue>,
  mapAfter: ReadonlyMap<string, MapValue>,
  log: LogSink,
): void {
  const tell = (text: string) => log('notice', 'CFG', `Config reload: ${text}`)
  const [before, after] = [byNodeId(mapBefore), byNodeId(mapAfter)]
  const all = [...new Set([...before.keys(), ...after.keys()])]
    .filter(key => differs(before.get(key), after.get(key)) && (after.has(key) || !OF_THE_START.test(key)))
    .filter(key => !isOverriddenByNodelist(key, mapBefore))
    .sort()
  const changed = [...all.filter(key => !key.startsWith(OF_NODE)), ...all.filter(key => key.startsWith(OF_NODE))]
  for (const key of changed.slice(0, CHANGES_TOLD_MAX)) {
    const [old, now] = [before, after].map(values => (isSecret(key) ? '(not shown)' : values.get(key)?.value))
    if (!after.has(key)) tell(`${key} was removed, was ${old}${restartNote(key)}`)
    else if (!before.has(key)) tell(`${key} was added, ${now}${restartNote(key)}`)
    else tell(`${key} changed from ${old} to ${now}${restartNote(key)}`)
  }
  if (changed.length > CHANGES_TOLD_MAX) tell(`further changes: ${changed.length - CHANGES_TOLD_MAX}`)
}

/** At startup, the nodelist replaces `bindnetaddr`. A reload restores the file's value, which has no effect. */
function isOverriddenByNodelist(key: string, values: ReadonlyMap<string, MapValue>): boolean {
  const link = /^totem\.interface\.(\d+)\.bindnetaddr$/.exec(key)?.[1]
  const position = values.get('nodelist.local_node_pos')?.value
  return link !== undefined && values.has(`nodelist.node.${position}.ring${link}_addr`)
}

/** Votequorum reports its own keys. */
function restartNote(key: string): string {
  const rule = key.startsWith('totem.') && findStoredKey(key)?.reload
  if (rule === 'start') return ' (takes effect after a restart)'
  return rule === 'links' ? ' (existing links need a restart)' : ''
}

function differs(a: MapValue | undefined, b: MapValue | undefined): boolean {
  if (a === undefined || b === undefined) return a !== b
  return !sameValue(a, b)
}

function u8(value: number): MapValue {
  return { type: 'u8', value }
}
