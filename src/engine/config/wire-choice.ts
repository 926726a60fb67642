// Chooses the generation of the wire protocol (spec: legacy 18.3). It follows from the configuration alone, never from
// the network: nodes that adapted by themselves would split a cluster.

import { generateNodeId } from './addresses.js'
import type { LoadOptions } from './load.js'
import type { ReadState } from './read.js'
import type { Settings } from './settings.js'
import type { DefaultsGeneration, WireName } from './types.js'

/** Whose defaults apply. An old file has those of 1.4, whatever protocol its node speaks. */
export function generationOf(state: ReadState): DefaultsGeneration {
  const wire = state.map.getString('totem.wire') as WireName | undefined
  if (state.legacy) return wire === '2.4' ? '2.4' : '1.4'
  return wire ?? '3'
}

/**
 * The generation of `totem.wire`, else 1.4 for an old file and 3 for others. A node whose old file ran with the
 * protocol of 3.x before, as its state directory shows, stays with it.
 */
export function chooseWire(
  settings: Settings,
  { list, host }: Pick<LoadOptions, 'list' | 'host'>,
  stateDir: string,
): WireName {
  const given = settings.given('totem.wire') as WireName | undefined
  if (given !== undefined) return given
  // An interface section with knet belongs to corosync 3, and lacks the nodelist.
  if (!settings.legacy || settings.text('totem.transport') === 'knet') return '3'
  if (!couldRunOnWire3(settings)) return '1.4'
  const nodeId = settings.givenNumber('totem.nodeid')
  const clearHighBit = settings.text('totem.clear_node_high_bit') === 'yes'
  const ids =
    nodeId === undefined
      ? host.interfaces.map(({ address }) => generateNodeId(address, 'little-endian', clearHighBit))
      : [nodeId]
  const files = list(stateDir)
  const file = ids.map(id => `ringid_${id}`).find(name => files.includes(name))
  if (file === undefined) return '1.4'
  settings.warn(
    `This node has run with this file on the protocol of corosync 3 before (${stateDir}/${file}), and stays with it. ` +
      'Add "wire: 3" to the totem section to keep it so, or "wire: 1.4" or "wire: 2.4" on all nodes for a ring with corosync 1.4 or 2.',
    'totem.wire',
  )
  return '3'
}

/** Encryption and a second ring were refused there. */
function couldRunOnWire3(settings: Settings): boolean {
  const crypto = settings.text('totem.secauth') === 'off' ? 'none' : 'on'
  const isClear = ['crypto_cipher', 'crypto_hash'].every(key => (settings.given(`totem.${key}`) ?? crypto) === 'none')
  return isClear && settings.map.keys('totem.interface.1.').length === 0
}
