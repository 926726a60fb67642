// Keeps one service within the memory of its smallest replica. In: the memory that each replica announces in the
// presence group, and commands before they are submitted. Out: refusals of large writes, and of new tickets and
// sessions. Each has a budget of its own, and nothing that frees memory or renews a lease is refused.

import { CsError } from '../../base/cs-errors.js'
import { requestTooLarge } from '../../connection/call-protocol/messages.js'
import { encodeWith, listOf, recordOf, tryDecodeWith, U32, U53 } from '../../connection/codecs/codecs.js'
import { ClusterError, withFate } from '../../connection/core/errors.js'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { memoryOf, type NodeMemory, replicaBudgetsOf } from '../../connection/core/node-memory.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import { MEMORY_NOTICE } from '../../replication/presence.js'
import { type Owner, ownerKey } from '../claims/tickets.js'
import { growthWithMark, withoutMark } from '../fencing/holder-marks.js'
import type { ConnectedMachine } from '../state-machine/connections.js'
import type { NodeLimit } from './size-limit.js'

export interface ServiceMemoryOptions {
  readonly service: string
  readonly machine: ConnectedMachine<unknown>
  readonly driver: ReplicaDriver<unknown>
  /** A replica has announced its memory. */
  readonly changed: () => void
  readonly refused: (error: Error) => void
}

/** All that the sender knows, so that a restarted replica learns of a stopped voter. */
const MEMORIES = listOf(recordOf({ node: U32, bytes: U53 }))

/** The last part of the budget is for owners with few tickets, so that one client cannot shut out the others. */
const RESERVED_TICKET_SHARE = 1 / 8
const FEW_TICKETS = 64

type Budget = 'ticketBytes' | 'sessions'
type Send = () => Promise<unknown>

export class ServiceMemory {
  /** The data of all services that fits the smallest replica. Undefined if none has a setting. */
  dataLimit: NodeLimit | undefined
  readonly #options: ServiceMemoryOptions
  readonly #node: NodeMemory
  readonly #byNode = new Map<number, number>()
  readonly #inFlight = { ticketBytes: 0, sessions: 0 }
  /** By owner: its requests in flight that use the reserved part of the budget. */
  readonly #inReserve = new Map<string, { count: number }>()
  #isAnnounced = false

  constructor(cluster: ClusterHandle, options: ServiceMemoryOptions) {
    this.#options = options
    this.#node = memoryOf(cluster)
    if (Number.isFinite(this.#node.bytes)) this.#byNode.set(cluster.nodeId, this.#node.bytes)
    options.driver.presence.memory = {
      onNotice: ({ nodeId }, notice) => {
        const news = (tryDecodeWith(MEMORIES, notice) ?? []).filter(({ node, bytes }) =>
          node === nodeId ? bytes !== this.#byNode.get(node) : !this.#byNode.has(node),
        )
        for (const { node, bytes } of news) this.#byNode.set(node, bytes)
        if (news.length > 0) options.changed()
      },
      onMembers: event => {
        if (event.type === 'membership' && event.joined.length > 0) this.#isAnnounced = false
      },
    }
  }

  review(): void {
    const { presence, algorithm } = this.#options.driver
    if (!this.#isAnnounced && Number.isFinite(this.#node.bytes)) {
      this.#isAnnounced = true
      const memories = Array.from(this.#byNode, ([node, bytes]) => ({ node, bytes }))
      presence.notify(encodeWith(MEMORIES, memories), MEMORY_NOTICE).catch(() => {
        this.#isAnnounced = false
      })
    }
    // A stopped voter still counts, because it must load what is written meanwhile.
    const counts = (node: number): unknown =>
      algorithm.voters?.includes(node) || presence.members?.some(({ nodeId }) => nodeId === node)
    const [smallest] = [...this.#byNode].filter(([node]) => counts(node)).sort((a, b) => a[1] - b[1])
    this.dataLimit = smallest && { nodeId: smallest[0], bytes: replicaBudgetsOf(smallest[1]).dataBytes }
    this.#node.smallestIs(this.#options.service, smallest?.[1])
  }

  /** Calls `send` for a command of the service, or throws. */
  admit(command: Uint8Array, owner: Owner | undefined, send: Send): Promise<unknown> {
    if (this.dataLimit === undefined) return send()
    const { stored, ticketMemory } = this.#options.machine
    const { requestBytes } = this.#node.shared
    if (
      command.length > requestBytes &&
      stored &&
      (stored.kindOf?.(withoutMark(command)) === 'value' || growthWithMark(stored, command) > 0)
    )
      this.#refuse(requestTooLarge(command.length, requestBytes))
    const request = withoutMark(command)
    const growth = ticketMemory?.growthOf(request)
    if (!growth) return send()
    const { bytes } = ticketMemory!
    const reserve = RESERVED_TICKET_SHARE * this.#node.shared.ticketBytes
    if (owner && !this.#fits('ticketBytes', bytes + growth + reserve)) {
      if (ticketMemory!.isRepeated(request, owner)) return send()
      return this.#spend('ticketBytes', bytes, growth, () => this.#useReserve(owner, send))
    }
    return this.#spend('ticketBytes', bytes, growth, send)
  }

  #useReserve(owner: Owner, send: Send): Promise<unknown> {
    const { ticketMemory, sessions } = this.#options.machine
    const key = ownerKey(owner)
    const inFlight = this.#inReserve.get(key) ?? { count: 0 }
    const count = ticketMemory!.countOf(owner) + inFlight.count
    if (count >= FEW_TICKETS) {
      const label = sessions.of(owner)?.label
      const client = label === undefined ? `a process on node ${owner.nodeId}` : `the client '${label}'`
      this.#exceeded('ticketBytes', `, and ${client} has ${count} such requests`)
    }
    const result = send()
    const settled = (): void => {
      if (--inFlight.count === 0) this.#inReserve.delete(key)
    }
    inFlight.count++
    this.#inReserve.set(key, inFlight)
    result.then(settled, settled)
    return result
  }

  /** Calls `send` for a command that opens a session, or throws. */
  admitSession(send: Send): Promise<unknown> {
    return this.dataLimit === undefined ? send() : this.#spend('sessions', this.#options.machine.sessions.size, 1, send)
  }

  #fits(budget: Budget, amount: number): boolean {
    return amount + this.#inFlight[budget] <= this.#node.shared[budget]
  }

  #spend(budget: Budget, used: number, growth: number, send: Send): Promise<unknown> {
    if (!this.#fits(budget, used + growth)) this.#exceeded(budget)
    const result = send()
    const settled = (): void => {
      this.#inFlight[budget] -= growth
    }
    this.#inFlight[budget] += growth
    result.then(settled, settled)
    return result
  }

  #exceeded(budget: Budget, detail = ''): never {
    const what = budget === 'sessions' ? budget : 'bytes of granted and waiting requests'
    const limit = `the memory of node ${this.dataLimit!.nodeId} allows at most ${this.#node.shared[budget]} ${what}`
    const message = `${limit} in the service '${this.#options.service}'${detail}; release some, or add memory`
    this.#refuse(withFate(new ClusterError(CsError.NO_RESOURCES, message), 'no'))
  }

  #refuse(error: Error): never {
    this.#options.refused(error)
    throw error
  }
}
