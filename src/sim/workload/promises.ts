// Two clients on each node, in one group: one with agreed delivery, and one with safe delivery as a replica has it.
// They use safe sends, read barriers, records, receipts and pairs of round trips. Their requests and events go to the
// checker of promises.

import { CsError } from '../../base/cs-errors.js'
import { DIRECT_RECEIPT_TYPE } from '../../base/wire/cpg-safety-ipc.js'
import { readU32, writeU32 } from '../../base/wire/cursor.js'
import type { CpgConnection, CpgListener } from '../../engine/services/cpg/types.js'
import type { MessageKind, PromiseChecker, PromiseClient } from '../checker/promises.js'
import type { SimHost } from '../host.js'
import { chooseGapMs } from './gap.js'
import type { Workload, WorkloadContext } from './types.js'

const GROUP = new TextEncoder().encode('promises')
/** Above the pids of the other workloads. */
const FIRST_PID = 30_000_000
/** A message is its prefix, its id, and zeros. The prefixes and the length are those that the engine knows. */
const PREFIXES: Partial<Record<MessageKind, number>> = {
  record: 0x2c024d52,
  receipt: 0x024d52 | (DIRECT_RECEIPT_TYPE << 24),
  barrier: 0x42024d52,
}
const SHORT_BYTES = 36
/** More than a visit can send, so that a ring can end within the message. */
const LONG_BYTES = 40_000
const LONG_MESSAGES = 0.02
const AGREED_KINDS: readonly MessageKind[] = ['short', 'first']
const SAFE_KINDS: readonly MessageKind[] = ['short', 'record', 'receipt', 'barrier']

interface Member {
  readonly host: SimHost
  readonly client: PromiseClient
  readonly connection: CpgConnection
  hasAskedToJoin: boolean
  /** The next message of its pair of round trips, or undefined while one is in flight. */
  next: 'first' | 'second' | undefined
}

export class PromiseWorkload implements Workload {
  accepted = 0
  readonly #context: WorkloadContext
  readonly #checker: PromiseChecker
  readonly #bytes = new Uint8Array(LONG_BYTES)
  readonly #members = new Set<Member>()
  #nextPid = FIRST_PID
  #isStopped = false

  constructor(context: WorkloadContext, gapMs: number) {
    this.#context = { ...context, plan: { ...context.plan, gapMs } }
    this.#checker = context.promises!
  }

  hostStarted(now: number, host: SimHost): void {
    for (const isSafe of [false, true]) {
      const client = this.#checker.begin(this.#nextPid++, this.#context.processOf(host), isSafe)
      const connection = host.node!.cpg!.connect(this.#listenerOf(client, () => member))
      const member: Member = { host, client, connection, hasAskedToJoin: false, next: 'first' }
      if (isSafe) connection.deliverSafely(true, true)
      this.#members.add(member)
      this.#again(now, member)
    }
  }

  hostLeaving(host: SimHost): void {
    for (const member of this.#members) if (member.host === host) member.client.isConnected = false
    this.hostEnded(host)
  }

  hostEnded(host: SimHost): void {
    for (const member of this.#members) if (member.host === host) this.#members.delete(member)
  }

  settled(): void {}

  stop(): void {
    this.#isStopped = true
  }

  isDrained(): boolean {
    return [...this.#members].every(({ client, next }) => client.unconfirmed.length === 0 && next !== undefined)
  }

  finish(): void {
    for (const { client } of this.#members) this.#checker.checkOwed(client)
  }

  #listenerOf(client: PromiseClient, memberOf: () => Member): CpgListener {
    const checker = this.#checker
    return {
      deliver: (_nodeId, _pid, buf, off) => {
        const { id, kind, sender } = checker.delivered(client, readU32(buf, off + 4, true))
        this.#context.hash.add(id ^ client.pid)
        if (sender !== client || (kind !== 'first' && kind !== 'second')) return
        const member = memberOf()
        member.next = kind === 'first' ? 'second' : 'first'
        if (kind === 'first') this.#at(member.host.now, member, () => this.#send(member, 'first'))
      },
      deliverPartial: () => this.#context.fail('API', memberOf().host, 'a partial message was delivered'),
      membershipChanged: change => checker.membershipChanged(client, change),
      ringChanged: () => checker.ringChanged(client),
      uncertain: () => checker.uncertain(client),
      sendsAnswered: (messages, unknown) => checker.confirmed(client, messages, unknown),
    }
  }

  #at(atMs: number, member: Member, act: () => void): void {
    this.#context.queue.pushAction(atMs, now => {
      if (this.#isStopped || !this.#members.has(member) || member.host.state !== 'running') return
      member.host.advance(now)
      act()
      member.host.touched()
    })
  }

  #again(now: number, member: Member): void {
    if (this.#isStopped || !this.#members.has(member)) return
    const atMs = now + chooseGapMs(this.#context, now)
    this.#at(atMs, member, () => this.#step(member))
    this.#context.queue.pushAction(atMs, at => this.#again(at, member))
  }

  #step(member: Member): void {
    const { prng } = this.#context
    const { client, connection } = member
    member.hasAskedToJoin ||= connection.join(GROUP, client.pid, 0) === CsError.OK
    if (client.members.length === 0) return
    this.#send(member, prng.chance(LONG_MESSAGES) ? 'long' : prng.pick(client.isSafe ? SAFE_KINDS : AGREED_KINDS))
  }

  /** For `first`, it sends the next message of the pair. */
  #send(member: Member, wanted: MessageKind): void {
    const kind = wanted === 'first' ? member.next : wanted
    if (kind === undefined) return
    const isSafeSend = kind === 'short' || kind === 'long'
    writeU32(this.#bytes, 0, PREFIXES[kind] ?? 0, true)
    writeU32(this.#bytes, 4, this.#checker.nextId, true)
    const code = member.connection.mcast(this.#bytes, 0, kind === 'long' ? LONG_BYTES : SHORT_BYTES, isSafeSend)
    if (code !== CsError.OK) return
    this.#checker.sent(member.client, kind, isSafeSend)
    this.accepted++
    if (wanted === 'first') member.next = undefined
  }
}
