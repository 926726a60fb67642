// The calls of channels (spec: coordination-calls 6). The coordination server is the member of the channel's group.

import { CsError } from '../../base/cs-errors.js'
import { Fifo } from '../../base/fifo.js'
import type { CallSession, CallTable } from '../../connection/call-protocol/session.js'
import { FeatureKey } from '../../connection/core/context.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { ArgumentError, checkBoolean, wrongArgument } from '../../connection/core/validation/arguments.js'
import { checkName } from '../../connection/core/validation/values.js'
import { checkTime } from '../../connection/core/validation/wait-options.js'
import {
  CALL_VALUES,
  type CallValue,
  checkCallValue,
  defineCall,
  HANDLE_CHECKS,
  type HandleArguments,
} from '../calls/define.js'
import { ConnectionShare } from '../calls/share.js'
import { CallStream } from '../calls/streams.js'
import { LateHeartbeats } from '../sessions/late-heartbeats.js'
import { EventChannel } from './api.js'
import { BATCH_EVENTS_MAX, sizeOfPublication } from './batches.js'
import { channelsOf } from './replica.js'

const PUBLICATIONS = new FeatureKey<PublicationQueue>()
const GAP_STREAMS = new FeatureKey<Set<CallStream>>()

/** The subscriptions that are notified of each new ring, because events may have been published beyond the old one. */
function gapStreamsOf(cluster: ClusterHandle): Set<CallStream> {
  return cluster.context.feature(GAP_STREAMS, () => {
    const streams = new Set<CallStream>()
    cluster.on('ring', () => {
      for (const stream of streams) stream.push({ isGap: true })
    })
    return streams
  })
}

/** Ends its subscriptions when it closes, whether or not other clients have the channel open. */
class ServedChannel extends EventChannel<CallValue> {
  readonly streams = new Set<CallStream>()
  onClosed: (() => void) | undefined
  nextDelivery: ((count: number) => Promise<void>) | undefined
  /** A close must not overtake it in the server's queue. */
  lastPublication: Promise<void> | undefined

  override async close(): Promise<void> {
    for (const stream of this.streams) stream.stop()
    await this.lastPublication
    return super.close().finally(this.onClosed)
  }
}

interface PublishArguments extends HandleArguments {
  readonly value?: CallValue
  readonly values?: readonly CallValue[]
  readonly retainMs?: number | 'forever'
}

function checkValues(name: string, values: unknown): void {
  if (!Array.isArray(values) || values.length === 0 || values.length > BATCH_EVENTS_MAX)
    throw wrongArgument(name, `a list of 1 to ${BATCH_EVENTS_MAX} values`, values)
  for (const value of values) checkCallValue(`each of ${name}`, value)
}

