// Finds settings in a valid configuration that the running transport could not apply, before a reload changes anything.
// In: the current map, the new configuration. Out: the reason, as a sentence for the log and for corosync-cfgtool. A
// setting that is already in force never blocks a reload: the daemon started with it, and must still accept other
// changes.

import { linkKey } from '../../engine/config/links.js'
import type { MapValue } from '../../engine/config/map.js'
import { type KnetTuning, type ReadableMap, type TuningFacts, tune } from '../../engine/config/tuning.js'
import type { PacketKeys, ValidConfiguration } from '../../engine/services/cfg/types.js'
import { compressionProblem } from '../crypto/compression.js'
import { createPacketSecurity } from '../crypto/packet-security.js'
import { UnavailableAlgorithmError } from '../crypto/primitives.js'

/** Returns the reason why this host cannot encrypt packets with these keys, or undefined if it can. */
export function cryptoBlocker(keys: PacketKeys): string | undefined {
  try {
    createPacketSecurity(keys)
    return undefined
  } catch (error) {
    if (!(error instanceof UnavailableAlgorithmError)) throw error
    return `Cannot use the new encryption settings: ${error.message}`
  }
}

/** Returns the reason why knet cannot use the new links, link timers, MTU or compression, or undefined if it can. */
export function knetBlocker(map: ReadableMap, next: ValidConfiguration, facts: TuningFacts): string | undefined {
  const nextMap = mapOf(next)
  const after = knetOf(nextMap, facts)
  if (after === undefined) return undefined
  const before = knetOf(map, facts)
  const problem = rejectedValue(before, after) ?? newSctpLink(map, nextMap) ?? newCompression(before, after)
  return problem === undefined ? undefined : `Cannot use the new knet settings: ${problem}`
}

/** Numbers of the links that the nodes of the list have. */
export function listedLinks(map: ReadableMap): number[] {
  const links = map.keys('nodelist.').map(key => /^nodelist\.node\.\d+\.ring(\d)_addr$/.exec(key)?.[1])
  return [...new Set(links)].flatMap(link => (link === undefined ? [] : [Number(link)]))
}

/** The knet_transport of a link. */
export function protocolOf(map: ReadableMap, link: number): string {
  const value = map.get(linkKey(link, 'knet_transport'))
  return value?.type === 'str' ? value.value : 'udp'
}

/** The map as the reload would leave it. */
export function mapOf({ file, derived }: ValidConfiguration): ReadableMap {
  const values = new Map<string, MapValue>([...file, ...derived].map(({ key, value }) => [key, value]))
  return { keys: prefix => [...values.keys()].filter(key => key.startsWith(prefix)), get: key => values.get(key) }
}

function knetOf(map: ReadableMap, facts: TuningFacts): KnetTuning | undefined {
  const tuning = tune(map, facts)
  return tuning.ok ? tuning.knet : undefined
}

/** Why knet rejects the first value that it has not rejected before. */
function rejectedValue(before: KnetTuning | undefined, after: KnetTuning): string | undefined {
  const added = after.warnings.filter(({ message }) => !before?.warnings.some(old => old.message === message))
  return added.flatMap(({ rejection }) => rejection ?? [])[0]
}

function newSctpLink(before: ReadableMap, after: ReadableMap): string | undefined {
  const existing = listedLinks(before)
  const link = listedLinks(after).find(link => !existing.includes(link) && protocolOf(after, link) !== 'udp')
  return link === undefined ? undefined : `link ${link} has knet_transport: sctp, which is not supported`
}

function newCompression(before: KnetTuning | undefined, after: KnetTuning): string | undefined {
  const model = after.compression?.model
  return model === undefined || model === before?.compression?.model ? undefined : compressionProblem(model)
}
