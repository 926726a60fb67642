// `verify()`: compares the states of all replicas at one index. In: a request, which all followers read at the same
// place of the log, and their replies. Out: a hash of this replica's state there, and the result of the comparison.

import { createHash, randomInt } from 'node:crypto'
import { CsError } from '../base/cs-errors.js'
import { ClusterError } from '../connection/core/errors.js'
import type { Member } from '../connection/core/events.js'
import { includesMember, keyOf, nodesInWords, sameMember } from '../connection/core/members.js'
import { U32_MAX } from '../connection/core/validation/arguments.js'
import { sortedNodes } from './application/differences.js'
import type { ApplicationMachine } from './application/machine.js'
import { type Digest, encodeDigest } from './application/notices.js'
import { syncReplica } from './commands.js'
import type { ReplicaDriver } from './driver.js'
import type { DigestRequest, MachineReading } from './machine/types.js'
import { COMPARISON_NOTICE } from './presence.js'

/**
 * How long `verify` waits for a replica that receives the state, and for the replies. It adds twice the time that this
 * replica has needed for its own. A frozen replica never replies, and neither does release 0.5.0.
 */
export const VERIFY_WAIT_MS = 5000
const POLL_MS = 20
/** The event loop runs after this many bytes are hashed. */
const SLICE_BYTES = 4 << 20
const ERROR_LENGTH_MAX = 1000

/** The result of `Replica.verify`. */
export interface Verification {
  /** The number of commands that the compared states include. */
  readonly index: number
  /** The replicas whose states are equal: at least two, with this one. */
  readonly compared: readonly Member[]
  /** The members that have not replied in time, have no state, or run release 0.5.0. */
  readonly skipped: readonly Member[]
}

type Reply = Digest & Member

interface Request {
  readonly replies: Map<string, Reply>
  /** The replicas that have read the request in the log. Undefined until this one has. */
  holders: readonly Member[] | undefined
  wake: () => void
}

/** Gets the groups of nodes whose states are equal after this command, before `verify` returns. */
type OnCompared = (index: number, groups: readonly (readonly number[])[]) => Promise<void>

export class Verifier {
  /** The `epoch` of the outcomes when this replica last hashed its state. */
  hashedEpoch: number | undefined
  readonly #self: Member
  readonly #machine: ApplicationMachine<unknown>
  readonly #onCompared: OnCompared
  readonly #requests = new Map<number, Request>()
  #attached: ReplicaDriver<unknown> | undefined

  constructor(self: Member, machine: ApplicationMachine<unknown>, onCompared: OnCompared) {
    this.#onCompared = onCompared
    this.#self = self
    this.#machine = machine
  }

  attach(driver: ReplicaDriver<unknown>): void {
    this.#attached = driver
  }

