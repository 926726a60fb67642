// The ring's thread of an embedded node, in virtual time: the engine, its mailboxes and the pacer, connected as in
// executive.ts. It asserts the limit of a wait.

import assert from 'node:assert/strict'
import { createGeneration3 } from '../../../src/base/wire/generation3.js'
import { ClusterNode } from '../../../src/engine/node/node.js'
import type { TotemParameters } from '../../../src/engine/totem/parameters.js'
import { LocalMembers } from '../../../src/runtime/executive/local-members.js'
import { BELLS_BYTES, mailboxBells } from '../../../src/runtime/executive/mailbox-bell.js'
import { PACE_MS_MAX, TokenPacer } from '../../../src/runtime/executive/token-pacer.js'
import type { World } from './world.js'

export const WAKE_MS = 0.02

export interface RingSetup {
  readonly ids: readonly number[]
  readonly totem: TotemParameters
  send(from: number, to: number, datagram: Uint8Array): void
}

export class RingThread {
  readonly node: ClusterNode
  readonly pacer: TokenPacer
  readonly members: LocalMembers
  readonly bells = mailboxBells(new ArrayBuffer(BELLS_BYTES))
  wakeApplication = (): void => {}
  afterTurn = (): void => {}
  isDead = false
  readonly #world: World
  /** The first one is running. */
  readonly #turns: (() => void)[] = []
  #timerAt = Infinity
  #isRung = false

  constructor(world: World, nodeId: number, { ids, totem, send }: RingSetup) {
    this.#world = world
    const unicast = (to: number, buf: Uint8Array, off: number, len: number): void => {
      if (!this.isDead) send(nodeId, to, buf.slice(off, off + len))
    }
    const multicast = (buf: Uint8Array, off: number, len: number): void => {
      for (const id of ids) unicast(id, buf, off, len)
    }
    this.pacer = new TokenPacer(nodeId, { now: () => world.now, awaitRequests: ms => this.#awaitRequests(ms) })
    this.node = new ClusterNode({
      config: { nodeId, memberNodeIds: ids, totem, wire: createGeneration3() },
      output: {
        network: { unicast, multicast, discardInput: () => 0 },
        persistRingSequence() {},
        shutdownRequested: assert.fail,
        log() {},
      },
      random: world.prng.float,
      strict: true,
      tokenReceived: now => {
        this.pacer.tokenCame(now, this.node.ring.isLossy)
        assert.ok(world.now - now <= PACE_MS_MAX + WAKE_MS, `node ${nodeId} held the token for ${world.now - now} ms`)
      },
      deliveredEarly: () => this.members.notify(),
    })
    const { node, pacer, bells } = this
    node.cpg.observer = pacer
    this.members = new LocalMembers({ cpg: node.cpg, nodeId, pacer, bells, ringUser: () => this.wakeApplication() })
    node.onReady(() => this.members.service())
    node.onMembership(({ members }) => pacer.ringChanged(members))
    this.turn(() => node.start(world.now, 0))
  }

  /** Runs `act` as soon as the thread is not waiting. */
  turn(act: () => void): void {
    if (this.isDead || this.#turns.push(act) > 1) return
    for (; this.#turns.length > 0; this.#turns.shift()) {
      this.node.advance(this.#world.now)
      this.#turns[0]!()
      this.members.worked()
      this.afterTurn()
    }
    this.#setTimer()
  }

  ring(): void {
    this.#world.after(WAKE_MS, () => {
      this.#isRung = true
      this.turn(() => this.#serve())
    })
  }

  #serve(): void {
    this.#isRung = false
    this.members.service()
  }

  #awaitRequests(timeoutMs: number): boolean {
    this.members.notify()
    const isRung = this.#world.runUntil(() => this.#isRung, timeoutMs)
    if (isRung) this.#serve()
    return isRung
  }

  #setTimer(): void {
    const world = this.#world
    const at = Math.max(world.now + WAKE_MS, Math.min(this.node.nextDeadline(), this.pacer.nextDeadline()))
    if (at >= this.#timerAt) return
    this.#timerAt = at
    world.after(at - world.now, () => {
      if (this.#timerAt !== at) return
      this.#timerAt = Infinity
      this.turn(() => this.node.expire(world.now))
    })
  }
}
