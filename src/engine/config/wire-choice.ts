// Chooses the wire protocol version (spec: legacy 18.3). The choice depends only on local configuration, never on
// network traffic, because nodes that adapted automatically could split a cluster.

import { generateNodeId } from './addresses.js'
import type { LoadOptions } from './load.js'
import { type HostInfo, matchInterface } from './localnode.js'
import type { ReadState } from './read.js'
import type { Settings } from './settings.js'
import type { DefaultsGeneration, WireName } from './types.js'

/** Returns the version whose defaults apply. A legacy file uses the 1.4 defaults unless it sets `wire: 2.4`. */
export function generationOf(state: ReadState): DefaultsGeneration {
  const wire = state.map.getString('totem.wire') as WireName | undefined
  if (state.legacy) return wire === '2.4' ? '2.4' : '1.4'
  return wire ?? '3'
}

/** The ring id file of wire 3 from a time when this host had another address in one of its networks. */
function fileOfEarlierAddress(files: readonly string[], interfaces: HostInfo['interfaces']): string | undefined {
  // The older wires name their files after addresses.
  if (files.some(name => /^ringid_\d+\./.test(name))) return undefined
  return files.find(name => {
    const id = Number(/^ringid_(\d+)$/.exec(name)?.[1] ?? 0)
    return matchInterface([0, 8, 16, 24].map(shift => (id >>> shift) & 0xff).join('.'), interfaces) !== undefined
  })
}

/**
 * Returns `totem.wire` if it is set, or else 1.4 for a legacy file and 3 for other files. If the state directory shows
 * that a legacy file previously ran with the 3.x protocol, the node keeps that protocol.
 */
export function chooseWire(
  settings: Settings,
  { list, host }: Pick<LoadOptions, 'list' | 'host'>,
  stateDir: string,
): WireName {
  const given = settings.given('totem.wire') as WireName | undefined
  if (given !== undefined) return given
  // A file with interface sections and knet is a corosync 3 file whose nodelist is missing.
  if (!settings.legacy || settings.text('totem.transport') === 'knet') return '3'
  if (!couldRunOnWire3(settings)) return '1.4'
  const nodeId = settings.givenNumber('totem.nodeid')
  const clearHighBit = settings.text('totem.clear_node_high_bit') === 'yes'
  const ids =
    nodeId === undefined
      ? host.interfaces.map(({ address }) => generateNodeId(address, 'little-endian', clearHighBit))
      : [nodeId]
  const files = list(stateDir)
  const file =
    ids.map(id => `ringid_${id}`).find(name => files.includes(name)) ??
    (nodeId === undefined ? fileOfEarlierAddress(files, host.interfaces) : undefined)
  if (file === undefined) return '1.4'
  settings.warn(
    `This node has run with this file on the protocol of corosync 3 before (${stateDir}/${file}), and keeps using it. ` +
      'Add "wire: 3" to the totem section to confirm that, or "wire: 1.4" or "wire: 2.4" on all nodes for a ring with corosync 1.4 or 2.',
    'totem.wire',
  )
  return '3'
}

/** Whether this legacy file could have run with the 3.x protocol, which rejects its encryption and second ring. */
function couldRunOnWire3(settings: Settings): boolean {
  const crypto = settings.text('totem.secauth') === 'off' ? 'none' : 'on'
  const isClear = ['crypto_cipher', 'crypto_hash'].every(key => (settings.given(`totem.${key}`) ?? crypto) === 'none')
  return isClear && settings.text('totem.transport') !== 'iba' && settings.map.keys('totem.interface.1.').length === 0
}
