// Decides the cipher and the hash of the corosync 3 protocol, and explains why packets would not be encrypted although
// the configuration appears to request it. In: values of the totem section, from a file or a running daemon. Out: the
// algorithms, or a message for the log, `-t`, corosync-explain and the status page.

import { strayText } from './stray-text.js'

/** Returns the value of `totem.<name>`. */
export type TotemValues = (name: string) => string | undefined

export interface CryptoChoice {
  readonly cipher: string
  readonly hash: string
}

/** Values that are commonly used to mean `off`, also in quotes or before a semicolon or a comment. */
const OFF = /^(["']?(off|no|none|false|disabled?|0)["']?;?(\s+(#|\/\/|;).*)?)?$/i

export const IBA_CLEAR_TEXT =
  'Packets are sent unencrypted, and any host on the fabric can join: transport iba ignores totem.secauth and crypto_*. To encrypt, use transport udp or udpu on every node.'

export function asksForEncryption(secauth: string): boolean {
  return !OFF.test(secauth)
}

export function isKnet(given: TotemValues): boolean {
  return (given('transport') ?? 'knet') === 'knet'
}

/** True if no key of the file says whether to encrypt. */
export function isSilent(given: TotemValues): boolean {
  return ['secauth', 'crypto_cipher', 'crypto_hash'].every(name => given(name) === undefined)
}

/**
 * The algorithms of a file with a nodelist. As in corosync 3.2.0, knet encrypts unless the file turns that off. Without
 * `byDefault`, only secauth or a cipher turns it on, as up to corosync 3.1.
 */
export function algorithmsOf(given: TotemValues, byDefault = true): CryptoChoice {
  const [secauth, cipher, hash] = [given('secauth'), given('crypto_cipher'), given('crypto_hash')]
  const isImplied = isKnet(given) && (byDefault || cipher !== undefined) && cipher !== 'none' && hash !== 'none'
  const isOn = secauth === undefined ? isImplied : secauth === 'on'
  return { cipher: cipher ?? (isOn ? 'aes256' : 'none'), hash: hash ?? (isOn ? 'sha256' : 'none') }
}

/** Finds a secauth that seems to mean on, in a file with a nodelist whose packets would not be encrypted. */
export function ineffectiveSecauth(given: TotemValues): { why: string; help: string } | undefined {
  const secauth = given('secauth')
  const { cipher, hash } = algorithmsOf(given)
  if (secauth === undefined || cipher !== 'none') return undefined
  const otherwise = 'To run without encryption, set "secauth: off"'
  if (secauth === 'on') {
    if (hash !== 'none') return undefined
    const why = 'totem.secauth is on, but crypto_cipher and crypto_hash are none'
    return { why, help: `to encrypt, remove these two on every node. ${otherwise}` }
  }
  // An empty value, as from a template with an unset variable, does not turn off the default of knet.
  if (secauth === '' ? !isKnet(given) : !asksForEncryption(secauth)) return undefined
  const disabled = ['crypto_cipher', 'crypto_hash'].filter(name => given(name) === 'none')
  const steps = [
    isKnet(given) ? 'set "secauth: on"' : 'set "transport: knet" and "secauth: on"',
    ...(disabled.length === 0 ? [] : [`remove ${disabled.join(' and ')}`]),
  ]
  const why = `totem.secauth is "${secauth}", but only the value "on" enables encryption`
  return { why, help: `to encrypt, ${steps.join(' and ')} on every node. ${otherwise}` }
}

/**
 * Explains the clear text of a running daemon, from the texts of its map. This daemon refuses an ineffective secauth,
 * but the C daemon runs with it.
 */
export function whyClearText(textOf: (key: string) => string | undefined): string | undefined {
  if (textOf('totem.transport') === 'iba') return IBA_CLEAR_TEXT
  // In the protocols of 1.x and 2.x, every value but `off` means on.
  if (textOf('runtime.totem.wire') !== undefined) return undefined
  const mistake = ineffectiveSecauth(name => textOf(`totem.${name}`))
  if (mistake === undefined) return undefined
  const stray = strayText(textOf('totem.secauth') ?? '')
  return `Packets are sent unencrypted: ${mistake.why}${stray === undefined ? '' : ` (${stray})`}; ${mistake.help}.`
}
