// Finds out whether a file means another encryption than it did before knet encrypted by default: in corosync 3.0 and
// 3.1, and in corosync-ts 0.5.0. In: the file and the host. Out: both meanings, and the line that keeps the old one.

import { textBytes } from '../../base/wire/text.js'
import { textFileText, withPlainBlanks } from '../../base/wire/text-file.js'
import { algorithmsOf, type CryptoChoice, ineffectiveSecauth, isSilent, type TotemValues } from './clear-text.js'
import { type LoadOptions, loadConfiguration } from './load.js'
import { createReadState, readMainFile } from './read.js'
import { generationOf } from './wire-choice.js'

export interface ChangedEncryption {
  readonly before: CryptoChoice
  /** Undefined if the file is now refused. */
  readonly now: CryptoChoice | undefined
  /** The line of the totem section that has the earlier meaning in all releases. */
  readonly line: string
}

/** 0.5.0 took these names for aes128, aes192 and aes256. */
const OPENSSL_NAME = /^aes-(128|192|256)-cbc$/

/** Returns undefined if the meaning is the same. Throws if the file cannot be read. */
export function changedEncryption(options: LoadOptions): ChangedEncryption | undefined {
  const state = createReadState()
  const text = withPlainBlanks(textFileText(options.read(options.path)))
  readMainFile(state, options.path, textBytes(text), options.host)
  if (state.legacy || generationOf(state) !== '3') return undefined
  const given: TotemValues = name => state.map.getString(`totem.${name}`)
  const before = algorithmsOf(given, false)
  const bits = OPENSSL_NAME.exec(before.cipher)?.[1]
  if (bits !== undefined) {
    const cipher = `aes${bits}`
    const now = algorithmsOf(name => (name === 'crypto_cipher' ? undefined : given(name)))
    if (now.cipher === cipher) return undefined
    return {
      before: { ...before, cipher },
      now: now.cipher === 'none' ? undefined : now,
      line: `crypto_cipher: ${cipher}`,
    }
  }
  if (ineffectiveSecauth(given) !== undefined) return { before, now: undefined, line: 'secauth: off' }
  const now = algorithmsOf(given)
  if (now.cipher === before.cipher) return undefined
  // A ring on loopback needs no key.
  const loaded = isSilent(given) ? loadConfiguration(options) : undefined
  if (loaded?.ok && loaded.configuration.crypto === undefined) return undefined
  return { before, now, line: 'secauth: off' }
}
