// The credentials of a restored cluster. A backup lacks the later revocations, so the operator decides again. In: the
// maps of the backup, the node's credentials file, and that decision. Out: the changed maps, and what is valid.

import { CsError } from '../../base/cs-errors.js'
import { CREDENTIALS_MAP, changeCommand } from '../../coordination/maps/commands.js'
import type { MapTable } from '../../coordination/maps/state.js'
import {
  CREDENTIALS_KEY,
  jsonOf,
  parseStoredCredentials,
  validCredentials,
  withRevoked,
} from '../access/credential-sources.js'
import type { HashedCredential } from '../access/credentials.js'
import { BackupError } from '../backup/file-system.js'
import type { RestoredCredential, RestoreOptions } from '../backup/restore.js'

const NO_OWNER = { nodeId: 0, pid: 0 }

export interface CredentialDecision extends RestoreOptions {
  /** Tells the user of this interface how to decide. */
  readonly advice: string
}

/** Throws a BackupError if the decision is missing, or names a credential that is not valid. */
export function restoreCredentials(
  maps: MapTable,
  file: readonly HashedCredential[],
  { revoke, advice }: CredentialDecision,
): readonly RestoredCredential[] {
  const stored = parseStoredCredentials(jsonOf(maps.find(CREDENTIALS_MAP, CREDENTIALS_KEY)))
  const valid = validCredentials(file, stored)
  const names = valid.map(({ name, role }) => `${name} (${role})`).join(', ') || 'none'
  const refused = (reason: string): BackupError => new BackupError(CsError.INVALID_PARAM, `cannot restore: ${reason}`)
  if (revoke === undefined && stored.credentials.length > 0)
    throw refused(`these credentials would be valid, even if they were revoked after the backup: ${names}. ${advice}`)
  const unknown = revoke?.find(name => !valid.some(each => each.name === name))
  if (unknown !== undefined)
    throw refused(`there is no credential '${unknown}' to revoke; the valid ones are: ${names}`)

  const named = valid.filter(({ name }) => revoke?.includes(name))
  const kept = withRevoked(stored, named)
  if (named.length > 0) {
    const entry = { map: CREDENTIALS_MAP, key: CREDENTIALS_KEY, value: Buffer.from(JSON.stringify(kept)) }
    maps.apply(changeCommand({ ...entry, expected: 'any', isEphemeral: false, ttlMs: 0, clock: 0 }), NO_OWNER)
  }
  return validCredentials(file, kept).map(each => {
    const { name, role, prefix } = each
    return { name, role, prefix, source: kept.credentials.includes(each) ? 'cluster' : 'file' }
  })
}
