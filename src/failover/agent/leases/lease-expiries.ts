// Reports the expiry of leases that agents can renew in memory. Their timers count from the last committed heartbeat,
// so the replicas must also confirm that there was no later renewal. Every process with a replica does this, and the
// first command wins. In: the manager's state after each change. Out: polls, and `time` commands.

import type { MemoryLeases } from '../../../coordination/leases/memory-leases.js'
import type { ManagerContext } from '../../manager/context.js'
import { nodeOfUnitTimer } from '../../manager/early-release.js'
import { lostTimer, withholdsExpiry } from '../../manager/fencing.js'
import type { AmfCommand } from '../../manager/manager.js'
import type { AmfState, TimerState } from '../../manager/state.js'
import type { Host } from '../host/host.js'
import { startLongTimer } from '../processes/long-timer.js'

/** The delay before a poll without a majority, or a command that was not committed, is repeated. */
const AGAIN_MS = 250
const AGAIN_MAX_MS = 2000

/** The timers of the leases that are renewed in memory, each with the id of its holder's node. */
export function memoryLeaseTimers({ nodes, timers }: AmfState): ReadonlyMap<TimerState, number> {
  const found = new Map<TimerState, number>()
  for (const [dn, { renewsInMemory, lastNodeId }] of nodes) {
    const timer = timers.get(lostTimer(dn))
    if (renewsInMemory && timer !== undefined) found.set(timer, lastNodeId!)
  }
  for (const [purpose, timer] of timers) {
    const node = nodes.get(nodeOfUnitTimer(purpose) ?? '')
    if (node?.renewsInMemory) found.set(timer, node.lastNodeId!)
  }
  return found
}

export class LeaseExpiries {
  readonly #host: Host
  readonly #submit: (command: AmfCommand) => Promise<unknown>
  /** The function that stops each watch, by the number of its timer. */
  readonly #watches = new Map<number, () => void>()

  constructor(host: Host, submit: (command: AmfCommand) => Promise<unknown>) {
    this.#host = host
    this.#submit = submit
  }

  review(context: ManagerContext, leases: Pick<MemoryLeases, 'poll'>): void {
    const { state } = context
    const withheld = [...state.nodes.keys()]
      .filter(dn => withholdsExpiry(context, dn))
      .map(dn => state.timers.get(lostTimer(dn)))
    const timers = [...memoryLeaseTimers(state)].filter(([timer]) => !withheld.includes(timer))
    this.clear(timers.map(([{ number }]) => number))
    for (const [timer, holder] of timers) {
      if (!this.#watches.has(timer.number)) this.#watches.set(timer.number, this.#watch(timer, holder, leases))
    }
  }

  clear(except: readonly number[] = []): void {
    for (const [number, stop] of this.#watches) {
      if (except.includes(number)) continue
      stop()
      this.#watches.delete(number)
    }
  }

  #watch({ number, ms }: TimerState, holder: number, leases: Pick<MemoryLeases, 'poll'>): () => void {
    let phase: 'polling' | 'reporting' | 'stopped' = 'polling'
    let timer: ReturnType<typeof startLongTimer> | undefined
    const pollIn = (waitMs: number, againMs = AGAIN_MS): void => {
      if (phase === 'stopped') return
      phase = 'polling'
      timer?.cancel()
      timer = startLongTimer(this.#host, waitMs, () => {
        pollIn(againMs, Math.min(2 * againMs, AGAIN_MAX_MS))
        leases.poll(holder, ms, answered)
      })
    }
    const report = (): void => {
      phase = 'reporting'
      timer?.cancel()
      this.#submit({ do: 'time', number, isSilent: true }).catch(() => pollIn(AGAIN_MS))
    }
    const answered = (waitMs: number): void => {
      if (phase !== 'polling') return
      // rule: renewed-lease-is-not-reported
      if (waitMs > 0) pollIn(waitMs)
      else report()
    }
    pollIn(ms)
    return () => {
      phase = 'stopped'
      timer?.cancel()
    }
  }
}
