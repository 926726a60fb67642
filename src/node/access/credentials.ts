// Credentials as nodes know them: with the hash of the token instead of the token. In and out: the JSON of the
// credentials file and of the replicated list. A token has 256 random bits, so a fast hash without a salt is enough.

import { createHash, randomBytes } from 'node:crypto'
import type { Credential } from '../../connection/call-protocol/session.js'
import { ArgumentError, checkObject, checkWord, wrongArgument } from '../../connection/core/validation/arguments.js'
import { STRICT } from '../../connection/core/validation/ignored-input.js'
import { checkOptions, type OptionChecks, unchecked } from '../../connection/core/validation/options.js'
import { checkName } from '../../connection/core/validation/values.js'
import { INTERNAL_NAME_PREFIX } from '../../coordination/calls/name-access.js'

export interface HashedCredential extends Credential {
  /** The SHA-256 of the token, in hexadecimal. */
  readonly sha256: string
}

/** Each role includes the earlier ones. */
export const CREDENTIAL_ROLES: readonly Credential['role'][] = ['read', 'write', 'admin']
const PREFIX_BYTES_MAX = 128

function checkLabel(name: string, value: unknown): void {
  if (typeof value === 'string' && /^\w[\w.@/-]{0,63}$/.test(value)) return
  throw wrongArgument(name, "1 to 64 letters, digits or characters of '_.@/-', starting with a letter or digit", value)
}

export const CREDENTIAL_CHECKS: OptionChecks<HashedCredential> = {
  id: checkLabel,
  name: checkLabel,
  role: (name, value) => checkWord(name, value, CREDENTIAL_ROLES),
  prefix(name, value) {
    checkName(name, value)
    if (Buffer.byteLength(value) <= PREFIX_BYTES_MAX && !value.startsWith(INTERNAL_NAME_PREFIX)) return
    throw wrongArgument(name, `at most ${PREFIX_BYTES_MAX} bytes, and outside '${INTERNAL_NAME_PREFIX}'`, value)
  },
  sha256(name, value) {
    // The value is not shown: it may be a token in the wrong place.
    if (typeof value === 'string' && /^[0-9a-f]{64}$/.test(value)) return
    throw new ArgumentError(`${name} must be 64 hexadecimal digits in lower case`)
  },
}

export function hashOfToken(token: string): string {
  return createHash('sha256').update(token).digest('hex')
}

export function createCredential(rights: Omit<Credential, 'id'>): { token: string; credential: HashedCredential } {
  const token = `cst_${randomBytes(32).toString('base64url')}`
  return { token, credential: { id: randomBytes(8).toString('hex'), ...rights, sha256: hashOfToken(token) } }
}

export function withoutHash({ id, name, role, prefix }: Credential): Credential {
  return { id, name, role, prefix }
}

/** Every field is required and no other is allowed, so that a misspelled prefix grants nothing. */
export function checkedCredentials(list: unknown): readonly HashedCredential[] {
  if (!Array.isArray(list)) throw new ArgumentError('credentials must be an array')
  for (const [index, item] of list.entries()) {
    const place = `credentials[${index}]`
    checkObject(place, item)
    for (const [field, check] of Object.entries(CREDENTIAL_CHECKS)) check(`${place}.${field}`, item[field])
    checkOptions<HashedCredential>(item, CREDENTIAL_CHECKS, place, STRICT)
  }
  for (const field of ['id', 'name', 'sha256']) {
    if (new Set(list.map(item => item[field])).size === list.length) continue
    throw new ArgumentError(`two credentials have the same ${field}`)
  }
  return list
}

export function parseCredentialsFile(text: string): readonly HashedCredential[] {
  let file: { credentials?: unknown }
  try {
    file = Object(JSON.parse(text))
  } catch {
    // The parser's message quotes the file, which may be a key.
    throw new ArgumentError('it is not JSON')
  }
  if ('token' in file) throw new ArgumentError("it is a client's credential, but a node needs node/credentials.json")
  checkOptions(file, { credentials: unchecked }, 'the file', STRICT)
  return checkedCredentials(file.credentials)
}
