// The state machine of each service, without a cluster. In: the snapshot of a backup. Out: the snapshot from which a
// restored cluster starts.

import { AmfManager } from '../availability/manager/manager.js'
import { LockTable } from '../coordination/locks/state.js'
import { MapTable } from '../coordination/maps/state.js'
import { QueueTable } from '../coordination/queues/state.js'
import { ConnectedMachine, type OwnedMachine, restoredSnapshot } from '../coordination/state/connections.js'
import { CheckpointTable } from '../saforum/ckpt/state.js'
import { ChannelTable } from '../saforum/evt/state.js'
import { LckTable } from '../saforum/lck/state.js'
import { MsgTable } from '../saforum/msg/state.js'
import { type BackupOrigin, counterFloor } from './counter-floors.js'

/** A no-op listener, because no client observes the state machines during a restore. */
const ignore = (): void => {}

const MACHINES = new Map<string, () => OwnedMachine<unknown>>([
  ['locks', () => new LockTable({ given: ignore, ended: ignore })],
  ['maps', () => new MapTable(ignore)],
  ['queues', () => new QueueTable({ given: ignore, ended: ignore })],
  ['events', () => new MapTable(ignore)],
  ['amf', () => new AmfManager(ignore)],
  ['sa checkpoints', () => new CheckpointTable({ began: ignore, ended: ignore })],
  ['sa events', () => new ChannelTable({ published: ignore, forgotten: ignore, closed: ignore })],
  ['sa locks', () => new LckTable({ changed: ignore, openChanged: ignore, blocked: ignore })],
  [
    'sa messages',
    () =>
      new MsgTable({
        answered: ignore,
        arrived: ignore,
        groupChanged: ignore,
        capacityChanged: ignore,
        queueChanged: ignore,
      }),
  ],
])

export const RESTORED_SERVICES: readonly string[] = [...MACHINES.keys()]

/**
 * Builds a service's state for a restored cluster. A service missing from the backup (`saved` is undefined) starts
 * empty. New tokens, versions and ids are above `restoredAt`. Throws a RangeError for an unreadable snapshot.
 */
export function restoredState(
  service: string,
  saved: Uint8Array | undefined,
  restoredAt: number,
  origin: BackupOrigin,
): Uint8Array {
  const create = MACHINES.get(service)!
  const snapshot = saved ?? new ConnectedMachine(create(), { applied: ignore, left: ignore }, ignore).snapshot()
  return restoredSnapshot(create(), snapshot, state => counterFloor(service, state, restoredAt, origin))
}
