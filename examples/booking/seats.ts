// The replicated state of a booking service. docs/how-to/replicate.md explains it.
import { EventEmitter } from 'node:events'
import type { CommandMeta, RestoreMeta, SnapshotMeta } from 'corosync-ts'

export type Command = { op: 'book'; requestId: string; seat: string; user: string } | { op: 'mailed'; seat: string }
export type Reply = 'booked' | 'taken' | 'too many seats'
export type Booking = Readonly<{ seat: string; user: string; requestId: string; timeMs: number | undefined }>

const decode = (bytes: Uint8Array) => JSON.parse(new TextDecoder().decode(bytes))

export class Seats extends EventEmitter<{ booked: [Booking]; restored: [] }> {
  readonly supportedVersion: number
  bookings = new Map<string, Booking>()
  /** The seats whose confirmation has not been sent. */
  outbox = new Set<string>()
  /** The number of seats of each user. */
  counts = new Map<string, number>()

  /** Version 1 stands for the code before the limit of two seats. */
  constructor(supportedVersion = 2) {
    super()
    this.supportedVersion = supportedVersion
  }

  apply(bytes: Uint8Array, { version, timeMs }: CommandMeta): Reply | undefined {
    const command: Command = decode(bytes)
    if (command.op === 'mailed') return void this.outbox.delete(command.seat)
    const { requestId, seat, user } = command
    const earlier = this.bookings.get(seat)
    if (earlier !== undefined) return earlier.requestId === requestId ? 'booked' : 'taken'
    if (version >= 2 && (this.counts.get(user) ?? 0) >= 2) return 'too many seats'
    const booking = { seat, user, requestId, timeMs }
    this.bookings.set(seat, booking)
    this.counts.set(user, (this.counts.get(user) ?? 0) + 1)
    this.outbox.add(seat)
    queueMicrotask(() => this.emit('booked', booking)) // A listener that throws must not fail the command.
    return 'booked'
  }

  *snapshot({ release }: SnapshotMeta): Iterable<string> {
    const [bookings, outbox] = [[...this.bookings.values()], [...this.outbox]]
    release() // A booking never changes, so these copies stay valid while commands continue.
    for (let at = 0; at < bookings.length; at += 100) {
      yield JSON.stringify({ bookings: bookings.slice(at, at + 100), outbox: outbox.slice(at, at + 100) })
    }
  }

  async restore(_: Uint8Array, { chunks }: RestoreMeta): Promise<void> {
    const next = new Seats()
    for await (const chunk of chunks) {
      const { bookings, outbox }: { bookings: Booking[]; outbox: string[] } = decode(chunk)
      for (const booking of bookings) next.bookings.set(booking.seat, booking)
      for (const { user } of bookings) next.counts.set(user, (next.counts.get(user) ?? 0) + 1)
      for (const seat of outbox) next.outbox.add(seat)
    }
    ;[this.bookings, this.outbox, this.counts] = [next.bookings, next.outbox, next.counts]
    queueMicrotask(() => this.emit('restored'))
  }
}
