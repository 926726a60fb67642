// A replicated state at feature level 4 in which every owner holds a lock. It records the time and the releases.

import { ConnectedMachine } from '../../../src/coordination/state-machine/connections.js'
import type { OwnedMachine } from '../../../src/coordination/state-machine/owned-machine.js'
import { V0_1_LEVEL } from '../../../src/replication/consensus/feature-rules.js'
import type { ReplicaId } from '../../../src/replication/consensus/replica-id.js'

export const OBSERVER: ReplicaId = { nodeId: 1, pid: process.pid, incarnation: 1 }
export const HOLDER: ReplicaId = { nodeId: 2, pid: 20, incarnation: 1 }

export class OwnersState {
  readonly machine: ConnectedMachine<void>
  readonly released: { readonly nodeId: number; readonly time: number }[] = []
  time = 0

  constructor() {
    const owned: OwnedMachine<void> = {
      apply: () => {},
      left: owners => this.released.push(...owners.map(({ nodeId }) => ({ nodeId, time: this.time }))),
      snapshot: () => new Uint8Array(),
      restore: () => {},
      stakeOf: () => 'leased',
      advance: micros => {
        this.time = micros
      },
    }
    this.machine = new ConnectedMachine(owned, { applied: () => {}, left: () => {} }, () => {})
    this.machine.featureLevelChanged(V0_1_LEVEL)
  }

  /** The observer stays a member. */
  change({ left = [], joined = [] }: { readonly left?: ReplicaId[]; readonly joined?: ReplicaId[] }): void {
    this.machine.membersChanged({ members: [OBSERVER, ...joined], left, joined }, { left, joined })
  }
}
