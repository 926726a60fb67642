// The workload for full nodes: clients that join closed process groups, send messages of all sizes singly and in
// bursts, and leave or crash. Their requests and events go to the group checker.

import { CsError, type CsErrorCode } from '../../base/cs-errors.js'
import { CPG_MAX_ATOMIC_LENGTH, type CpgConnection } from '../../engine/services/cpg/types.js'
import type { Session } from '../checker/groups.js'
import type { SimHost } from '../host.js'
import { floodOf } from './flood.js'
import { chooseGapMs } from './gap.js'
import { LONGEST_MESSAGE, MESSAGE_HEADER_LENGTH, randomPlace, writeMessage } from './message.js'
import { sessionListener } from './session-listener.js'
import type { Workload, WorkloadContext } from './types.js'

/** The delay before retrying a request that returned TRY_AGAIN. */
const RETRY_MS = 15
const FIRST_PID = 1000
/**
 * The probability that a send is a large message. It is high enough that they are sent early, while faults are active.
 */
const BIG_MESSAGE_CHANCE = 0.02
const SHORTEST_BIG = 64 * 1024

class Program {
  readonly host: SimHost
  readonly incarnation: number
  readonly group: string
  connection: CpgConnection | undefined
  session: Session | undefined
  /** True once the client is disconnected, because its node is leaving or has stopped. */
  ended = false
  /** True if the client's last request must be retried. */
  refused = false

  constructor(host: SimHost, group: string) {
    this.host = host
    this.incarnation = host.incarnation
    this.group = group
  }

  /** Whether the client is still connected to the node incarnation that it started on. */
  get alive(): boolean {
    return !this.ended && this.host.state !== 'down' && this.host.incarnation === this.incarnation
  }
}

const encoder = new TextEncoder()

export class ProgramWorkload implements Workload {
  accepted = 0
  readonly #context: WorkloadContext
  readonly #scratch = new Uint8Array(LONGEST_MESSAGE)
  #programs: Program[] = []
  #nextPid = FIRST_PID
  #bigMessages: number
  #churn = true
  #stopped = false

  constructor(context: WorkloadContext) {
    this.#context = context
    this.#bigMessages = context.plan.bigMessages
  }

  hostStarted(now: number, host: SimHost): void {
    const { plan, prng } = this.#context
    for (let i = 0; i < plan.programsPerNode; i++) {
      const program = new Program(host, this.#groupName(prng.int(plan.groups)))
      this.#programs.push(program)
      this.#again(now, program, this.#gapMs(now, host))
    }
  }

  hostLeaving(host: SimHost): void {
    this.#endPrograms(host, 'closed')
  }

  hostEnded(host: SimHost): void {
    this.#endPrograms(host, 'node')
  }

  settled(now: number): void {
    this.#churn = false
    for (let i = 0; i < this.#context.plan.groups; i++) this.#beginReplica(now, this.#groupName(i))
  }

  stop(): void {
    this.#stopped = true
  }

  isDrained(): boolean {
    for (const { session, alive, refused } of this.#programs) {
      if (!alive) continue
      if (session === undefined && refused) return false
      if (session === undefined || session.over) continue
      if (session.ending === 'leave' || !session.joined) return false
      if ((session.expected.get(session.pid) ?? 0) !== session.places.length) return false
    }
    return true
  }

  finish(): void {}

  /** Closes every client's connection. No client acts afterwards. */
  close(now: number): void {
    for (const program of this.#programs) {
      program.ended = true
      if (program.host.state === 'down') continue
      program.host.advance(now)
      program.connection?.close()
      program.host.touched()
    }
    this.#programs = []
  }

  #groupName(group: number): string {
    return `${this.#context.groupPrefix ?? 'group-'}${group}`
  }

  #endPrograms(host: SimHost, how: 'closed' | 'node'): void {
    for (const program of this.#programs) {
      if (program.host !== host) continue
      program.ended = true
      if (program.session !== undefined && !program.session.over) this.#context.groups.ending(program.session, how)
    }
    this.#programs = this.#programs.filter(program => program.host !== host)
  }

  #gapMs(now: number, host: SimHost): number {
    return floodOf(this.#context.plan, host, now)?.everyMs ?? chooseGapMs(this.#context, now)
  }

