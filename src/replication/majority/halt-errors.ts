// The errors with which a replica stops when it must not join the state of its group. Each says what to do.

import { CsError } from '../../base/cs-errors.js'
import { LIBRARY_WORDING, type Wording } from '../../base/program-wording.js'
import { PACKAGE_VERSION } from '../../base/version.js'
import { ERROR_SENTENCES } from '../../base/wire/released-sentences.js'
import { ClusterError, withCondition } from '../../connection/core/errors.js'
import type { HaltReason } from '../consensus/context.js'

const backupAdvice = ({ discard }: Wording): string =>
  'Make a backup first: stop this node, and copy the directory or, for the coordination services, run ' +
  "'corosync-services backup FILE --stopped-node STATE_DIR'. Compare both states (docs/how-to/repair.md). Then " +
  `either ${discard('the directory')} to get the state of the other nodes, or restore the cluster from the backup, ` +
  'which discards their writes'

const MEMORY_ADVICE =
  'The state is in memory only, so export it before you restart this process: read your own state machine or, for the ' +
  "coordination services, run 'corosync-services backup FILE --diverged' on this node. After the restart, the replica " +
  'gets the state of the other nodes'

const haltTexts = ({ discard }: Wording): Record<HaltReason, string> => ({
  diverged: 'its committed history differs from that of the other replicas, which may lack its writes',
  ahead:
    'it has committed writes that the other nodes lack, and may be their only copy. The committed history differs ' +
    'like this if an old copy of a directory was put back, or a disk has lost synced data',
  outdated: `the state uses features of a later release. Upgrade this process, which runs version ${PACKAGE_VERSION}`,
  'old member':
    'another process runs a release before 0.5.0 (corosync-services --versions there names it). Stop all nodes and ' +
    'clients of that release, or upgrade to 0.5.0 first and finalize that upgrade',
  'old cluster':
    'the cluster was restored from a backup, and the directory of this replica belongs to the old cluster. Stop this ' +
    `node, ${discard('the directory')}, and start it: the replica then gets the restored state`,
  restored:
    'its directory was restored from a backup, but the other nodes run with another state. To use the backup, stop ' +
    `all nodes, ${discard('the state of every node', 'every host')}, and restore again. To join them, stop this ` +
    `node and ${discard('its state')}`,
  'other cluster':
    'the other nodes run with a state that was created independently of the one that this replica has, so two ' +
    'clusters have met, or a recovery was forced without any copy of the state. Its files are unchanged. To keep the ' +
    'data, correct the node list, the key or the directory, and restart. To discard it and join the other nodes, ' +
    `stop this node and ${discard('its state')}`,
})

const reasons = new WeakMap<Error, HaltReason>()

export function haltError(reason: HaltReason, hasDirectory = true, wording: Wording = LIBRARY_WORDING): ClusterError {
  const isDiverged = reason === 'diverged' || reason === 'ahead'
  const advice = isDiverged ? `. ${hasDirectory ? backupAdvice(wording) : MEMORY_ADVICE}` : ''
  const text = `${haltTexts(wording)[reason]}${advice}`
  const error = withCondition(new ClusterError(CsError.BAD_OPERATION, `${ERROR_SENTENCES.halted}${text}`), 'halted')
  reasons.set(error, reason)
  return error
}

/** The log of an application has a version that the state machine of this replica does not support. */
export function versionError(version: number, supported: number): ClusterError {
  const own = supported === 0 ? 'declares no supportedVersion, which counts as 0' : `has supportedVersion ${supported}`
  const text =
    `the state has version ${version}, and the state machine of this process ${own}. It is too old, so deploy code ` +
    `that supports version ${version}. A version cannot be rolled back. The stored state is unchanged`
  return withCondition(new ClusterError(CsError.BAD_OPERATION, `${ERROR_SENTENCES.halted}${text}`), 'halted')
}

export function isOtherClusterError(error: Error): boolean {
  return reasons.get(error) === 'other cluster'
}

/** True if the replica has stopped because the other nodes have lost acknowledged writes. */
export function isAheadError(error: Error): boolean {
  return reasons.get(error) === 'ahead'
}

/** True if the other nodes may have forgotten writes that this replica has applied. */
export function isDivergedError(error: Error): boolean {
  return isAheadError(error) || reasons.get(error) === 'diverged'
}
