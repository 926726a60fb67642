// Reads the short form of amf.conf from an object. The object is converted to the file's syntax tree, so both have the
// same defaults and checks. In: the description, possibly from untyped code. Out: the model, or a list of all problems.

import { quoteValue } from '../../../connection/core/validation/arguments.js'
import type { AmfAttribute, AmfObject } from '../../../engine/config/amf/grammar.js'
import type { AmfProblem } from '../../../engine/config/amf/object-reader.js'
import { type AmfReading, readAmfTree } from '../../../engine/config/amf/read-model.js'
import { joinWords } from '../../../engine/config/amf/words.js'

type ParameterValues = Readonly<Record<string, string | number | boolean>>

/** Services that run on one node at a time. The fields are the keys of the short form of `amf.conf`. */
export interface ServicesDescription {
  readonly services: readonly ServiceDescription[]
  /** Needed only for nodes with fencing, and for nodes that run no service. */
  readonly nodes?: readonly FencedNodeDescription[]
  /** `none` accepts the risk of a takeover from a node without fencing. Otherwise each node needs fencing. */
  readonly fencing?: 'none'
  readonly acceptSplitBrain?: boolean
  readonly fenceDelayMs?: number
  readonly startupTimeoutMs?: number
  readonly notify?: readonly string[]
  readonly notifyTimeoutMs?: number
}

export interface ServiceDescription {
  readonly name: string
  /** The nodes that may run the service, in order of preference. */
  readonly nodes: readonly string[]
  /** The service's components, in start order. */
  readonly components: readonly ServiceComponentDescription[]
  readonly restarts?: number
  readonly retryAfterMs?: number
  /** A command that exits with 0 if this node is fit to take over. */
  readonly standbyCheck?: readonly string[]
  readonly standbyCheckIntervalMs?: number
  readonly standbyCheckTimeoutMs?: number
}

/**
 * A component has exactly one of `run`, `start` with `stop`, `ocf`, `systemd` and `address`. A command is an absolute
 * path and its arguments.
 */
export interface ServiceComponentDescription {
  readonly name: string
  /** A floating address with its prefix length, such as `192.0.2.100/24`. */
  readonly address?: string
  readonly interface?: string
  readonly run?: readonly string[]
  /** With `run`: the program runs on all nodes of the service, and gets its role through `managedComponent()`. */
  readonly hotStandby?: boolean
  readonly start?: readonly string[]
  readonly stop?: readonly string[]
  /** The OCF resource agent, such as `heartbeat:IPaddr2`. */
  readonly ocf?: string
  /** The parameters of the resource agent. */
  readonly parameters?: ParameterValues
  readonly systemd?: string
  readonly monitor?: readonly string[]
  // Figures: monitor-keys.ts: STOPPED_CODE_MAX
  /**
   * The exit codes, from 1 to 255, with which the monitor proves that the component has stopped on this host. Codes
   * that mean a timeout, a missing command or a signal are refused.
   */
  readonly monitorStoppedCodes?: readonly number[]
  // Figures: DEFAULT_MONITOR_FAILURES
  /** The number of consecutive monitor failures that counts as a failure of the component. Defaults to 1. */
  readonly monitorFailures?: number
  /** False if the monitor says nothing about this host. */
  readonly probe?: boolean
  readonly cleanup?: readonly string[]
  /** The user that runs its commands. Only with `run` or `start`. */
  readonly user?: string
  readonly env?: ParameterValues
  readonly startTimeoutMs?: number
  readonly stopTimeoutMs?: number
  readonly monitorTimeoutMs?: number
  readonly monitorIntervalMs?: number
}

export interface FencedNodeDescription {
  readonly name: string
  /** The fence agent, such as `fence_ipmilan`. */
  readonly fence?: string
  /** The parameters of the fence agent. */
  readonly parameters?: ParameterValues
  readonly fenceTimeoutMs?: number
  readonly fenceTestIntervalMs?: number
  /** The watchdog device, such as `/dev/watchdog`. */
  readonly watchdog?: string
  readonly watchdogTimeoutMs?: number
}

type ValueKind =
  | 'string'
  | 'number'
  | 'boolean'
  | 'list of strings'
  | 'list of numbers'
  | 'object of strings or numbers'
/** The type of a description field: a plain value, or a list of objects of the class named by `of`. */
type Field = ValueKind | { readonly of: string }

