// Derives the timers and log settings from the current cmap (spec: config 11.1 and 13.4), because clients may write
// totem.token and similar keys at run time. In: the map and the fixed settings. Out: the ring parameters and the keys
// that publish them, or the reason why they are invalid. The caller applies the result.

import type { TotemParameters } from '../totem/parameters.js'
import { checkTimers, deriveTimers, frameMtu, publishTimers, totemParameters } from './derive.js'
import { readKnet, runnableLink } from './knet.js'
import { countedMembers } from './legacy-members.js'
import { knetLink, LINK_MAX, portOf } from './links.js'
import { readLogging } from './logging.js'
import { ConfigMap } from './map.js'
import { createReadState } from './read.js'
import type { Entry } from './reload.js'
import { Settings } from './settings.js'
import {
  type AddressFamily,
  type ConfigWarning,
  type DefaultsGeneration,
  InvalidConfiguration,
  type KnetConfiguration,
  type KnetLinkConfiguration,
  type LoggingConfiguration,
  type Transport,
} from './types.js'

/** The fixed settings that the timers depend on besides the map. */
export interface TuningFacts {
  readonly transport: Transport
  readonly family: AddressFamily
  /** The effective totem.netmtu. */
  readonly netMtu: number
  readonly defaults: DefaultsGeneration
  /** True for a legacy file, which has a member list instead of a nodelist. */
  readonly legacy: boolean
}

export type Tuning =
  | {
      readonly ok: true
      readonly totem: TotemParameters
      readonly blockUnlistedIps: boolean
      /** The knet settings. Present only with the knet transport. */
      readonly knet?: KnetTuning
      /** The entries to publish under runtime.config.totem. */
      readonly published: readonly Entry[]
    }
  | { readonly ok: false; readonly problem: string }

export interface KnetTuning extends KnetConfiguration {
  /** The link settings, indexed by link number. An entry is undefined if this node has no such link. */
  readonly links: readonly (KnetLinkConfiguration | undefined)[]
  /** The UDP port for every link number, including unused ones. */
  readonly ports: readonly number[]
  /** One warning for each value that knet does not accept. */
  readonly warnings: readonly ConfigWarning[]
}

/** Read access to the map. */
export interface ReadableMap {
  keys(prefix: string): readonly string[]
  get(key: string): ReturnType<ConfigMap['get']>
}

export function tune(map: ReadableMap, facts: TuningFacts): Tuning {
  const copy = new ConfigMap()
  for (const key of map.keys('totem.')) {
    const value = map.get(key)
    if (value !== undefined) copy.set(key, value)
  }
  const settings = new Settings({ ...createReadState(), map: copy, legacy: facts.legacy }, '', facts.defaults)
  const nodes = facts.legacy ? countedMembers(map, facts.defaults) : nodesOnLinkZero(map)
  const timers = deriveTimers(settings, nodes)
  try {
    checkTimers(settings, timers)
  } catch (error) {
    if (!(error instanceof InvalidConfiguration)) throw error
    return { ok: false, problem: error.message }
  }
  publishTimers(settings, timers, nodes)
  const knet = facts.transport === 'knet' ? tuneKnet(settings, ownLinks(map), timers.tokenTimeoutMs) : undefined
  return {
    ok: true,
    totem: totemParameters(timers, frameMtu(facts.netMtu, facts.transport, facts.family), facts.transport),
    blockUnlistedIps: timers.blockUnlistedIps,
    ...(knet === undefined ? {} : { knet }),
    published: copy.keys('runtime.config.totem.').map(key => [key, copy.get(key)!]),
  }
}

function tuneKnet(settings: Settings, numbers: readonly number[], token: number): KnetTuning {
  const links = Array.from({ length: LINK_MAX + 1 }, (_, link) =>
    numbers.includes(link) ? runnableLink(settings, link, knetLink(settings, link, token)) : undefined,
  )
  const ports = links.map((_, link) => portOf(settings, link))
  return { ...readKnet(settings), links, ports, warnings: settings.warnings }
}

/** Numbers of the links on which this node has an address. */
function ownLinks(map: ReadableMap): number[] {
  const position = map.get('nodelist.local_node_pos')?.value
  const prefix = `nodelist.node.${position}.ring`
  return map
    .keys(prefix)
    .flatMap(key => /^([0-7])_addr$/.exec(key.slice(prefix.length))?.[1] ?? [])
    .map(Number)
}

export type LoggingTuning =
  | { readonly ok: true; readonly logging: LoggingConfiguration }
  | { readonly ok: false; readonly problem: string }

/** Derives the log settings from the `logging.` keys. `openLogFile` checks that each log file can be opened. */
export function tuneLogging(
  entries: readonly Entry[],
  defaults: DefaultsGeneration,
  openLogFile: (path: string) => void,
): LoggingTuning {
  const map = new ConfigMap()
  for (const [key, value] of entries) map.set(key, value)
  try {
    const settings = new Settings({ ...createReadState(), map }, '', defaults)
    return { ok: true, logging: readLogging(settings, openLogFile) }
  } catch (error) {
    if (!(error instanceof InvalidConfiguration)) throw error
    return { ok: false, problem: error.message }
  }
}

function nodesOnLinkZero(map: ReadableMap): number {
  return map.keys('nodelist.node.').filter(key => /^nodelist\.node\.\d+\.ring0_addr$/.test(key)).length
}
