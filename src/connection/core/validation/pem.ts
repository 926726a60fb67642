// Certificates and keys as users supply them. In: the text of PEM files. Out: their content, or an error that names the
// cause and never quotes a key.

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import { withPlainBlanks } from '../../../base/wire/text-file.js'

const CERTIFICATE_START = /-----BEGIN (?:TRUSTED |X509 )?CERTIFICATE-----/g
const ENCRYPTED_KEY = /BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: *4,ENCRYPTED/

export interface ServerIdentity {
  readonly certificate: X509Certificate
  /** The chain as PEM, which starts with that certificate. */
  readonly cert: string
  readonly key: string
}

/** Removes the indentation of YAML, and separates files that were joined without a line break. */
function plainPem(text: string): string {
  const separated = withPlainBlanks(text).replaceAll('-----BEGIN ', '\n$&')
  return `${separated.match(/\S(?:.*\S)?/g)?.join('\n') ?? ''}\n`
}

/** Skips keys and other text. */
export function parseCertificates(text: string): readonly X509Certificate[] {
  const pem = plainPem(text)
  const starts = Array.from(pem.matchAll(CERTIFICATE_START), ({ index }) => index)
  if (starts.length === 0) throw new Error('it has no PEM certificate; convert DER or PKCS #12 with openssl')
  return starts.map((start, i) => {
    try {
      return new X509Certificate(pem.slice(start, starts[i + 1]))
    } catch (cause) {
      throw new Error(`certificate ${i + 1} of ${starts.length} is incomplete or damaged`, { cause })
    }
  })
}

export function parsePrivateKey(text: string): KeyObject {
  if (ENCRYPTED_KEY.test(text))
    throw new Error("the key is encrypted; remove its passphrase with 'openssl pkey -in KEY_FILE -out NEW_FILE'")
  try {
    return createPrivateKey(plainPem(text))
  } catch (cause) {
    throw new Error('the key file has no valid PEM private key', { cause })
  }
}

/** The key identifies the server's certificate, because some authorities deliver a chain in reverse order. */
export function parseServerIdentity(chainText: string, keyText: string): ServerIdentity {
  const chain = parseCertificates(chainText)
  const key = parsePrivateKey(keyText)
  // The key of a CA in the chain is a mistake. Only a self-signed certificate of a server may also be a CA.
  const certificate = chain.find((each, i) => (i === 0 || !each.ca) && each.checkPrivateKey(key))
  if (certificate === undefined) throw new Error('the key does not belong to the certificate')
  return { certificate, cert: [...new Set([certificate, ...chain])].join(''), key: plainPem(keyText) }
}
