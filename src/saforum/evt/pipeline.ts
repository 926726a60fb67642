// The events of one client that are acknowledged but not committed (spec: sa-calls 10). In: events with reserved ids.
// Out: one batch at a time, in order, and the loss of the sessions whose events have failed.

import type { ClusterHandle } from '../../connection/core/handle.js'
import { SA_AIS_ERR_TRY_AGAIN } from '../common/ais.js'
import { lossReasonOf } from '../common/pipelining.js'
import { codeOf } from '../common/session.js'
import type { EventContent } from './messages.js'
import { evtStateOf } from './replica.js'
import { EVT_CHANNELS, type EvtChannel, type EvtSession, eventBytesOf } from './session.js'

/** Far more than a client that respects its window can queue. */
export const PIPELINED_EVENTS_MAX = 4096
const BATCH_BYTES = 256 << 10
const RETRY_MS = 100
const LOSS = 'Pipelined SA Forum events may be lost, and their handle returns LIBRARY.'

interface QueuedEvent {
  readonly source: EvtChannel
  readonly channel: number
  readonly number: number
  readonly content: EventContent
}

export class EventPipeline {
  readonly #cluster: ClusterHandle
  #queue: QueuedEvent[] = []
  #flushing: Promise<boolean> | undefined
  #isRetryDue = false

  constructor(cluster: ClusterHandle) {
    this.#cluster = cluster
  }

  get isEmpty(): boolean {
    return this.#queue.length === 0 && this.#flushing === undefined
  }

  add(source: EvtChannel, id: bigint, content: EventContent): void {
    if (this.#queue.length >= PIPELINED_EVENTS_MAX) this.fail(source.session, 'too many are queued')
    else this.#queue.push({ source, channel: source.channel, number: Number(BigInt.asUintN(32, id)), content })
    this.flush()
  }

  /** Resolves with true when all events are committed or have failed, or with false if they must be retried. */
  flush(): Promise<boolean> {
    if (this.isEmpty) return Promise.resolve(true)
    this.#flushing ??= this.#commitAll()
    return this.#flushing
  }

  /** Stops retrying the events of a session, if it has any. */
  abandon(session: EvtSession): void {
    if (this.#queue.some(({ source }) => source.session === session)) this.fail(session, 'the service is unavailable')
  }

  fail(session: EvtSession, reason: string): void {
    if (session.hasLostEvents) return
    this.#queue = this.#queue.filter(({ source }) => source.session !== session)
    session.hasLostEvents = true
    session.lose()
    this.#cluster.context.alert('warning', `${LOSS} pid=${session.client?.pid || 'unknown'} reason="${reason}"`)
  }

  async #commitAll(): Promise<boolean> {
    // Collects the events of this tick.
    await Promise.resolve()
    let isAvailable = true
    while (isAvailable && this.#queue.length > 0) isAvailable = await this.#commitBatch()
    this.#flushing = undefined
    if (!isAvailable) this.#retryLater()
    return isAvailable
  }

  async #commitBatch(): Promise<boolean> {
    let count = 0
    for (let bytes = 0; count < this.#queue.length && bytes < BATCH_BYTES; count++) {
      bytes += eventBytesOf(this.#queue[count]!.content)
    }
    const batch = this.#queue.splice(0, count)
    try {
      await evtStateOf(this.#cluster).publishBatch(batch)
      return true
    } catch (error) {
      const isRefused = codeOf(error) === SA_AIS_ERR_TRY_AGAIN
      for (const { source } of batch) {
        const isOpen = !source.isLost && EVT_CHANNELS.find(source.handle) !== undefined
        if (!isRefused || !isOpen) this.fail(source.session, lossReasonOf(error))
      }
      this.#queue.unshift(...batch.filter(({ source }) => !source.isLost))
      return !isRefused
    }
  }

  #retryLater(): void {
    if (this.#isRetryDue) return
    this.#isRetryDue = true
    const retry = (): void => {
      this.#isRetryDue = false
      this.flush()
    }
    this.#cluster.context.timers.after(RETRY_MS, retry).unref()
  }
}
