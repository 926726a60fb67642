// Detects a file that was written for corosync 1.x or 2.x but does not set totem.wire. A node with such a file cannot
// join a 2.x ring, even if the file is valid. In: the parsed file. Out: advice to set totem.wire.

import { asksForEncryption } from './clear-text.js'
import { meantKey } from './keys.js'
import type { ReadState } from './read.js'

/** Keys of corosync 1.x and 2.x that corosync 3 ignores. */
const OLD_KEY =
  /^(totem\.(rrp_\w+|threads|crypto_type|crypto_accept|nodeid|interface\.(ringnumber|\d+\.(bindnetaddr|member\.0)))|compatibility|qb\.ipc_type|service\.name|(aisexec|event)\..+|quorum\.(disallowed|quorumdev_poll))$/
/** Without totem.transport, these keys imply udp, the default transport before corosync 3. */
const MULTICAST_KEY = /^totem\.interface\.\d+\.(mcastaddr|broadcast)$/
/** Keys that only corosync 3 has. */
const KNET_KEY = /^totem\.(link_mode|(interface\.\d+\.)?knet_\w+)$/
/** The maximum number of legacy settings to list in the message. */
const SHOWN_MAX = 3

export const SET_WIRE = 'the other nodes run corosync 2, add "wire: 2.4" to the totem section'

export function wireAdvice(state: ReadState): string | undefined {
  const finding = oldSettingsFinding(state)
  return finding === undefined ? undefined : `${finding} If ${SET_WIRE}.`
}

/**
 * Describes the file's legacy settings. Returns undefined if there are none, or if the file sets totem.wire or uses
 * knet.
 */
export function oldSettingsFinding(state: ReadState): string | undefined {
  if (state.wire !== undefined || state.map.getString('totem.transport') === 'knet') return undefined
  const found = [...new Set(oldSettings(state))]
  if (found.length === 0) return undefined
  const shown = [...found.slice(0, SHOWN_MAX), ...(found.length > SHOWN_MAX ? ['...'] : [])].join(', ')
  return `The file has settings of corosync 1.x or 2.x (${shown}).`
}

function oldSettings({ map, origins }: ReadState): string[] {
  const keys = [...origins.keys()]
  const transport = map.getString('totem.transport')
  const found = keys.filter(key => OLD_KEY.test(key)).map(shortName)
  if (transport === undefined) {
    found.push(...keys.filter(key => MULTICAST_KEY.test(key)).map(key => `${shortName(key)} without transport`))
    if (reliesOnGeneratedIds(keys)) found.push('nodes without nodeid')
  } else if (transport === 'iba') {
    found.push('transport iba')
  } else if (transport === 'udp' || transport === 'udpu') {
    const security = ['secauth', 'crypto_cipher', 'crypto_hash'].filter(name =>
      asksForEncryption(map.getString(`totem.${name}`) ?? 'off'),
    )
    const secondRing = keys.some(key => key.endsWith('.ring1_addr')) ? ['ring1_addr'] : []
    found.push(...[...security, ...secondRing].map(name => `${name} with ${transport}`))
  }
  return found
}

/** Whether the nodelist omits node ids on purpose. False if any node has a nodeid, even a misspelled one. */
function reliesOnGeneratedIds(keys: readonly string[]): boolean {
  const inNodes = keys.filter(key => key.startsWith('nodelist.node.')).map(key => key.replace(/\.\d+\./, '.'))
  const hasId = inNodes.some(key => meantKey(key) === 'nodelist.node.nodeid')
  return inNodes.includes('nodelist.node.ring0_addr') && !hasId && !keys.some(key => KNET_KEY.test(key))
}

/** Returns a key's name as it is written in the file. */
function shortName(key: string): string {
  if (key.endsWith('.member.0')) return 'memberaddr'
  return key.startsWith('totem.') ? key.slice(key.lastIndexOf('.') + 1) : key
}