  #again(now: number, program: Program, afterMs: number): void {
    this.#context.queue.pushAction(now + afterMs, at => {
      if (!program.alive) return
      let nextMs = this.#gapMs(at, program.host)
      if (program.host.state === 'running') {
        program.host.advance(at)
        program.refused = !this.#step(at, program)
        if (program.refused) nextMs = RETRY_MS
        program.host.touched()
      }
      this.#again(at, program, nextMs)
    })
  }

  /** Performs one client action. Returns false if it must be retried soon. */
  #step(now: number, program: Program): boolean {
    const { plan, prng } = this.#context
    const session = program.session
    // A client whose join was rejected keeps retrying, even after sending has stopped.
    if (session === undefined) return (this.#stopped && !program.refused) || this.#join(now, program)
    if (session.over) {
      program.connection?.close()
      program.connection = undefined
      program.session = undefined
      return true
    }
    if (this.#stopped || !session.joined || session.ending !== 'no') return true
    const flood = floodOf(plan, program.host, now)
    if (flood !== undefined) {
      const undelivered = session.places.length - (session.expected.get(session.pid) ?? 0)
      for (let i = undelivered; i < flood.backlog; i++) if (!this.#send(program, session, flood.length)) break
      return true
    }
    if (this.#churn && prng.chance(plan.churn)) return prng.chance(0.5) ? this.#leave(program) : this.#close(program)
    const count = prng.chance(plan.burst) ? 1 + prng.int(plan.burstLength) : 1
    for (let i = 0; i < count; i++) if (!this.#send(program, session)) break
    return true
  }

  #join(now: number, program: Program): boolean {
    const { groups, hash } = this.#context
    const pid = this.#nextPid++
    const session = groups.begin(pid, program.group, this.#context.processOf(program.host))
    const connection = program.host.node!.cpg!.connect(
      sessionListener(this.#context, program.host, session, () => program.alive),
    )
    const code = connection.join(encoder.encode(program.group), pid, 0)
    hash.add(pid ^ (code << 24))
    if (code !== CsError.OK) {
      groups.sessions.delete(pid)
      connection.close()
      return this.#mayTryAgain(program, 'join', code)
    }
    this.#context.tell(now, program.host, () => `program ${pid} asks to join ${program.group}`)
    program.connection = connection
    program.session = session
    return true
  }

  #leave(program: Program): boolean {
    const session = program.session!
    const code = program.connection!.leave(encoder.encode(program.group), session.pid)
    if (code !== CsError.OK) return this.#mayTryAgain(program, 'leave', code)
    this.#context.groups.ending(session, 'leave')
    return true
  }

  #close(program: Program): boolean {
    this.#context.groups.ending(program.session!, 'closed')
    program.connection!.close()
    program.connection = undefined
    program.session = undefined
    return true
  }

  #send(program: Program, session: Session, length = this.#chooseLength()): boolean {
    const { groups, prng } = this.#context
    const place = randomPlace(prng)
    writeMessage(this.#scratch, session.pid, session.places.length, place, length)
    const code = program.connection!.mcast(this.#scratch, 0, length)
    if (code !== CsError.OK) return this.#mayTryAgain(program, 'mcast', code)
    groups.accepted(session, place, length)
    this.accepted++
    return true
  }

  #chooseLength(): number {
    const { plan, prng } = this.#context
    if (plan.length !== undefined) return plan.length
    if (this.#bigMessages > 0 && prng.chance(BIG_MESSAGE_CHANCE)) {
      this.#bigMessages--
      return prng.chance(0.3) ? CPG_MAX_ATOMIC_LENGTH : SHORTEST_BIG + prng.int(CPG_MAX_ATOMIC_LENGTH - SHORTEST_BIG)
    }
    const kind = prng.float()
    if (kind < 0.05) return 0
    if (kind < 0.15) return prng.int(16)
    if (kind < 0.65) return prng.int(300)
    if (kind < 0.85) return prng.int(1500)
    if (kind < 0.97) return prng.int(8000)
    return prng.int(SHORTEST_BIG)
  }

  /** Makes one member send the message that starts the group's replicated log. */
  #beginReplica(now: number, group: string): void {
    const { groups, queue } = this.#context
    for (const program of this.#programs) {
      const session = program.session
      if (program.group !== group || session === undefined || !program.alive || program.host.state !== 'running')
        continue
      if (!session.joined || session.ending !== 'no') continue
      const counter = session.places.length
      program.host.advance(now)
      const sent = this.#send(program, session, Math.max(MESSAGE_HEADER_LENGTH, this.#chooseLength()))
      program.host.touched()
      if (sent) groups.beginReplica(session, counter)
      else queue.pushAction(now + RETRY_MS, at => this.#beginReplica(at, group))
      return
    }
  }

  #mayTryAgain(program: Program, what: string, code: CsErrorCode): boolean {
    if (code !== CsError.TRY_AGAIN) this.#context.fail('API', program.host, `${what} was refused with code ${code}`)
    return false
  }
}
