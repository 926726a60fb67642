// Recognises a file that was written for corosync 1.x or 2.x and does not name its protocol. Such a node cannot join a
// ring of 2.x, whether the file is valid or not. In: what was read of the file. Out: the advice to set totem.wire.

import { asksForEncryption } from './clear-text.js'
import { meantKey } from './keys.js'
import type { ReadState } from './read.js'

/** Corosync 3 ignores these keys. */
const OLD_KEY =
  /^(totem\.(rrp_\w+|vsftype|threads|crypto_type|crypto_accept|nodeid|interface\.(ringnumber|\d+\.(bindnetaddr|member\.0)))|compatibility|qb\.ipc_type|service\.name|(aisexec|event)\..+|quorum\.(disallowed|quorumdev_poll))$/
/** Without totem.transport these mean udp, the default before corosync 3. */
const MULTICAST_KEY = /^totem\.interface\.\d+\.(mcastaddr|broadcast)$/
/** Only corosync 3 has these keys. */
const KNET_KEY = /^totem\.(link_mode|(interface\.\d+\.)?knet_\w+)$/
/** Enough to recognise the file by. */
const SHOWN_MAX = 3

export const SET_WIRE = 'the other nodes run corosync 2, add "wire: 2.4" to the totem section'

export function wireAdvice(state: ReadState): string | undefined {
  const finding = oldSettingsFinding(state)
  return finding === undefined ? undefined : `${finding} If ${SET_WIRE}.`
}

/** Undefined if the file names its protocol or knet, or has no old settings. */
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

/** False if another node has an id, or a key is a misspelled nodeid: the id is then missing by mistake. */
function reliesOnGeneratedIds(keys: readonly string[]): boolean {
  const inNodes = keys.filter(key => key.startsWith('nodelist.node.')).map(key => key.replace(/\.\d+\./, '.'))
  const hasId = inNodes.some(key => meantKey(key) === 'nodelist.node.nodeid')
  return inNodes.includes('nodelist.node.ring0_addr') && !hasId && !keys.some(key => KNET_KEY.test(key))
}

/** As it is written in the file. */
function shortName(key: string): string {
  if (key.endsWith('.member.0')) return 'memberaddr'
  return key.startsWith('totem.') ? key.slice(key.lastIndexOf('.') + 1) : key
}
