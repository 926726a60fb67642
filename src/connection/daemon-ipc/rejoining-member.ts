// A group membership that outlives its daemon. In: the events of one connection after another. Out: one stream, in
// which an outage appears as it does to the other members: this process leaves with its node, and later joins again.

import { CsError, type CsErrorCode } from '../../base/cs-errors.js'
import { readText } from '../../base/wire/text.js'
import { CHANNEL_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'
import { AlreadyJoinedError, ClosedError, callError } from '../core/errors.js'
import type { Member, MemberChange, RingEvent } from '../core/events.js'
import type { ConnectionEvent, MemberConnection } from '../core/member-connection.js'
import { sameMember } from '../core/members.js'
import type { SendAnswer } from '../core/open-sends.js'
import type { MissedEvents, Reconnector, Resumable } from '../core/reconnect/reconnector.js'
import { UnreadEvents } from '../core/unread-events.js'
import { type IpcMemberConnection, type IpcMemberOptions, sizeOfEvent } from './ipc-member.js'

type OpenMember = (rung: () => void) => IpcMemberConnection

export class RejoiningMember implements MemberConnection, Resumable {
  readonly rejoins = true
  readonly #open: OpenMember
  readonly #reconnector: Reconnector
  readonly #maxQueuedBytes: number
  readonly #self: Member
  readonly #rung: () => void
  #request: { readonly name: Uint8Array; readonly flags: number } = { name: new Uint8Array(0), flags: 0 }
  /** The connection that has the membership. Undefined during an outage, and after `#finish`. */
  #current: IpcMemberConnection | undefined
  /** The connection that is rejoining, and the wake-up of `resume`. */
  #joining: { readonly connection: IpcMemberConnection; wake: () => void } | undefined
  /** The unread events that precede those of the current connection. */
  readonly #earlier = new UnreadEvents<ConnectionEvent>(sizeOfEvent)
  /** The members and the ring, as of the last event that was taken from a connection. */
  #members: readonly Member[] | undefined
  #ring: RingEvent | undefined
  /** The number of own messages that were sent and not delivered yet. */
  #unconfirmed = 0
  #isLeaving = false
  #isFinished = false
  #refusal: CsErrorCode | undefined
  #failure: Error | undefined

  constructor(open: OpenMember, reconnector: Reconnector, options: IpcMemberOptions, rung: () => void) {
    this.#open = open
    this.#reconnector = reconnector
    this.#maxQueuedBytes = options.maxQueuedBytes
    this.#self = { nodeId: options.nodeId, pid: process.pid }
    this.#rung = rung
  }

  get ended(): boolean {
    this.#review()
    return this.#isFinished || this.#current?.ended === true
  }

  get lostBy(): Error | undefined {
    return this.#failure ?? this.#current?.lostBy
  }

  async join(name: Uint8Array, pid: number, flags: number): Promise<CsErrorCode> {
    if (this.#reconnector.mustWait) await this.#reconnector.wait()
    if (this.#refusal !== undefined) return this.#refusal
    this.#request = { name, flags }
    this.#current = this.#connect()
    return this.#current.join(name, pid, flags)
  }

  async leave(name: Uint8Array, pid: number): Promise<CsErrorCode> {
    this.#isLeaving = true
    const connection = this.#current
    if (connection === undefined) this.#finishLeaving()
    const code = await connection?.leave(name, pid)
    // A process whose daemon has exited is no longer a member.
    return code === undefined || connection?.lostBy !== undefined ? CsError.OK : code
  }

  mcast(bytes: Uint8Array): Promise<CsErrorCode> {
    return this.#send(bytes, connection => connection.mcast(bytes))
  }

  mcastSafely(bytes: Uint8Array): Promise<SendAnswer> {
    return this.#send(bytes, connection => connection.mcastSafely(bytes))
  }

  next(): ConnectionEvent | undefined {
    this.#review()
    return this.#earlier.shift() ?? this.#take(this.#current)
  }

  service(): void {}

  refuse(failure: CsErrorCode): void {
    this.#refusal ??= failure
    this.#reconnector.delete(this)
    this.#joining?.connection.close(failure)
    this.#current?.refuse(failure)
  }

  close(failure: CsErrorCode): void {
    this.refuse(failure)
    this.#earlier.clear()
    this.#current?.close(failure)
  }

  async resume(): Promise<void> {
    const joining = { connection: this.#connect(), wake: (): void => {} }
    const { connection } = joining
    this.#joining = joining
    try {
      const code = await connection.join(this.#request.name, process.pid, this.#request.flags)
      if (code !== CsError.OK) throw connection.lostBy ?? this.#joinError(code)
      // The first ring event may precede the first membership event.
      let ring: RingEvent | undefined
      for (let event = connection.next(); ; event = connection.next()) {
        if (this.#refusal !== undefined) throw new ClosedError(`the group '${this.#name}'`)
        if (event?.type === 'membership') return this.#rejoined(connection, event.members, ring)
        if (event?.type === 'end') throw connection.lostBy ?? this.#joinError(CsError.NO_RESOURCES)
        if (event !== undefined) ring = event.type === 'ring' ? event : undefined
        else {
          await new Promise<void>(resolve => {
            joining.wake = resolve
          })
        }
      }
    } catch (error) {
      connection.close(CsError.BAD_HANDLE)
      await connection.closed
      throw error
    } finally {
      this.#joining = undefined
    }
  }

  fail(error: Error): void {
    this.#failure = error
    this.#finish({ type: 'end', reason: error }, CsError.LIBRARY)
  }

  missed(): MissedEvents {
    const isChannel = this.#name.startsWith(CHANNEL_GROUP_PREFIX)
    const name = isChannel ? this.#name.slice(CHANNEL_GROUP_PREFIX.length) : this.#name
    const unconfirmedSends = this.#unconfirmed
    this.#unconfirmed = 0
    return { kind: isChannel ? 'channel' : 'group', name, unconfirmedSends }
  }

  get #name(): string {
    return readText(this.#request.name, 0, this.#request.name.length)
  }

  #joinError(code: CsErrorCode): Error {
    if (code === CsError.EXIST) return new AlreadyJoinedError(this.#name, process.pid)
    const limit = code === CsError.NOT_SUPPORTED ? 'the restarted daemon does not support safe delivery' : undefined
    return callError(code, `rejoining '${this.#name}'`, limit)
  }

  #connect(): IpcMemberConnection {
    return this.#open(() => {
      this.#joining?.wake()
      this.#review()
      this.#rung()
    })
  }

  async #send<Answer extends SendAnswer>(
    bytes: Uint8Array,
    send: (connection: IpcMemberConnection) => Promise<Answer>,
  ): Promise<Answer | CsErrorCode> {
    this.#review()
    while (this.#refusal === undefined && this.#reconnector.mustWait) await this.#reconnector.wait(bytes.length)
    const connection = this.#current
    if (connection === undefined) return this.#refusal ?? CsError.BAD_HANDLE
    this.#unconfirmed++
    const answer = await send(connection)
    if (answer === CsError.OK || typeof answer !== 'number') return answer
    if (connection.lostBy !== undefined) throw connection.lostBy
    this.#unconfirmed--
    return answer
  }

  /** The next event of a connection. */
  #take(connection: IpcMemberConnection | undefined): ConnectionEvent | undefined {
    const event = connection?.next()
    if (event?.type === 'message' && sameMember(event, this.#self)) this.#unconfirmed--
    else if (event?.type === 'membership') this.#members = event.members
    else if (event?.type === 'ring') {
      const known = this.#ring?.ring
      if (known?.seq === event.ring.seq && known.nodeId === event.ring.nodeId) return this.#take(connection)
      this.#ring = event
    }
    return event
  }

  /** Starts an outage if the current connection was lost. A loss before the first join is complete ends the join. */
  #review(): void {
    const connection = this.#current
    const cause = connection?.lostBy
    if (cause === undefined || this.#members === undefined || this.#refusal !== undefined) return
    if (!this.#reconnector.lost(cause) || connection !== this.#current) return
    this.#current = undefined
    for (let event = this.#take(connection); event !== undefined; event = this.#take(connection)) {
      if (event.type !== 'end') this.#earlier.push(event)
    }
    const left = this.#members.map((member): MemberChange => ({ ...member, reason: 'nodedown' }))
    if (this.#isLeaving) this.#finishLeaving()
    else if (this.#earlier.bytes > this.#maxQueuedBytes)
      this.#finish({ type: 'end', reason: 'slow' }, CsError.NO_RESOURCES)
    else {
      this.#earlier.push({ type: 'membership', members: [], left, joined: [] })
      this.#reconnector.add(this)
    }
  }

  #rejoined(connection: IpcMemberConnection, members: readonly Member[], ring: RingEvent | undefined): void {
    const joined = members.map(
      (member): MemberChange => ({ ...member, reason: sameMember(member, this.#self) ? 'join' : 'nodeup' }),
    )
    this.#current = connection
    this.#members = members
    this.#ring = ring
    this.#earlier.push({ type: 'membership', members, left: [], joined })
    if (ring !== undefined) this.#earlier.push(ring)
    this.#review()
    this.#rung()
  }

  #finishLeaving(): void {
    const left: readonly MemberChange[] = [{ ...this.#self, reason: 'leave' }]
    this.#finish({ type: 'membership', members: [], left, joined: [] }, CsError.BAD_HANDLE)
  }

  /** Ends a membership that has no connection. */
  #finish(last: ConnectionEvent, failure: CsErrorCode): void {
    if (this.#isFinished) return
    this.#isFinished = true
    this.refuse(failure)
    this.#earlier.push(last)
    queueMicrotask(this.#rung)
  }
}
