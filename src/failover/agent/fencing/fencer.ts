// Runs the fence agent for the nodes that the manager wants fenced (manager/fencing.ts). In: the manager after each
// change, and the members of the ring. Out: claims, runs of fence agents, and their results.

import type { AmfNode } from '../../../engine/config/amf/model.js'
import type { ManagerContext } from '../../manager/context.js'
import { fenceCause, fenceDelayMs, fenceTimer, fenceTurnMs, lostTimer, needsFence } from '../../manager/fencing.js'
import { AmfManager } from '../../manager/manager.js'
import { nodeDnOf } from '../../manager/model/catalog.js'
import { KILL_MS } from '../components/component-commands.js'
import type { CommandEnd } from '../components/monitor-results.js'
import type { ReplicaAccess } from '../components/node-components.js'
import { outcomeText } from '../guard/guard-messages.js'
import { ProcessGroup } from '../guard/process-group.js'
import type { Host } from '../host/host.js'
import { resultWithin, startLongTimer } from '../processes/long-timer.js'
import { fenceCommand } from './fence-commands.js'
import { type FenceAttemptKind, type FenceTurns, nextFenceAttempt, OPENING_TURNS } from './fence-turns.js'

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

/** The turns against a node that may be fencing this one (fence-turns.ts). */
interface Race {
  /** The uptime from which the turns count. */
  readonly since: number
  rank: number
  next: FenceAttemptKind
  /** Kills the fence agent of the latest attempt. */
  cancel?: (reason: string) => void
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
  readonly #races = new Map<string, Race>()

  constructor(host: Host, node: string, access: ReplicaAccess, environment: FencerEnvironment) {
    this.#host = host
    this.#access = access
    this.#nodeDn = nodeDnOf(node)
    this.#environment = environment
  }