export const CHANNEL_CALLS: CallTable = {
  ...defineCall<{ readonly name: string }>('channel.open', {
    required: { name: checkName },
    async run({ name }, { session }) {
      const service = channelsOf(session.cluster).service
      const release = reserveChannel(session, name)
      const group = await service.open(name).catch(error => {
        release()
        throw error
      })
      const channel = new ServedChannel(service, name, CALL_VALUES, group)
      channel.onClosed = release
      channel.nextDelivery = count => service.nextDelivery(group, count)
      return { handle: session.add(channel) }
    },
  }),
  ...defineCall<PublishArguments>('channel.publish', {
    required: HANDLE_CHECKS,
    optional: {
      value: checkCallValue,
      values: checkValues,
      retainMs: (name, time) => time === 'forever' || checkTime(name, time),
    },
    async run({ handle, value, values: batch, retainMs: time }, { session }) {
      if (batch === undefined && value === undefined)
        throw new ArgumentError("channel.publish needs the argument 'value' or 'values'")
      if (batch !== undefined && (value ?? time) !== undefined)
        throw new ArgumentError("channel.publish takes neither 'value' nor 'retainMs' with 'values'")
      const values = batch ?? [value!]
      const retainMs = time === 'forever' ? Number.POSITIVE_INFINITY : time
      const { context } = session.cluster
      const channel = session.get(handle, ServedChannel)
      const publish = (): Promise<void> =>
        retainMs === undefined ? channel.publishAll(values) : channel.publish(value!, { retainMs })
      // A retained event waits for the disks, which must delay no other.
      const bytes = retainMs === undefined ? values.reduce((sum, each) => sum + sizeOfPublication(each), 0) : 0
      const queued = context
        .feature(PUBLICATIONS, () => new PublicationQueue())
        .run(bytes, publish, () => channel.nextDelivery!(values.length))
      channel.lastPublication = queued.catch(() => {})
      await queued
      LateHeartbeats.of(context).published()
    },
  }),
  ...defineCall<HandleArguments & { readonly retained?: boolean; readonly gaps?: boolean }>('channel.subscribe', {
    required: HANDLE_CHECKS,
    optional: { retained: checkBoolean, gaps: checkBoolean },
    async run({ handle, retained = false, gaps }, { session }) {
      const channel = session.get(handle, ServedChannel)
      const createSink = (what: string, onStop: () => Promise<void>): CallStream => {
        const stream: CallStream = CallStream.creator(session)(what, () => {
          channel.streams.delete(stream)
          if (gaps) gapStreamsOf(session.cluster).delete(stream)
          return onStop()
        })
        channel.streams.add(stream)
        if (gaps) gapStreamsOf(session.cluster).add(stream)
        return stream
      }
      return {
        handle: session.add(
          await channel.subscribeWith(createSink, { retained }, ConnectionShare.of(session).scanTurn),
        ),
      }
    },
  }),
  ...defineCall<HandleArguments>('channel.clear', {
    required: HANDLE_CHECKS,
    run: ({ handle }, { session }) => session.get(handle, ServedChannel).clear(),
  }),
}

// Limits the channels that clients on the network keep open. Each is a process group, which every node stores and
// exchanges at each membership change. In: the names that a connection opens. Out: an error.

export const CONNECTION_CHANNELS_MAX = 1024
export const SERVER_CHANNELS_MAX = 8192

/** The number of handles of each channel. */
type HandleCounts = Map<string, number>

const SERVER_CHANNELS = new FeatureKey<HandleCounts>()

function checkRoom(counts: HandleCounts, name: string, max: number, who: string): void {
  if (counts.size < max || counts.has(name)) return
  throw new ClusterError(CsError.NO_RESOURCES, `${who} may have at most ${max} channels open over the network`)
}

/** Counts a handle until the returned function is called. */
export function reserveChannel(session: CallSession, name: string): () => void {
  if (session.credential === undefined) return () => {}
  const { own } = session.state('channels', () => ({ own: new Map<string, number>(), close: (): void => {} }))
  const all = session.cluster.context.feature(SERVER_CHANNELS, () => new Map())
  checkRoom(own, name, CONNECTION_CHANNELS_MAX, 'a client')
  checkRoom(all, name, SERVER_CHANNELS_MAX, 'all clients of a server')
  const add = (change: number): void => {
    for (const counts of [own, all]) {
      const count = (counts.get(name) ?? 0) + change
      if (count === 0) counts.delete(name)
      else counts.set(name, count)
    }
  }
  add(1)
  return () => add(-1)
}

// Bounds the bytes of events that a server's clients have in flight to the ring, where the renewals of all leases
// would wait behind them. In: publications. Out: their starts, in order.

export const PUBLISHING_BYTES_MAX = 512 << 10

export class PublicationQueue {
  readonly #waiting = new Fifo<() => void>()
  #bytes = 0

  /** The bytes count until their delivery, because the engine accepts more than a slow ring sends within a lease. */
  run(bytes: number, publish: () => Promise<void>, nextDelivery?: () => Promise<void>): Promise<void> {
    return new Promise(resolve => {
      this.#waiting.push(() => {
        this.#bytes += bytes
        const delivery = nextDelivery?.()
        const accepted = publish()
        const release = (): void => this.#release(bytes)
        accepted.then(() => delivery).then(release, release)
        resolve(accepted)
      })
      this.#release(0)
    })
  }

  #release(bytes: number): void {
    this.#bytes -= bytes
    while (this.#waiting.length > 0 && this.#bytes < PUBLISHING_BYTES_MAX) this.#waiting.shift()!()
  }
}
