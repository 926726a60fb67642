// Keeps a receiver's transfer when its term ends and the ring stays. In: the remaining chunks, in any term or view, and
// ticks. Out: requests to resume, and the transfer for the donor's RESUME. It changes nothing of the replica, so it can
// be dropped at any point.

import type { ReplicaContext } from '../context.js'
import type { ElectionTimeout } from '../election-timeout.js'
import { GroupMessage, MarkerFlag, type TransferChunk } from '../messages.js'
import { compareAddresses, type ReplicaAddress, type ReplicaId } from '../replica-id.js'
import type { LogPoint, Term } from '../term.js'
import type { IncomingTransfer } from './incoming-transfer.js'
import { RESUME_TIMEOUT_TICKS } from './sent-transfers.js'

export class InterruptedTransfer {
  readonly #context: ReplicaContext
  readonly #timeout: ElectionTimeout
  #transfer: IncomingTransfer | undefined
  /** The end of this replica's own log, which missed entries continue. */
  #point: LogPoint | undefined
  #silentTicks = 0
  #ticksWithoutTerm = 0

  constructor(context: ReplicaContext, timeout: ElectionTimeout) {
    this.#context = context
    this.#timeout = timeout
  }

  /** Undefined if no transfer waits to be resumed. */
  get transfer(): IncomingTransfer | undefined {
    return this.#transfer
  }

  /** Takes ownership of the transfer, and closes it if it cannot be resumed. */
  keep(transfer: IncomingTransfer): void {
    const { group, isRingEnding, kernel } = this.#context
    this.#transfer = transfer
    this.#point = kernel.log.point
    this.#silentTicks = this.#timeout.silentTicksOf(transfer.donor)
    this.#ticksWithoutTerm = 0
    // The replica that has asked for the election may be one tick ahead.
    const isFrozen = this.#silentTicks + 1 >= this.#timeoutTicksOf(transfer)
    const isGone = !group.members.some(member => compareAddresses(member, transfer.donor) === 0)
    // rule: transfer-outlives-term
    if (isRingEnding || isFrozen || isGone || (transfer.counter & MarkerFlag.RESUMABLE) === 0) this.close()
  }

  #timeoutTicksOf({ awaitsSnapshot }: IncomingTransfer): number {
    return this.#timeout.ticksFor(awaitsSnapshot)
  }

  /** Asks the donor to continue. It precedes each status report, so that no new snapshot overtakes the transfer. */
  request(ring: Term): void {
    const transfer = this.#transfer
    if (transfer === undefined) return
    const { options, send } = this.#context
    const { donor, counter } = transfer
    transfer.repeatProgress()
    send({ type: GroupMessage.RESUME_REQUEST, incarnation: options.self.incarnation, term: ring, donor, counter })
  }

  heard(sender: ReplicaAddress): void {
    if (this.#transfer !== undefined && compareAddresses(sender, this.#transfer.donor) === 0) this.#silentTicks = 0
  }

  receive(sender: ReplicaId, chunk: TransferChunk): void {
    const transfer = this.#transfer
    if (transfer === undefined || !transfer.isPart(sender, chunk.counter)) return
    this.#silentTicks = 0
    this.#ticksWithoutTerm = 0
    if (chunk.data.length === 0 || transfer.add(chunk) === 'malformed') this.#askAgain()
  }

  /** Hands the transfer over for the part that follows it. With counter 0, the donor has refused. */
  resume(sender: ReplicaId, previous: number, counter: number): IncomingTransfer | undefined {
    const transfer = this.#transfer
    if (transfer === undefined || !transfer.isPart(sender, previous)) return undefined
    const { log, remembers } = this.#context.kernel
    const hasBase = transfer.hasSnapshot || (remembers && log.point === this.#point)
    if (counter === 0 || !hasBase || !transfer.continueWith(counter)) {
      this.#askAgain()
      return undefined
    }
    this.#transfer = undefined
    return transfer
  }

  membersLeft(left: readonly ReplicaAddress[]): void {
    const donor = this.#transfer?.donor
    if (donor !== undefined && left.some(member => compareAddresses(member, donor) === 0)) this.#askAgain()
  }

  /** A donor sends heartbeats only in an open term. */
  tick(isInTerm: boolean): void {
    const transfer = this.#transfer
    if (transfer === undefined) return
    this.#ticksWithoutTerm = isInTerm ? 0 : this.#ticksWithoutTerm + 1
    // rule: silent-donor-is-not-resumed
    if (isInTerm && ++this.#silentTicks >= this.#timeoutTicksOf(transfer)) {
      this.#timeout.double()
      this.#askAgain()
    } else if (this.#ticksWithoutTerm >= RESUME_TIMEOUT_TICKS) this.#askAgain()
  }

  #askAgain(): void {
    this.close()
    if (this.#context.isCertain) this.#context.reportStatus()
  }

  close(): void {
    this.#transfer?.close()
    this.#transfer = undefined
    this.#point = undefined
  }
}
