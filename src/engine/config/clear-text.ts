// Explains why packets are not encrypted although the configuration appears to request it. In: values of the totem
// section, from a file or a running daemon. Out: a message for the log, `-t`, corosync-explain and the status page.

import { strayText } from './stray-text.js'

/** Values that are commonly used to mean `off`. */
const OFF = /^(off|no|none|false|disabled?|0|)$/i
/** Keys that only matter with encryption. */
const USELESS_ALONE = ['keyfile', 'key', 'crypto_model']

export const IBA_CLEAR_TEXT =
  'Packets are sent unencrypted, and any host on the fabric can join: transport iba ignores totem.secauth and crypto_*. To encrypt, use transport udp or udpu on every node.'

export function asksForEncryption(secauth: string): boolean {
  return !OFF.test(secauth)
}

/**
 * `given` returns the value of `totem.<name>`. Applies only to files with a nodelist; legacy files are rejected
 * instead.
 */
export function whyClearText(given: (name: string) => string | undefined): string | undefined {
  if (given('transport') === 'iba') return IBA_CLEAR_TEXT
  const secauth = given('secauth')
  const cipher = given('crypto_cipher') ?? (secauth === 'on' ? 'aes256' : 'none')
  const hash = given('crypto_hash') ?? (secauth === 'on' ? 'sha256' : 'none')
  if (cipher !== 'none') return undefined
  const state = hash === 'none' ? 'Packets are sent unencrypted' : 'Packets are authenticated, but not encrypted'
  const knet = (given('transport') ?? 'knet') === 'knet'
  const correction = knet ? 'To encrypt, set "secauth: on" on every node' : 'Only transport knet encrypts'
  const otherwise = 'Otherwise set "secauth: off".'
  if (secauth !== undefined && secauth !== 'on' && asksForEncryption(secauth)) {
    const stray = strayText(secauth)
    const why = `totem.secauth is "${secauth}", but only the value "on" enables encryption`
    return `${state}: ${why}${stray === undefined ? '' : ` (${stray})`}. ${correction}. ${otherwise}`
  }
  if (hash !== 'none') return undefined
  if (secauth === 'on') {
    return `${state}: totem.secauth is on, but crypto_cipher and crypto_hash are none. To encrypt, remove these two on every node. ${otherwise}`
  }
  const alone = USELESS_ALONE.find(name => given(name) !== undefined)
  if (secauth !== undefined || alone === undefined || !knet) return undefined
  return `${state}: totem.${alone} is set, but secauth is not. ${correction}. ${otherwise}`
}
