// What the replicas of a service report about their quotas and volumes. In: this replica's figures, and the events of
// the presence group. Out: the latest report of each member. A replica without a quota and with ample space sends
// nothing, and neither does an older release, which takes a report for a heartbeat.

import {
  type Decoded,
  encodeWith,
  FLAG,
  optional,
  recordOf,
  tryDecodeWith,
  U53,
} from '../../connection/codecs/codecs.js'
import type { GroupEvent, Member } from '../../connection/core/events.js'
import { keyOf, sameMember } from '../../connection/core/members.js'
import type { ReplicaPresence } from '../../replication/presence.js'

const REPORT = recordOf({
  quotaBytes: optional(U53),
  /** How much data fits the volume. */
  roomBytes: optional(U53),
  /** The data of the other services, for replicas that do not run them. */
  otherBytes: U53,
  /** True if only the space for a clear is left. */
  isExhausted: FLAG,
  lacksInodes: FLAG,
})
type Figures = Decoded<typeof REPORT>
export type SpaceReport = Figures & { readonly nodeId: number }

const NO_FIGURES: Figures = {
  quotaBytes: undefined,
  roomBytes: undefined,
  otherBytes: 0,
  isExhausted: false,
  lacksInodes: false,
}
/** A figure is sent again when it has changed by this share of the limit. */
const PRECISION = 1 / 64

function limitOf({ quotaBytes = Number.POSITIVE_INFINITY, roomBytes = Number.POSITIVE_INFINITY }: Figures): number {
  return Math.min(quotaBytes, roomBytes)
}

function areClose(a: Figures, b: Figures): boolean {
  const [one = Number.POSITIVE_INFINITY, other = Number.POSITIVE_INFINITY] = [a.roomBytes, b.roomBytes]
  const hasSameRoom = one === other || Math.abs(one - other) <= Math.min(one, other) * PRECISION
  const hasSameData = Math.abs(a.otherBytes - b.otherBytes) <= Math.max(limitOf(a), a.otherBytes) * PRECISION
  const hasSameFlags = a.isExhausted === b.isExhausted && a.lacksInodes === b.lacksInodes
  return a.quotaBytes === b.quotaBytes && hasSameFlags && hasSameRoom && hasSameData
}

export class SpaceReports {
  readonly #presence: ReplicaPresence
  readonly #self: Member
  readonly #reports = new Map<string, SpaceReport>()
  /** The last report sent. Undefined if a member may have missed it. */
  #sent: Figures | undefined = NO_FIGURES

  constructor(presence: ReplicaPresence, self: Member, changed: (isReport: boolean) => void) {
    this.#presence = presence
    this.#self = self
    presence.onNotice = (from, bytes) => {
      const figures = tryDecodeWith(REPORT, bytes)
      if (figures === undefined || sameMember(from, self)) return
      this.#set(from, figures)
      changed(true)
    }
    presence.onMembers = event => {
      this.#membersChanged(event)
      changed(false)
    }
  }

  /** The reports that have a limit, including this replica's. */
  get all(): readonly SpaceReport[] {
    return [...this.#reports.values()].sort((a, b) => a.nodeId - b.nodeId)
  }

  publish(figures: Figures): void {
    this.#set(this.#self, figures)
    if (this.#sent !== undefined && areClose(figures, this.#sent)) return
    this.#sent = figures
    this.#presence.notify(encodeWith(REPORT, figures)).catch(() => {
      this.#sent = undefined
    })
  }

  #set(member: Member, figures: Figures): void {
    if (Number.isFinite(limitOf(figures))) this.#reports.set(keyOf(member), { ...figures, nodeId: member.nodeId })
    else this.#reports.delete(keyOf(member))
  }

  #membersChanged(event: GroupEvent): void {
    if (event.type === 'membership') for (const member of event.left) this.#reports.delete(keyOf(member))
    if (this.#sent !== NO_FIGURES) this.#sent = undefined
  }
}