const COMMAND = 'list of strings'
const PAIRS = 'object of strings or numbers'
// biome-ignore format: a table
const FIELDS: Readonly<Record<string, Readonly<Record<string, Field>>>> = {
  '':        { services: { of: 'service' }, nodes: { of: 'node' }, acceptSplitBrain: 'boolean', fenceDelayMs: 'number',
               fencing: 'string', startupTimeoutMs: 'number', notify: COMMAND, notifyTimeoutMs: 'number' },
  service:   { name: 'string', nodes: 'list of strings', components: { of: 'component' }, restarts: 'number',
               retryAfterMs: 'number', standbyCheck: COMMAND, standbyCheckIntervalMs: 'number',
               standbyCheckTimeoutMs: 'number' },
  component: { name: 'string', run: COMMAND, start: COMMAND, stop: COMMAND, ocf: 'string', parameters: PAIRS,
               address: 'string', interface: 'string', hotStandby: 'boolean',
               systemd: 'string', monitor: COMMAND, cleanup: COMMAND, env: PAIRS, startTimeoutMs: 'number',
               stopTimeoutMs: 'number', monitorTimeoutMs: 'number', monitorIntervalMs: 'number', user: 'string',
               monitorStoppedCodes: 'list of numbers', monitorFailures: 'number', probe: 'boolean' },
  node:      { name: 'string', fence: 'string', parameters: PAIRS, fenceTimeoutMs: 'number', watchdog: 'string',
               watchdogTimeoutMs: 'number', fenceTestIntervalMs: 'number' },
}
/** The fields that accept `parameters`. */
const WITH_PARAMETERS = ['ocf', 'fence']

export function describeServices(description: ServicesDescription): AmfReading {
  const problems: AmfProblem[] = []
  const file = objectOf('', description, problems)
  return problems.length > 0 ? { problems } : readAmfTree(file)
}

function objectOf(objectClass: string, given: unknown, problems: AmfProblem[]): AmfObject {
  const report = (message: string, help: string): number => problems.push({ line: 0, message, help })
  if (!isObject(given)) report(`a ${objectClass} is ${quoteValue(given)}`, 'write an object')
  const entries = Object.entries(isObject(given) ? given : {}).filter(([, value]) => value !== undefined)
  const { name = '', parameters } = Object.fromEntries(entries)
  const thing = objectClass === '' ? 'the model' : `${objectClass} ${name}`
  const fields = FIELDS[objectClass]!
  const attributes: AmfAttribute[] = []
  const objects: AmfObject[] = []
  for (const [key, value] of entries) {
    const field = Object.hasOwn(fields, key) ? fields[key] : undefined
    if (field === undefined)
      report(`${thing} has an unknown key: '${key}'`, `valid keys: ${Object.keys(fields).join(', ')}`)
    else if (!fits(field, value)) report(`${key} of ${thing} has the wrong type`, `write ${nameOf(field)}`)
    else if (typeof field === 'object')
      objects.push(...(value as unknown[]).map(each => objectOf(field.of, each, problems)))
    else if (key !== 'name' && key !== 'parameters') {
      const words = [...wordsOf(value), ...(WITH_PARAMETERS.includes(key) ? wordsOf(parameters ?? []) : [])]
      attributes.push({ key: fileKeyOf(key), value: key === 'watchdog' ? `${value}` : joinWords(words), line: 0 })
    }
  }
  if (parameters !== undefined && !entries.some(([key]) => WITH_PARAMETERS.includes(key))) {
    report(`parameters of ${thing} has no effect without ${objectClass === 'node' ? 'fence' : 'ocf'}`, 'remove it')
  }
  return { class: objectClass, name: `${name}`, line: 0, attributes, blocks: [], objects }
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function fits(field: Field, value: unknown): boolean {
  if (typeof field === 'object') return Array.isArray(value)
  if (field === COMMAND) return Array.isArray(value) && value.every(each => typeof each === 'string')
  if (field === 'list of numbers') return Array.isArray(value) && value.every(each => typeof each === 'number')
  if (field !== PAIRS) return typeof value === field
  return isObject(value) && Object.values(value).every(each => ['string', 'number', 'boolean'].includes(typeof each))
}

function nameOf(field: Field): string {
  return typeof field === 'object' ? `a list of ${field.of}s` : `${field === PAIRS ? 'an' : 'a'} ${field}`
}

function wordsOf(value: unknown): readonly string[] {
  return isObject(value) ? Object.entries(value).map(([name, each]) => `${name}=${each}`) : [value].flat().map(String)
}

/** Converts a field name to its amf.conf key: `startTimeoutMs` becomes `start_timeout`. */
function fileKeyOf(field: string): string {
  return field.replace(/Ms$/, '').replace(/[A-Z]/g, letter => `_${letter.toLowerCase()}`)
}
