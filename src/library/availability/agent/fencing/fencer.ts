// Runs the fence agent for the nodes that the manager wants fenced (manager/fencing.ts). In: the manager after each
// change, and the members of the ring. Out: claims, runs of fence agents, and their results.

import type { AmfNode } from '../../../../engine/config/amf/model.js'
import type { ManagerContext } from '../../manager/context.js'
import { fenceCause, fenceDelayMs, fenceTimer, fenceTurnMs, lostTimer, needsFence } from '../../manager/fencing.js'
import { AmfManager } from '../../manager/manager.js'
import { nodeDnOf } from '../../manager/model/catalog.js'
import { runToEnd } from '../components/component-commands.js'
import type { ReplicaAccess } from '../components/node-components.js'
import type { Host } from '../host/host.js'
import { startLongTimer } from '../processes/long-timer.js'
import { fenceCommand } from './fence-commands.js'

/** The extra delay after an agent's own attempt has failed, so that other agents try first. */
const TURN_MS = 500
/** The extra delay before fencing a node that has never joined, because it may be starting its agent. */
const UNSEEN_MS = 30_000

export interface FencerEnvironment {
  /** The node ids of the current ring's members. */
  members(): readonly number[]
  /** True if this agent has joined and commands can be committed. */
  isJoined(): boolean
}

export class Fencer {
  readonly #host: Host
  readonly #nodeDn: string
  readonly #access: ReplicaAccess
  readonly #environment: FencerEnvironment
  /** For each target node: the timer that delays the claim, or 'running' after it has fired. */
  readonly #attempts = new Map<string, ReturnType<typeof startLongTimer> | 'running'>()
  /** For each target node: why this agent's last attempt failed. */
  readonly #failures = new Map<string, string>()

  constructor(host: Host, node: string, access: ReplicaAccess, environment: FencerEnvironment) {
    this.#host = host
    this.#access = access
    this.#nodeDn = nodeDnOf(node)
    this.#environment = environment
  }

  review(): void {
    const context = AmfManager.contextOf(this.#access.manager)
    if (context === undefined) return
    for (const [dn, { fenceFailure }] of context.state.nodes) {
      if (fenceFailure === undefined) this.#failures.delete(dn)
      const attempt = this.#attempts.get(dn)
      if (attempt === 'running') continue
      if (!this.#isDue(dn)) {
        attempt?.cancel()
        this.#attempts.delete(dn)
      } else if (attempt === undefined) this.#schedule(context, dn)
    }
  }

  #schedule(context: ManagerContext, dn: string): void {
    const { fenceFailure, firstFenceAt, lastNodeId } = context.state.nodes.get(dn)!
    const periodMs = 2 * fenceTurnMs(context, dn)
    if (firstFenceAt !== undefined && periodMs > 0) {
      // Retries keep to this side's turns, so that they never coincide with those of the other side.
      this.#attemptIn(periodMs - ((this.#host.timeOfDayMs() - firstFenceAt) % periodMs), dn)
      return
    }
    const isUnseen = lastNodeId === undefined && fenceFailure === undefined
    const extraMs = (isUnseen ? UNSEEN_MS : 0) + (this.#failures.has(dn) ? TURN_MS : 0)
    const delayMs = fenceDelayMs(context, this.#nodeDn, dn)
    this.#attemptIn(delayMs + extraMs, dn, delayMs)
  }

  #attemptIn(ms: number, dn: string, delayMs = Number.POSITIVE_INFINITY): void {
    this.#attempts.set(
      dn,
      startLongTimer(this.#host, ms, () => this.#attempt(dn, delayMs)),
    )
  }

  #isDue(dn: string): boolean {
    const context = AmfManager.contextOf(this.#access.manager)
    const node = context?.state.nodes.get(dn)
    if (context === undefined || node === undefined || dn === this.#nodeDn || !this.#environment.isJoined())
      return false
    if (!needsFence(context, dn) || context.state.timers.has(fenceTimer(dn))) return false
    // If only the node's agent has exited, its successor may clean up and join before the lease expires.
    const mayReturn = node.owner === undefined && context.state.timers.has(lostTimer(dn))
    // rule: restarting-agent-is-spared
    return !mayReturn || !this.#environment.members().includes(node.lastNodeId!)
  }

  /** `waitedMs`: the result of `fenceDelayMs` for which this attempt has waited. */
  async #attempt(dn: string, waitedMs: number): Promise<void> {
    this.#attempts.set(dn, 'running')
    try {
      if (fenceTurnMs(AmfManager.contextOf(this.#access.manager)!, dn) > 0) {
        // The fault may have cost this node its carrier too, and that report may still be in flight.
        const delayMs = fenceDelayMs(AmfManager.contextOf(await this.#access.sync())!, this.#nodeDn, dn)
        if (delayMs > waitedMs) return this.#attemptIn(delayMs - waitedMs, dn, delayMs)
      }
      if (this.#isDue(dn)) await this.#fence(dn, this.#access.manager.catalog!.nodes.get(dn)!)
    } catch {
      // The claim or the result was not committed. An open claim expires.
    }
    // A claim that is refused must not be repeated at once.
    this.#attempts.set(
      dn,
      startLongTimer(this.#host, TURN_MS, () => this.#resume(dn)),
    )
  }

  #resume(dn: string): void {
    this.#attempts.delete(dn)
    this.review()
  }

  async #fence(dn: string, node: AmfNode): Promise<void> {
    const { name, fence } = node
    const { claim } = await this.#access.submit({ do: 'fence', node: name, startedAt: this.#host.timeOfDayMs() })
    if (claim === undefined) return
    if (!this.#failures.has(dn))
      this.#access.warn(
        `fencing node ${name} with ${fence!.path}, because ${fenceCause(AmfManager.contextOf(this.#access.manager)!, dn)}`,
      )
    const { outcome, text } = await runToEnd(this.#host, fenceCommand(this.#host, node))
    if (outcome !== 0) this.#failures.set(dn, text)
    await this.#access.submit({ do: 'fenced', number: claim, isDone: outcome === 0, reason: text })
  }
}
