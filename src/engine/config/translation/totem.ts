// Translates the totem section: maps the transport, security, link and timer settings of 1.x and 2.x to the keys of
// 3.x. The nodelist is handled elsewhere.

import type { SectionKeys } from './draft.js'

const CRYPTO_KEYS = ['crypto_cipher', 'crypto_hash', 'crypto_type', 'crypto_accept']
/**
 * The cipher names that crypto_type accepts in corosync 2.x, where it is an alias of crypto_cipher. In 1.x it has other
 * values.
 */
const CIPHERS = ['none', 'aes256', 'aes192', 'aes128', '3des']

/** Keys that corosync 3 does not need, and why. */
const DROPPED: Readonly<Record<string, string>> = {
  threads: 'The C daemon of corosync 3 ignores it. For corosync-ts, add it again to encrypt on further threads.',
  clear_node_high_bit: 'The nodelist has the node ids.',
  netmtu: 'knet measures the path MTU.',
  rrp_problem_count_timeout: 'knet monitors its links with pings.',
  rrp_problem_count_threshold: 'knet monitors its links with pings.',
  rrp_problem_count_mcast_threshold: 'knet monitors its links with pings.',
  rrp_token_expired_timeout: 'knet monitors its links with pings.',
  rrp_autorecovery_check_timeout: 'knet links recover by themselves.',
}

/** Timer keys whose values were tuned for the old token timeout. */
const TIMERS = ['token', 'consensus', 'token_retransmit', 'hold']
const OLD_TOKEN_MS = '1000'

interface TotemFacts {
  /** True if the file has interface sections instead of a nodelist. */
  readonly oldStyle: boolean
  /** The number of links per node. */
  readonly links: number
  /** True if the interface sections list members. */
  readonly members?: boolean
}

export function translateTotem(totem: SectionKeys, { oldStyle, links, members = false }: TotemFacts): void {
  // With a member list, corosync 2.4 scales the token timeout with the node count, as 3.x does.
  const grows = members && totem.value('wire') === '2.4'
  totem.drop('wire')
  const transport = totem.value('transport') ?? 'udp'
  totem.set(
    'transport',
    'knet',
    `It was ${transport}. Only knet encrypts and has several links. It needs no multicast.`,
  )
  translateSecurity(totem, oldStyle, transport === 'iba')
  const mode = totem.value('rrp_mode')
  if (links > 1) {
    const rings = mode === 'active' ? 'active' : 'passive'
    totem.set('link_mode', rings, `It replaces rrp_mode.`)
  }
  totem.drop('rrp_mode')
  for (const [key, why] of Object.entries(DROPPED)) totem.drop(key, why)
  // `none` lets one of two nodes keep the SA Forum services.
  if (totem.value('vsftype') !== 'none')
    totem.drop('vsftype', 'With a nodelist, a majority of its nodes takes the place of the primary component.')
  if (oldStyle) {
    totem.drop('nodeid')
    translateTimers(totem, grows)
  }
}

/**
 * Translates the encryption settings. 1.x and 2.x encrypt unless secauth is off, and 2.x also has cipher and hash keys.
 */
function translateSecurity(totem: SectionKeys, oldStyle: boolean, isIba: boolean): void {
  const type = totem.value('crypto_type')
  const chosen = totem.value('crypto_cipher') ?? (type !== undefined && CIPHERS.includes(type) ? type : undefined)
  const hash = totem.value('crypto_hash')
  const isOff = totem.value('secauth') === 'off'
  const cipher = chosen ?? (isOff ? 'none' : 'aes256')
  if (isIba && (cipher !== 'none' || (hash ?? 'none') !== 'none')) {
    totem.remark('keyfile', 'Transport iba used no key. Create one with corosync-keygen, and copy it to every node.')
  }
  if ((chosen === undefined && hash === undefined) || (cipher === 'none' && (hash ?? 'none') === 'none')) {
    for (const key of CRYPTO_KEYS) totem.drop(key, keyReason(key))
    const isGiven = totem.value('secauth') !== undefined
    const why =
      isGiven || chosen !== undefined
        ? ''
        : `${oldStyle ? 'Corosync 1.x' : 'Corosync 2.x'} encrypted by default, corosync 3.0 and 3.1 do not. `
    if (cipher === 'none') totem.set('secauth', 'off')
    else totem.set('secauth', 'on', isIba ? undefined : `${why}The key file can stay as it is.`)
    return
  }
  const strong = cipher === '3des' ? 'aes256' : cipher
  totem.drop('secauth')
  totem.drop('crypto_type')
  totem.drop('crypto_accept')
  totem.set('crypto_cipher', strong, cipher === '3des' ? 'Corosync 3 has no 3des.' : undefined)
  totem.set('crypto_hash', hash === undefined || hash === 'none' ? 'sha256' : hash)
}

function keyReason(key: string): string | undefined {
  return key === 'crypto_type' || key === 'crypto_accept' ? 'Corosync 3 encrypts with aes256 and sha256.' : undefined
}

/**
 * Preserves the old token timeout if any timer is set, because other timers may depend on it. `grows` is true if the
 * old timeout already scaled with the node count.
 */
function translateTimers(totem: SectionKeys, grows: boolean): void {
  if (TIMERS.every(key => totem.value(key) === undefined)) {
    totem.remark(
      'token',
      'Its default was 1000 ms. Now it is 3000 ms, and 650 ms more for every node beyond the second.',
    )
    return
  }
  if (totem.value('token') === undefined) totem.set('token', OLD_TOKEN_MS, 'This was the default.')
  if (grows) return
  totem.set('token_coefficient', '0', 'The token timeout stays as it is, whatever the number of nodes.')
}