  review(): void {
    const context = AmfManager.contextOf(this.#access.manager)
    if (context === undefined) return
    for (const [dn, { fenceFailure, owner }] of context.state.nodes) {
      if (fenceFailure === undefined) this.#failures.delete(dn)
      // After a merge, a waiting fence agent would reset a healthy node, outside the turns of the next partition.
      if (owner !== undefined) this.#races.get(dn)?.cancel?.('cancelled, because the node has returned')
      if (this.#races.has(dn) && (fenceTurnMs(context, dn) === 0 || !needsFence(context, dn))) this.#races.delete(dn)
      const attempt = this.#attempts.get(dn)
      if (attempt === 'running') continue
      if (!this.#isDue(dn)) {
        attempt?.cancel()
        this.#attempts.delete(dn)
      } else if (attempt === undefined) this.#schedule(context, dn)
    }
  }

  #schedule(context: ManagerContext, dn: string): void {
    const { fenceFailure, lastNodeId } = context.state.nodes.get(dn)!
    const unseenMs = lastNodeId === undefined && fenceFailure === undefined ? UNSEEN_MS : 0
    if (fenceTurnMs(context, dn) === 0) {
      this.#attemptIn(unseenMs + (this.#failures.has(dn) ? TURN_MS : 0), dn, Number.POSITIVE_INFINITY)
      return
    }
    const race = this.#races.get(dn) ?? this.#newRace(context, dn, unseenMs)
    this.#races.set(dn, race)
    const elapsedMs = this.#host.uptimeMs() - race.since
    const { startMs, endMs } = nextFenceAttempt(this.#turnsOf(context, dn, race), elapsedMs, race.next)
    this.#attemptIn(Math.max(0, startMs - elapsedMs), dn, race.since + endMs)
  }

  #newRace(context: ManagerContext, dn: string, waitMs: number): Race {
    const { firstFenceAt } = context.state.nodes.get(dn)!
    const [now, rank] = [this.#host.uptimeMs(), this.#rankOf(context, dn)]
    if (firstFenceAt === undefined) return { since: now + waitMs, rank, next: 'first' }
    // An earlier agent has begun. Its exit may have changed the rank, so this one takes no opening turn.
    const since = now - Math.max(0, this.#host.timeOfDayMs() - firstFenceAt)
    return { since, rank: rank + OPENING_TURNS.length, next: 'retry' }
  }

  #rankOf(context: ManagerContext, dn: string): number {
    return fenceDelayMs(context, this.#nodeDn, dn) / fenceTurnMs(context, dn)
  }

  #turnsOf(context: ManagerContext, dn: string, { rank }: Race): FenceTurns {
    const order = [...context.catalog.nodes.keys()]
    return {
      delayMs: fenceTurnMs(context, dn),
      timeoutMs: Math.max(...context.state.model.nodes.map(({ fence }) => fence?.timeoutMs ?? 0)),
      rank,
      isListedFirst: order.indexOf(this.#nodeDn) < order.indexOf(dn),
    }
  }

  #attemptIn(ms: number, dn: string, deadline: number): void {
    this.#attempts.set(
      dn,
      startLongTimer(this.#host, ms, () => this.#attempt(dn, deadline)),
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

  /** `deadline`: the end of this side's turn, as an uptime. */
  async #attempt(dn: string, deadline: number): Promise<void> {
    this.#attempts.set(dn, 'running')
    try {
      const race = this.#races.get(dn)
      if (race?.next === 'first') {
        // The fault may have cost this node its carrier too, and that report may still be in flight.
        const rank = this.#rankOf(AmfManager.contextOf(await this.#access.sync())!, dn)
        if (rank > race.rank) {
          race.rank = rank
          return this.#resume(dn)
        }
      }
      if (this.#isDue(dn) && this.#host.uptimeMs() < deadline) await this.#fence(dn, deadline)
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

  async #fence(dn: string, deadline: number): Promise<void> {
    const node = this.#access.manager.catalog!.nodes.get(dn)!
    const { name, fence } = node
    const race = this.#races.get(dn)
    const cancelled = new Promise<string>(resolve => {
      if (race !== undefined) race.cancel = resolve
    })
    const startedAt = Math.round(this.#host.timeOfDayMs() - (race ? this.#host.uptimeMs() - race.since : 0))
    const { claim } = await this.#access.submit({ do: 'fence', node: name, startedAt })
    if (claim === undefined) return
    if (!this.#failures.has(dn))
      this.#access.warn(
        `fencing node ${name} with ${fence!.path}, because ${fenceCause(AmfManager.contextOf(this.#access.manager)!, dn)}`,
      )
    const { outcome, text } = await runFenceAgent(this.#host, node, deadline, cancelled)
    if (race !== undefined) race.next = outcome === undefined ? 'slow' : 'retry'
    if (outcome !== 0) this.#failures.set(dn, text)
    await this.#access.submit({ do: 'fenced', number: claim, isDone: outcome === 0, reason: text })
  }
}

// Runs a fence agent through the guard, which kills it if this process exits. In: the node, and the end of this side's
// turn. Out: the result, once no process of a failed attempt can still reset the node.

const TURN_OVER = "this node's turn is over; if the device is slow, raise fence_delay"

/** `deadline` is an uptime. `cancelled` resolves with a reason to kill the fence agent earlier. */
export async function runFenceAgent(
  host: Host,
  node: AmfNode,
  deadline: number,
  cancelled: Promise<string>,
): Promise<CommandEnd> {
  const timeoutMs = Math.min(node.fence!.timeoutMs, Math.floor(deadline - host.uptimeMs()))
  if (timeoutMs <= 0) return { outcome: undefined, text: TURN_OVER }
  const command = { ...fenceCommand(host, node), timeoutMs }
  const group = new ProcessGroup(host, command)
  const outcome = await resultWithin(host, timeoutMs, Promise.race([group.ended, cancelled]))
  // After a success, a child may still have to switch the power on again.
  if (outcome !== 0) await resultWithin(host, KILL_MS, Promise.all([group.end('SIGKILL', KILL_MS), group.ended]))
  const text = outcomeText(command, outcome, group.output())
  return { outcome, text: outcome === undefined && timeoutMs < node.fence!.timeoutMs ? `${text} (${TURN_OVER})` : text }
}
