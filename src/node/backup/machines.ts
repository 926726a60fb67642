// The state machine of each service, without a cluster. In: the snapshot of a backup. Out: the snapshot from which a
// restored cluster starts.

import { setImmediate as nextTurn } from 'node:timers/promises'
import { type SnapshotView, STEP_BYTES } from '../../connection/codecs/snapshot-view.js'
import { LockTable } from '../../coordination/locks/state.js'
import { MapTable } from '../../coordination/maps/state.js'
import { QueueTable } from '../../coordination/queues/state.js'
import { splitHistories } from '../../coordination/snapshots/saved-histories.js'
import { ConnectedMachine } from '../../coordination/state-machine/connections.js'
import type { OwnedMachine } from '../../coordination/state-machine/owned-machine.js'
import { AmfManager } from '../../failover/manager/manager.js'
import { V0_1_LEVEL } from '../../replication/consensus/feature-rules.js'
import type { Fingerprint } from '../../replication/consensus/term.js'
import { StateDecoder } from '../../replication/machine/state-decoder.js'
import { CheckpointTable } from '../../saforum/ckpt/state.js'
import { ChannelTable } from '../../saforum/evt/state.js'
import { LckTable } from '../../saforum/lck/state.js'
import { MsgTable } from '../../saforum/msg/state.js'
import { counterFloor } from './counter-floors.js'
import type { SavedSnapshot } from './file.js'

export interface RestoredState {
  readonly state: SnapshotView
  /** The histories that the restore supersedes. */
  readonly histories: readonly Fingerprint[]
}

/** A no-op listener, because no client observes the state machines during a restore. */
const ignore = (): void => {}

/** A violated invariant must not keep a backup from being written or restored. Running replicas report it. */
const MACHINES = new Map<string, () => OwnedMachine<unknown>>([
  ['locks', () => new LockTable({ given: ignore, ended: ignore }, ignore)],
  ['maps', () => new MapTable(ignore)],
  ['queues', () => new QueueTable({ given: ignore, ended: ignore })],
  ['events', () => new MapTable(ignore)],
  ['amf', () => new AmfManager(ignore, ignore)],
  ['sa checkpoints', () => new CheckpointTable({ began: ignore, ended: ignore })],
  ['sa events', () => new ChannelTable({ published: ignore, forgotten: ignore, closed: ignore })],
  ['sa locks', () => new LckTable({ changed: ignore, openChanged: ignore, blocked: ignore, violated: ignore })],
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

export function emptyMachine(service: string): ConnectedMachine<unknown> {
  return connected(MACHINES.get(service)!())
}

function connected(machine: OwnedMachine<unknown>): ConnectedMachine<unknown> {
  return new ConnectedMachine(machine, { applied: ignore, left: ignore, violated: ignore }, ignore)
}

/**
 * Builds a service's state for a restored cluster. A service missing from the backup (`saved` is undefined) starts
 * empty. New tokens, versions and ids are above `restoredAt`. Throws a RangeError for an unreadable snapshot.
 */
export async function restoredState(
  service: string,
  saved: SavedSnapshot | undefined,
  restoredAt: number,
  takenAt: number,
  visitMaps: (maps: MapTable, restoredAt: number) => void,
): Promise<RestoredState> {
  const table = MACHINES.get(service)!()
  const machine = connected(table)
  machine.featureLevelChanged(V0_1_LEVEL)
  const { histories = [], snapshot } = saved === undefined ? {} : await splitHistories(saved)
  if (snapshot !== undefined) await load(machine, snapshot)
  if (service === 'maps' && table instanceof MapTable) visitMaps(table, saved?.restoredAt ?? 0)
  machine.prepareRestore(
    counterFloor(service, machine, restoredAt, { takenAt, featureLevel: saved?.featureLevel ?? 0 }),
  )
  return { state: machine.openSnapshot(), histories }
}

async function load(machine: ConnectedMachine<unknown>, { bytes, chunks }: SavedSnapshot): Promise<void> {
  const decoder = new StateDecoder(bytes, input => machine.restoreInSteps(input), STEP_BYTES)
  for await (const chunk of chunks) {
    for (decoder.push(chunk); decoder.hasSteps; await nextTurn()) decoder.step()
  }
  if (decoder.install === undefined) throw new RangeError('the snapshot is incomplete')
  decoder.install()
}
