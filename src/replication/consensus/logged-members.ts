// The membership of the replica group as recorded in the log. Member lists are ordered among the commands, so all
// replicas release a departed member's locks at the same log position. Departures are counted, so that a replica can
// detect that it was removed.

import type { FieldReader, FieldWriter } from '../../connection/codecs/fields.js'
import {
  compareAddresses,
  REPLICA_ID_BYTES,
  type ReplicaId,
  readReplicaId,
  replicaNumber,
  sameReplica,
  writeReplicaId,
} from './replica-id.js'

/** Departure counts are kept for at most this many replicas, those that left most recently. */
const DEPARTED_MAX = 4096
const DEPARTURES_LEAST_BYTES = 16

export interface LoggedMembersChange {
  readonly members: readonly ReplicaId[]
  readonly left: readonly ReplicaId[]
  readonly joined: readonly ReplicaId[]
}

export class LoggedMembers {
  /** The members at the end of the log, and at the commit index. */
  #members: readonly ReplicaId[] = []
  #committed: readonly ReplicaId[] = []
  /** The departure count of each replica at the end of the log, ordered by last departure. */
  #departures = new Map<number, number>()

  get members(): readonly ReplicaId[] {
    return this.#members
  }

  get committed(): readonly ReplicaId[] {
    return this.#committed
  }

  departuresOf(replica: ReplicaId): number {
    return this.#departures.get(replicaNumber(replica)) ?? 0
  }

  /** Records a member list that was appended to the log. Returns false if the members are unchanged. */
  append(members: readonly ReplicaId[]): boolean {
    const { left, joined } = changeOf(this.#members, members)
    for (const replica of left) this.#countDeparture(replicaNumber(replica))
    this.#members = members
    return left.length + joined.length > 0
  }

  /** Records that a member list is committed, and returns the change. */
  commit(members: readonly ReplicaId[]): LoggedMembersChange {
    const change = changeOf(this.#committed, members)
    this.#committed = members
    return change
  }

  #countDeparture(replica: number): void {
    const count = (this.#departures.get(replica) ?? 0) + 1
    this.#departures.delete(replica)
    this.#departures.set(replica, count)
    if (this.#departures.size <= DEPARTED_MAX) return
    for (const oldest of this.#departures.keys()) {
      this.#departures.delete(oldest)
      break
    }
  }

  write(fields: FieldWriter): void {
    for (const list of [this.#members, this.#committed]) fields.list(list, replica => writeReplicaId(fields, replica))
    fields.list([...this.#departures], ([replica, count]) => {
      fields.u53(replica)
      fields.u53(count)
    })
  }

  static read(fields: FieldReader): LoggedMembers {
    const loggedMembers = new LoggedMembers()
    const readList = () => fields.list(REPLICA_ID_BYTES, () => readReplicaId(fields))
    loggedMembers.#members = readList()
    loggedMembers.#committed = readList()
    loggedMembers.#departures = new Map(fields.list(DEPARTURES_LEAST_BYTES, () => [fields.u53(), fields.u53()]))
    return loggedMembers
  }
}

function changeOf(before: readonly ReplicaId[], members: readonly ReplicaId[]): LoggedMembersChange {
  const without = (list: readonly ReplicaId[], other: readonly ReplicaId[]) =>
    list.filter(replica => !other.some(each => sameReplica(each, replica))).sort(compareAddresses)
  return { members, left: without(before, members), joined: without(members, before) }
}
