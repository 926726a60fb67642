// What both commands that restore a backup ask and say about credentials. In: `--revoke` or `--keep-credentials`, and
// the result of the restore. Out: the operator's decision, and the list of valid credentials.

import { tableLines } from '../base/table.js'
import type { RestoreInfo } from '../node/startup/restore.js'
import type { CredentialDecision } from '../node/startup/restored-credentials.js'
import type { OptionValues } from './services/options.js'
import { Failure } from './tool.js'

const ADVICE = 'Add --revoke NAME,... to revoke some, or --keep-credentials to keep all'

export function credentialDecisionOf(options: OptionValues): CredentialDecision {
  const keepsAll = options.has('keep-credentials')
  const names = options.get('revoke')?.split(',')
  if (keepsAll && names !== undefined) throw new Failure('--revoke contradicts --keep-credentials')
  return { revoke: keepsAll ? [] : names?.map(name => name.trim()), advice: ADVICE }
}

/** `hasFile`: the restore has read the node's credentials.json. */
export function validCredentialsText(credentials: RestoreInfo['credentials'], hasFile: boolean): string {
  const rows = credentials.map(({ name, role, source, prefix }) => [name, role, source, prefix])
  const lines =
    rows.length === 0
      ? [hasFile ? 'No credential is valid.' : 'The backup adds no credentials.']
      : ['These credentials are valid:', ...tableLines([['NAME', 'ROLE', 'SOURCE', 'PREFIX'], ...rows])]
  const unread =
    'If the nodes listen for clients, those of their credentials.json are valid too, unless they were revoked ' +
    'before the backup. A restore with --secrets-dir lists them, and can revoke them.'
  return [...lines, ...(hasFile ? [] : [unread])].join('\n')
}
