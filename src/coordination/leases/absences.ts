// The replicas that have left the log's list of members and still own something. Such a process may only be busy, or
// partitioned and not aware of it yet, so it keeps what it owns until it is evicted (./evictor.ts).
// In: departures, returns and evictions, in log order. Out: the list.

import { type Decoded, listOf, recordOf, U32, U53 } from '../../connection/codecs/codecs.js'
import { type Owner, ownerKey } from '../claims/tickets.js'

/** An absent replica. `number` distinguishes this absence from earlier ones of the same replica. */
const ABSENCE = recordOf({ number: U53, nodeId: U32, pid: U32, incarnation: U32 })
export type Absence = Decoded<typeof ABSENCE>

export const ABSENCES_STATE = recordOf({ last: U53, list: listOf(ABSENCE) })
export type AbsencesState = Decoded<typeof ABSENCES_STATE>
export const NO_ABSENCES: AbsencesState = { last: 0, list: [] }

export class AbsentReplicas {
  #last = 0
  readonly #byAddress = new Map<string, Absence>()

  get list(): readonly Absence[] {
    return [...this.#byAddress.values()]
  }

  get state(): AbsencesState {
    return { last: this.#last, list: this.list }
  }

  set state({ last, list }: AbsencesState) {
    this.#last = last
    this.#byAddress.clear()
    for (const absence of list) this.#byAddress.set(ownerKey(absence), absence)
  }

  add({ nodeId, pid, incarnation }: Omit<Absence, 'number'>): void {
    const absence = { number: ++this.#last, nodeId, pid, incarnation }
    this.#byAddress.set(ownerKey(absence), absence)
  }

  /** Removes and returns the absence at that address. */
  take(address: Owner): Absence | undefined {
    const absence = this.#byAddress.get(ownerKey(address))
    this.#byAddress.delete(ownerKey(address))
    return absence
  }
}
