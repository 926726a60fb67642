// Recognises a file that was written for corosync 1.x or 2.x and does not name its protocol. Such a node cannot join a
// ring of 2.x, whether the file is valid or not. In: what was read of the file. Out: the advice to set totem.wire.

import type { ReadState } from './read.js'

/** Corosync 3 ignores these keys. */
const OLD_KEY =
  /^(totem\.(rrp_\w+|vsftype|threads|crypto_type|crypto_accept|nodeid|interface\.(ringnumber|\d+\.(bindnetaddr|member\.0)))|compatibility|qb\.ipc_type|service\.name|(aisexec|event)\..+|quorum\.(disallowed|quorumdev_poll))$/
/** Without totem.transport these mean udp, the default before corosync 3. */
const MULTICAST_KEY = /^totem\.interface\.\d+\.(mcastaddr|broadcast)$/
/** Enough to recognise the file by. */
const SHOWN_MAX = 3

/** Undefined if the file names its protocol or knet, or has no old settings. */
export function wireAdvice(state: ReadState): string | undefined {
  if (state.wire !== undefined || state.map.getString('totem.transport') === 'knet') return undefined
  const found = [...new Set(oldSettings(state))]
  if (found.length === 0) return undefined
  const shown = [...found.slice(0, SHOWN_MAX), ...(found.length > SHOWN_MAX ? ['...'] : [])].join(', ')
  return (
    `The file has settings of corosync 1.x or 2.x (${shown}). ` +
    'If the other nodes run corosync 2, add "wire: 2.4" to the totem section.'
  )
}

function oldSettings({ map, origins }: ReadState): string[] {
  const keys = [...origins.keys()]
  const transport = map.getString('totem.transport')
  const found = keys.filter(key => OLD_KEY.test(key)).map(shortName)
  if (transport === undefined) {
    found.push(...keys.filter(key => MULTICAST_KEY.test(key)).map(key => `${shortName(key)} without transport`))
    const isWithoutId = (key: string) =>
      key.endsWith('.ring0_addr') && !origins.has(key.replace('ring0_addr', 'nodeid'))
    if (keys.some(isWithoutId)) found.push('nodes without nodeid')
  } else if (transport === 'iba') {
    found.push('transport iba')
  } else if (transport === 'udp' || transport === 'udpu') {
    const security = ['secauth', 'crypto_cipher', 'crypto_hash'].filter(
      name => !['off', 'none', undefined].includes(map.getString(`totem.${name}`)),
    )
    const secondRing = keys.some(key => key.endsWith('.ring1_addr')) ? ['ring1_addr'] : []
    found.push(...[...security, ...secondRing].map(name => `${name} with ${transport}`))
  }
  return found
}

/** As it is written in the file. */
function shortName(key: string): string {
  if (key.endsWith('.member.0')) return 'memberaddr'
  return key.startsWith('totem.') ? key.slice(key.lastIndexOf('.') + 1) : key
}
