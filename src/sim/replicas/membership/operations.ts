// Random changes of the node list, and the faults that occur during them. No acknowledged write may be lost, except
// locks that were not flushed, and no recovery is forced.

import { findNode, listedVoters } from '../../../node/membership/node-list.js'
import type { Turns } from '../operator/operator.js'
import { TURNS_PER_SECOND } from '../operator/process.js'
import type { Administrator } from './administrator.js'
import type { MemberHost } from './cluster.js'

/** A lost disk is within the fault tolerance only with this many voters. */
const TOLERANT_VOTERS = 3
const FAULT_RATES = [0, 0.3, 0.6, 0.6] as const

/** One round of changes, which overlap each other and the faults. It starts with all nodes in agreement. */
export class ChangeRound {
  readonly #administrator: Administrator
  /** The only node that may lose or damage its disk in this round. */
  readonly #flaky: MemberHost | undefined
  /** The voters that may still be removed. */
  #removable: number
  /** Only one node moves, because two that move at once may need the administrator to find each other. */
  #mayMove: boolean

  constructor(administrator: Administrator) {
    const { cluster, prng } = administrator
    const voters = listedVoters(cluster.checker.latest).length
    const isFlaky = cluster.plan.hasDisks && voters >= TOLERANT_VOTERS && prng.chance(0.4)
    this.#administrator = administrator
    this.#flaky = isFlaky ? prng.pick(cluster.listed) : undefined
    this.#removable = isFlaky ? voters - TOLERANT_VOTERS : Number.POSITIVE_INFINITY
    this.#mayMove = cluster.plan.hasDisks
  }

  *play(): Turns {
    const { cluster, prng, operator } = this.#administrator
    cluster.excuseLostLocks()
    const faultRate = prng.pick(FAULT_RATES)
    for (let steps = 2 + prng.int(10); steps > 0; steps--) {
      if (prng.chance(faultRate)) this.#fault()
      else {
        yield* this.#change()
        if (prng.chance(0.3)) yield* this.#change()
      }
      yield* operator.pause()
      if (prng.chance(0.5)) this.#startSome()
    }
  }

  #startSome(): void {
    const administrator = this.#administrator
    for (const host of administrator.cluster.listed) if (administrator.prng.chance(0.7)) administrator.start(host)
  }

  *#change(): Turns {
    const administrator = this.#administrator
    const { prng, running, cluster } = administrator
    if (running.length === 0) return
    const caller = prng.pick(running)
    const unlisted = cluster.hosts.filter(({ id }) => findNode(cluster.checker.latest, id)?.isLeaving !== false)
    const removed = unlisted.filter(({ id }) => cluster.checker.latest.removed.includes(id))
    const roll = prng.float()
    if (roll < 0.4 && unlisted.length > 0) yield* this.#add(caller, prng.pick(unlisted))
    else if (roll < 0.8) this.#remove(caller)
    else if (roll < 0.9 && removed.length > 0) administrator.start(prng.pick(removed))
    else this.#move(caller, prng.pick(cluster.listed))
  }

  *#add(caller: MemberHost, host: MemberHost): Turns {
    const administrator = this.#administrator
    const { prng, cluster } = administrator
    const { sights, latest } = cluster.checker
    if (host.stored !== undefined && latest.removed.includes(host.id)) sights.add('return with the old disk')
    const isRunning = cluster.plan.isAuthenticated && host.process === undefined && prng.chance(0.3)
    const node = { nodeId: host.id, address: host.address, sharedState: prng.chance(0.85) }
    if (!isRunning) {
      sights.add('add')
      administrator.call(caller, `add ${JSON.stringify(node)}`, editor => editor.add(node))
      // A pod may start before the call returns.
      if (prng.chance(0.2)) administrator.start(host)
    } else if ((yield* administrator.change(caller, { kind: 'add', node, isRunning })) === 'done') {
      if (cluster.join(host, caller)) sights.add('join')
    }
  }

  #remove(caller: MemberHost): void {
    const administrator = this.#administrator
    const { prng, cluster } = administrator
    const { listed, checker } = cluster
    const host = prng.pick([caller, listed[0]!, prng.pick(listed), prng.pick(listed)])
    if (this.#removable-- <= 0) return
    if (host !== caller && prng.chance(0.3)) this.#takeAway(host)
    const isPresent = host.process !== undefined && host.side === caller.side
    checker.sights.add(isPresent ? 'removal of a present node' : 'removal of an absent node')
    if (host === caller) checker.sights.add('removal of itself')
    if (host === listed[0]) checker.sights.add('removal of the lowest node')
    administrator.call(caller, `remove node ${host.id}`, editor => editor.remove(host.id, {}))
  }

  #takeAway(host: MemberHost): void {
    const { cluster, prng } = this.#administrator
    if (cluster.plan.hasDisks && prng.chance(0.7)) cluster.crash(host, true)
    else cluster.partition([host])
  }

  /** Without encryption, the peers accept the new address only from the application. */
  #move(caller: MemberHost, host: MemberHost): void {
    const administrator = this.#administrator
    const { cluster, prng } = administrator
    if (!this.#mayMove || !cluster.plan.isAuthenticated) return
    this.#mayMove = false
    cluster.crash(host, false)
    cluster.move(host)
    const { id, address } = host
    if (prng.chance(0.5))
      administrator.call(caller, `move ${id} to ${address}`, editor => editor.setAddress(id, address))
    if (prng.chance(0.7)) administrator.start(host)
  }

  #fault(): void {
    const { cluster, prng } = this.#administrator
    const { hosts, checker } = cluster
    const host = prng.pick(cluster.listed)
    const roll = prng.float() * (cluster.plan.hasDisks ? 1 : 0.5)
    if (roll < 0.25) cluster.partition(...[0, 1].map(() => hosts.filter(() => prng.chance(0.25))))
    else if (roll < 0.42) cluster.partition()
    else if (roll < 0.5) cluster.stall(host, prng.int(3 * TURNS_PER_SECOND))
    else if (roll < 0.56) prng.pick(host.replicas).diskStalledUntil = cluster.turns + prng.int(2 * TURNS_PER_SECOND)
    else if (roll < 0.62) cluster.stop(host)
    else if (roll < 0.74) cluster.crash(host, prng.chance(0.5))
    else if (roll < 0.82) {
      checker.sights.add('power cut')
      for (const each of hosts) cluster.crash(each, true)
    } else if (this.#flaky !== undefined) this.#damage(this.#flaky)
  }

  #damage(host: MemberHost): void {
    const { cluster, prng } = this.#administrator
    cluster.crash(host, true)
    if (prng.chance(0.5)) {
      cluster.checker.sights.add('lost disk')
      cluster.replaceDisk(host)
      return
    }
    cluster.checker.sights.add('directory damaged')
    cluster.tell(`damage on node ${host.id}: ${prng.pick(host.replicas).disk?.damage()}`)
  }
}
