// Runs any simulated node on two redundant rings, using engine/rrp/ with one simulated link per ring. It acts as that
// state machine's driver: it sends packets on the selected rings and passes in those received. Must not depend on the
// type of the wrapped node or on how faulty rings are detected.

import { RedundantRings } from '../engine/rrp/redundant-rings.js'
import { ringLogLine } from '../engine/rrp/words.js'
import { plannedRrpParameters, RINGS, type RingsPlan } from './rings-plan.js'
import type { HostLinks, HostServices, SimNode, SimNodeConfig, SimNodeFactory } from './sim-node.js'

export class RingsNode implements SimNode {
  readonly cpg?: NonNullable<SimNode['cpg']>
  readonly ring?: NonNullable<SimNode['ring']>
  readonly layer?: NonNullable<SimNode['layer']>
  sentPackets = 0
  readonly rings: RedundantRings
  readonly #node: SimNode
  readonly #links: HostLinks
  readonly #others: readonly number[]
  /** The ring number for each source address. */
  readonly #ringOf: ReadonlyMap<string, number>

  constructor(plan: RingsPlan, factory: SimNodeFactory, config: SimNodeConfig, services: HostServices) {
    const { links, output, observer } = services
    const { nodeId, memberNodeIds, totem, wire } = config
    const parameters = plannedRrpParameters(totem)
    this.#links = links
    this.#others = memberNodeIds.filter(other => other !== nodeId)
    const numbers = Array.from({ length: RINGS }, (_, ring) => ring)
    this.#ringOf = new Map(
      this.#others.flatMap(other => numbers.map(ring => [links.address(other, ring), ring] as const)),
    )
    this.rings = new RedundantRings({
      mode: plan.mode,
      rings: RINGS,
      parameters,
      activatorId: nodeId,
      tellsEveryRecovery: wire.name === '1.4',
      output: {
        deliver: (now, buf, off, len, from) => this.#node.receive(now, buf, off, len, from),
        sendTest: (ring, to, buf, off, len) => links.send(to, ring, buf, off, len),
        event: (_now, event) => {
          const line = ringLogLine(event, {
            address: links.address(nodeId, event.ring),
            threshold: parameters.problemCountThreshold,
          })
          if (line !== undefined) output.log(line.level, 'TOTEM', line.text)
        },
      },
    })
    this.#node = factory(config, {
      ...services,
      observer: {
        ...observer,
        configured: change => {
          if (change.members.length === 1) this.rings.alone()
          observer.configured?.(change)
        },
      },
      output: {
        ...output,
        network: {
          ...output.network,
          unicast: (to, buf, off, len) => this.#send(this.rings.tokenRings(to), [to], buf, off, len),
          multicast: (buf, off, len) => this.#send(this.rings.multicastRings(), this.#others, buf, off, len),
        },
      },
    })
    const { cpg, ring, layer } = this.#node
    if (cpg !== undefined) this.cpg = cpg
    if (ring !== undefined) this.ring = ring
    if (layer !== undefined) this.layer = layer
  }

  get drained(): boolean {
    return this.#node.drained ?? true
  }

  start(now: number, ringSequence: number): void {
    this.#node.start(now, ringSequence)
  }

  receive(now: number, buf: Uint8Array, off: number, len: number, from: string): void {
    this.rings.receive(now, this.#ringOf.get(from)!, buf, off, len, from)
  }

  expire(now: number): void {
    if (this.rings.nextDeadline() <= now) this.rings.expire(now)
    if (this.#node.nextDeadline() <= now) this.#node.expire(now)
  }

  nextDeadline(): number {
    return Math.min(this.rings.nextDeadline(), this.#node.nextDeadline())
  }

  interfaceChanged(now: number): void {
    this.#node.interfaceChanged(now)
  }

  prepareToLeave(now: number): void {
    this.#node.prepareToLeave?.(now)
  }

  leave(now: number): void {
    this.#node.leave(now)
  }

  sendRaw(buf: Uint8Array, off: number, len: number): boolean {
    return this.#node.sendRaw?.(buf, off, len) ?? false
  }

  #send(rings: number, to: readonly number[], buf: Uint8Array, off: number, len: number): void {
    this.sentPackets += to.length
    for (let ring = 0; ring < RINGS; ring++) {
      if ((rings & (1 << ring)) === 0) continue
      for (const nodeId of to) this.#links.send(nodeId, ring, buf, off, len)
    }
  }
}