  get #driver(): ReplicaDriver<unknown> {
    return this.#attached!
  }

  /** Call this after a `sync`. */
  async verify(signal: AbortSignal | undefined): Promise<Verification> {
    const driver = this.#driver
    const { algorithm, timers } = driver
    const until = timers.now() + VERIFY_WAIT_MS
    while (!algorithm.control!.haveAllMembersLog && timers.now() < until && !driver.isClosed)
      await timers.pause(POLL_MS)
    // A change of the membership may drop a request, or the reply of this replica.
    for (;;) {
      signal?.throwIfAborted()
      const replies = await this.#ask()
      const own = replies.find(reply => sameMember(reply, this.#self))
      if (own !== undefined) return resultOf(own, replies, algorithm.members, driver.name, this.#onCompared)
    }
  }

  async #ask(): Promise<readonly Reply[]> {
    const driver = this.#driver
    const number = randomInt(U32_MAX)
    const request: Request = { replies: new Map(), holders: undefined, wake: () => {} }
    const began = driver.timers.now()
    this.#requests.set(number, request)
    try {
      driver.algorithm.control!.requestDigests(number)
      await syncReplica(driver)
      const { holders, replies } = request
      if (holders === undefined) return []
      await this.#until(request, () => replies.has(keyOf(this.#self)))
      const isAwaited = (holder: Member): boolean =>
        !replies.has(keyOf(holder)) && includesMember(driver.presence.members ?? [], holder)
      await this.#until(request, () => !holders.some(isAwaited), VERIFY_WAIT_MS + 2 * (driver.timers.now() - began))
      return [...replies.values()]
    } finally {
      this.#requests.delete(number)
    }
  }

  async #until(request: Request, isDone: () => boolean, timeoutMs?: number): Promise<void> {
    const driver = this.#driver
    let isLate = false
    const expire = (): void => {
      isLate = true
      request.wake()
    }
    const timer = timeoutMs === undefined ? undefined : driver.timers.after(timeoutMs, expire)
    while (!isDone() && !isLate && driver.algorithm.state !== 'closed') {
      await new Promise<void>(resolve => {
        request.wake = resolve
      })
    }
    timer?.cancel()
    if (driver.algorithm.state === 'closed') throw driver.closeError()
  }

  /** Also call this when the replica has closed. */
  membersChanged(): void {
    for (const request of this.#requests.values()) request.wake()
  }

  hear({ nodeId, pid }: Member, digest: Digest): void {
    const request = sameMember(digest.asker, this.#self) ? this.#requests.get(digest.request) : undefined
    request?.replies.set(keyOf({ nodeId, pid }), { ...digest, nodeId, pid })
    request?.wake()
  }

  /** The log is committed up to the place of a request, and no further. */
  answer({ asker, number, history }: DigestRequest): void {
    const { algorithm, presence } = this.#driver
    const isOwn = sameMember(asker, this.#self)
    const request = isOwn ? this.#requests.get(number) : undefined
    if (request !== undefined) request.holders = algorithm.established
    let index = 0
    const read = (): MachineReading<string> => {
      index = algorithm.index
      this.hashedEpoch = this.#machine.outcomes.epoch
      return this.#machine.readDigest(blocks => this.#hash(blocks))
    }
    const reply = (hash: string, error: string): void => {
      const digest = { kind: 'digest', asker, request: number, history, index, hash, error } as const
      if (isOwn) this.hear(this.#self, digest)
      else presence.notify(encodeDigest(digest), COMPARISON_NOTICE).catch(() => {})
    }
    const fail = (error: unknown): void => {
      if (algorithm.state === 'closed' || this.#driver.isClosed) return
      reply('', (error instanceof Error ? error.message : String(error)).slice(0, ERROR_LENGTH_MAX))
    }
    algorithm.control!.inspect(read, hash => reply(hash, ''), fail)
  }

  async #hash(blocks: readonly Uint8Array[]): Promise<string> {
    const hash = createHash('sha256')
    let bytes = 0
    for (const block of blocks) {
      for (let at = 0; at < block.length; at += SLICE_BYTES) {
        const part = block.subarray(at, at + SLICE_BYTES)
        hash.update(part)
        bytes += part.length
        if (bytes < SLICE_BYTES) continue
        bytes = 0
        await this.#machine.calls.nextTurn()
      }
    }
    return hash.digest('hex')
  }
}

/** Throws unless at least two replicas have replied, and all have the same state. */
async function resultOf(
  own: Reply,
  all: readonly Reply[],
  members: readonly Member[],
  name: string,
  onCompared: OnCompared,
): Promise<Verification> {
  const { history, index } = own
  const replies = all.filter(reply => reply.history === history).sort((a, b) => a.nodeId - b.nodeId || a.pid - b.pid)
  const nodesOf = (some: readonly Member[]): string => nodesInWords(sortedNodes(some.map(({ nodeId }) => nodeId)))
  const failed = replies.find(({ hash }) => hash === '')
  if (failed !== undefined) {
    const text = `the replicas '${name}' cannot be compared, because the one on ${nodesOf([failed])} has failed`
    throw new ClusterError(CsError.FAILED_OPERATION, `${text}: ${failed.error}`)
  }
  const stateOf = (reply: Reply): string => `${reply.index} ${reply.hash}`
  const groups = [...new Set(replies.map(stateOf))].map(state => replies.filter(reply => stateOf(reply) === state))
  if (replies.length > 1)
    await onCompared(
      index,
      groups.map(group => group.map(({ nodeId }) => nodeId)),
    )
  // rule: verify-compares-states
  if (groups.length > 1) {
    const text = `the replicas '${name}' have different states after command ${index}: ${groups.map(nodesOf).join('; ')}`
    const advice = 'Check that apply is deterministic. If equal states can have different snapshots, add digest()'
    throw new ClusterError(CsError.BAD_OPERATION, `${text}. ${advice}`)
  }
  const skipped = members.filter(member => !includesMember(replies, member))
  // rule: verify-needs-two-replicas
  if (replies.length < 2) {
    const cause = skipped.length === 0 ? 'no other replica runs' : `there is no reply from ${nodesOf(skipped)}`
    throw new ClusterError(CsError.TRY_AGAIN, `the replicas '${name}' cannot be compared, because ${cause}`)
  }
  return { index, compared: replies.map(({ nodeId, pid }) => ({ nodeId, pid })), skipped }
}
