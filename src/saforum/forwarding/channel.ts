// An event channel that is open on the coordination server. Its event handles live in this process, so the functions
// that prepare and read events need no round trip. In: delivered events, publications. Out: event handles, calls.

import type { CallMessage } from '../../connection/call-protocol/messages.js'
import { SA_AIS_OK } from '../common/ais.js'
import { SaError } from '../common/session.js'
import { filtersMatch, type SaEvtEventFilterT } from '../evt/filters.js'
import { type EventContent, FRESH_EVENT } from '../evt/messages.js'
import { EVT_EVENTS } from '../evt/session.js'
import { SA_EVT_EVENTID_LOST } from '../evt/types.js'
import type { SaReply } from '../server-functions/connection.js'
import type { TakenEvent } from './bulk-calls.js'

export class RemoteEvtChannel {
  readonly handle: bigint
  /** The filters of each subscription, oldest first. */
  readonly subscriptions = new Map<number, readonly SaEvtEventFilterT[]>()
  readonly #publish: (args: CallMessage) => Promise<SaReply>
  readonly #events = new Set<bigint>()

  constructor(handle: bigint, publish: (args: CallMessage) => Promise<SaReply>) {
    this.handle = handle
    this.#publish = publish
  }

  addEvent(id?: bigint, content = FRESH_EVENT): bigint {
    const handle = EVT_EVENTS.add({ channel: this, id, content })
    this.#events.add(handle)
    return handle
  }

  freeEvent(handle: bigint): void {
    EVT_EVENTS.delete(handle)
    this.#events.delete(handle)
  }

  /** Returns the arguments of the delivery callback, or undefined if the application has unsubscribed meanwhile. */
  delivery(subscriptionId: number, { id, content }: TakenEvent): unknown[] | undefined {
    const matches = (each: number): boolean => {
      const filters = this.subscriptions.get(each)
      return id === SA_EVT_EVENTID_LOST || (filters !== undefined && filtersMatch(filters, content.patterns))
    }
    const matching = matches(subscriptionId) ? subscriptionId : [...this.subscriptions.keys()].find(matches)
    return matching === undefined ? undefined : [matching, this.addEvent(id, content), content.data.length]
  }

  async publish({ patterns, priority, retentionTime, publisherName, data }: EventContent): Promise<bigint> {
    const args = { patternArray: patterns, priority, retentionTime, publisherName, eventData: data }
    const { rc, eventId } = await this.#publish(args)
    if (rc !== SA_AIS_OK) throw new SaError(rc)
    return eventId as bigint
  }

  close(): void {
    for (const handle of this.#events) EVT_EVENTS.delete(handle)
  }
}
