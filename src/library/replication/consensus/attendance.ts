// Who was in the group, as the log has it: lists of members in their order among the commands, so that all replicas
// free the locks of one that has left at the same place. Counts departures: a replica that was declared gone has to
// know.

import type { FieldReader, FieldWriter } from '../../codecs/fields.js'
import {
  compareAddresses,
  REPLICA_ID_BYTES,
  type ReplicaId,
  readReplicaId,
  replicaNumber,
  sameReplica,
  writeReplicaId,
} from './replica-id.js'

/** Replicas whose departures are remembered, those that left last. */
const DEPARTED_MAX = 4096
const DEPARTURES_LEAST_BYTES = 16

export interface AttendanceChange {
  readonly members: readonly ReplicaId[]
  readonly left: readonly ReplicaId[]
  readonly joined: readonly ReplicaId[]
}

export class Attendance {
  /** At the end of the log, and as far as the log is committed. */
  #members: readonly ReplicaId[] = []
  #committed: readonly ReplicaId[] = []
  /** Of those that have left, at the end of the log; in the order of their last departure. */
  #departures = new Map<number, number>()

  get members(): readonly ReplicaId[] {
    return this.#members
  }

  departuresOf(replica: ReplicaId): number {
    return this.#departures.get(replicaNumber(replica)) ?? 0
  }

  /** The log has another list. False when it is the same. */
  append(members: readonly ReplicaId[]): boolean {
    const { left, joined } = changeOf(this.#members, members)
    for (const replica of left) this.#countDeparture(replicaNumber(replica))
    this.#members = members
    return left.length + joined.length > 0
  }

  /** That list is committed. */
  commit(members: readonly ReplicaId[]): AttendanceChange {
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

  static read(fields: FieldReader): Attendance {
    const attendance = new Attendance()
    const readList = () => fields.list(REPLICA_ID_BYTES, () => readReplicaId(fields))
    attendance.#members = readList()
    attendance.#committed = readList()
    attendance.#departures = new Map(fields.list(DEPARTURES_LEAST_BYTES, () => [fields.u53(), fields.u53()]))
    return attendance
  }
}

function changeOf(before: readonly ReplicaId[], members: readonly ReplicaId[]): AttendanceChange {
  const without = (list: readonly ReplicaId[], other: readonly ReplicaId[]) =>
    list.filter(replica => !other.some(each => sameReplica(each, replica))).sort(compareAddresses)
  return { members, left: without(before, members), joined: without(members, before) }
}
