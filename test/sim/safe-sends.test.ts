// The results of safe sends in simulated clusters with every fault: each node that the result does not list as unknown
// has delivered the message.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { LegacyName } from '../../src/base/wire/legacy-behaviour.js'
import type { CpgConnection, CpgListener } from '../../src/engine/services/cpg/types.js'
import type { TotemObserver } from '../../src/engine/totem/types.js'
import { factoryFor, runScenario } from '../../src/sim/run.js'
import { generateScenario } from '../../src/sim/scenario.js'
import type { SimNode, SimNodeFactory } from '../../src/sim/sim-node.js'

/** The number of seeds for each wire format. */
const WIRES = { 3: 4, '2.4': 4, '1.4': 4 } as const

/** A message that was delivered back to its sender. */
interface Returned {
  /** The packet that completed it. */
  readonly packet: string
  readonly ring: readonly number[]
}

/** Node ids by packet: those that have delivered it. */
type Deliveries = Map<string, Set<number>>

class Watch {
  readonly problems: string[] = []
  everywhere = 0
  unknown = 0
  readonly #delivered: Deliveries = new Map()

  /** The same nodes, with programs that want an answer to each message. */
  factory(create: SimNodeFactory): SimNodeFactory {
    return (config, services) => {
      let packet = ''
      let ring: readonly number[] = []
      const { observer } = services
      const watched: TotemObserver = Object.assign(Object.create(observer), {
        configured: (change: Parameters<NonNullable<TotemObserver['configured']>>[0]) => {
          if (change.kind === 'regular') ring = change.members
          observer.configured?.(change)
        },
        delivered: (...delivery: Parameters<NonNullable<TotemObserver['delivered']>>) => {
          packet = `${delivery[0].nodeId}.${delivery[0].seq} ${delivery[1]}`
          const nodes = this.#delivered.get(packet) ?? new Set()
          this.#delivered.set(packet, nodes.add(config.nodeId))
          observer.delivered?.(...delivery)
        },
      })
      const node = create(config, { ...services, observer: watched })
      this.#watchPrograms(node, config.nodeId, () => ({ packet, ring }))
      return node
    }
  }

  #watchPrograms({ cpg }: SimNode, nodeId: number, last: () => Returned): void {
    const connect = cpg!.connect.bind(cpg)
    cpg!.connect = (listener: CpgListener): CpgConnection => {
      // Slow programs have a channel in between.
      if (Object.getPrototypeOf(listener) !== Object.prototype) return connect(listener)
      const returned: Returned[] = []
      let joinedAs = 0
      const connection = connect({
        ...listener,
        deliver: (origin, pid, ...message) => {
          if (origin === nodeId && pid === joinedAs) returned.push(last())
          listener.deliver(origin, pid, ...message)
        },
        sendsAnswered: (messages, unknown) => {
          for (const sent of returned.splice(0, messages)) this.#verify(nodeId, sent, unknown)
        },
      })
      const { join, mcast } = connection
      connection.join = (group, pid, flags) => {
        joinedAs = pid
        return join.call(connection, group, pid, flags)
      }
      connection.mcast = (buf, off, len) => mcast.call(connection, buf, off, len, true)
      return connection
    }
  }

  #verify(sender: number, { packet, ring }: Returned, unknown: readonly number[]): void {
    if (unknown.length > 0) this.unknown++
    else this.everywhere++
    const delivered = this.#delivered.get(packet)!
    const lacking = ring.filter(node => !unknown.includes(node) && !delivered.has(node))
    if (lacking.length > 0) this.problems.push(`node ${sender}: ${packet} lacks at ${lacking}, unknown ${unknown}`)
  }
}

describe('a multicast with delivery confirmation, in simulated clusters with faults,', () => {
  for (const [wire, seeds] of Object.entries(WIRES))
    it(`is confirmed only for nodes that have really delivered it, with the corosync ${wire} protocol`, () => {
      let everywhere = 0
      let unknown = 0
      for (let seed = 1; seed <= seeds; seed++) {
        const scenario = generateScenario(seed, {
          engine: 'node',
          nodes: [2, 5],
          ...(wire === '3' ? {} : { wire: wire as LegacyName }),
        })
        const watch = new Watch()
        const result = runScenario(scenario, { factory: watch.factory(factoryFor(scenario)) })
        assert.deepEqual(result.violations, [], `seed ${seed}`)
        assert.deepEqual(watch.problems, [], `seed ${seed}`)
        everywhere += watch.everywhere
        unknown += watch.unknown
      }
      assert.ok(everywhere > 10 * unknown && unknown > 0, `${everywhere} everywhere, ${unknown} unknown somewhere`)
    })
})
