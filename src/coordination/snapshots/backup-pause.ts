// The pause that makes a backup consistent across services (./backup-snapshots.ts). A marker in the log
// makes every replica delay the commands behind it for some milliseconds. In: a state machine. Out: the same, with
// these delays.
//
// A marker is the command for a closed connection (../state-machine/envelope.ts) that no client has, so it changes
// nothing.

import { setTimeout as sleep } from 'node:timers/promises'
import { FieldReader } from '../../connection/codecs/fields.js'
import type { SnapshotView } from '../../connection/codecs/snapshot-view.js'
import type { LoggedMembersChange } from '../../replication/consensus/logged-members.js'
import type { GivenSnapshot, LogMachine, ReplicasChange, ServiceMachine } from '../../replication/machine/types.js'
import { connectionCommand } from '../state-machine/envelope.js'

/** The longest backup pause. It is short compared with the quorum timeout and the availability manager's lease. */
export const BACKUP_PAUSE_MAX_MS = 1000
const MARKER_CONNECTION = 0xffffffff

export function backupMarker(pauseMs: number): Uint8Array {
  return connectionCommand(MARKER_CONNECTION, pauseMs, new Uint8Array())
}

const MARKER_BYTES = backupMarker(0).length

/** Returns the pause of a backup marker in milliseconds, or undefined for any other command. */
function pauseOf(command: Uint8Array): number | undefined {
  if (command.length !== MARKER_BYTES) return undefined
  const fields = new FieldReader(command)
  return fields.u32() === MARKER_CONNECTION ? Math.min(fields.u53(), BACKUP_PAUSE_MAX_MS) : undefined
}

/**
 * A replica that is not active replays a log or catches up. It delays only its own commands, which it would
 * acknowledge, so old markers do not slow down a start. The results of delayed calls are promises.
 */
export function withBackupPause<Result>(
  machine: Omit<LogMachine<Result>, 'membersChanged' | 'openSnapshot'> &
    Required<Pick<LogMachine<Result>, 'restoreInSteps'>> &
    ServiceMachine & { openSnapshot(): SnapshotView },
  isActive: () => boolean,
): Required<
  Omit<
    LogMachine<Result | Promise<Result>, GivenSnapshot>,
    'stamped' | 'stateBegan' | 'expectOutcomes' | 'isStalled' | 'trySnapshot'
  >
> &
  ServiceMachine {
  /** The end of the pause; 0 when there is none. */
  let until = 0
  /**
   * True if this process is taking the backup. Its state must then stay at the marker even if the replica becomes
   * inactive.
   */
  let isInitiator = false

  function afterPause<Value>(call: () => Value): Value | Promise<Value> {
    const leftMs = until - performance.now()
    if (leftMs > 0) return sleep(Math.ceil(leftMs)).then(() => afterPause(call))
    until = 0
    isInitiator = false
    return call()
  }

  return {
    apply(command, meta) {
      const pauseMs = pauseOf(command)
      if (pauseMs !== undefined) {
        // rule: marker-pauses-commands
        until = Math.max(until, performance.now() + pauseMs)
        isInitiator ||= meta.own
      } else if (until !== 0 && (meta.own || isInitiator || isActive())) {
        return afterPause(() => machine.apply(command, meta))
      }
      return machine.apply(command, meta)
    },
    // Snapshots wait for the pause too, because the replica that receives one does not see the marker.
    snapshot: () => afterPause(() => machine.snapshot()),
    restore: snapshot => afterPause(() => machine.restore(snapshot)),
    openSnapshot: () => afterPause(() => machine.openSnapshot()),
    *restoreInSteps(input) {
      const install = yield* machine.restoreInSteps(input)
      return () => afterPause(install)
    },
    membersChanged: (change: ReplicasChange, ids?: LoggedMembersChange) => machine.membersChanged?.(change, ids),
    heard: nodeId => machine.heard?.(nodeId),
    featureLevelChanged: level => machine.featureLevelChanged?.(level),
    recovered: term => machine.recovered?.(term),
    isBookkeeping: command => machine.isBookkeeping?.(command) ?? false,
  }
}
