// Counts what an isolated call waits for, on a test cluster: the real library, consensus, services and ring. Meanwhile
// all datagrams are held back and released in waves, so each wave is one message delay. Disks and
// processors take no time. In: the size of the cluster. Out: the delays and datagrams of each kind of call.

import { setImmediate as nextTurn } from 'node:timers/promises'
import type { NodeNetwork } from '../../../src/engine/node/types.js'
import type { Cluster } from '../../../src/node/cluster/cluster.js'
import { MemoryNetwork } from '../../../src/testing/memory-network.js'
import { createTestCluster, type TestCluster } from '../../../src/testing/test-cluster.js'

export const CALLS = ['write', 'lock', 'read', 'message'] as const
export type CallName = (typeof CALLS)[number]

export interface CallCost {
  readonly delays: number
  /** The datagrams until the cluster is silent again, counted for each receiver. */
  readonly datagrams: number
}

export interface MessageDelays {
  /** For each kind of call, its cost on each node. */
  readonly costs: Readonly<Record<CallName, readonly CallCost[]>>
  /** The mean datagrams of a write every 50 ms, with the late ordered reports, less those of an idle cluster. */
  readonly datagramsOfWrite: number
  /** The same for one write in two seconds, which shares these reports with no other write. */
  readonly datagramsOfLoneWrite: number
}

/** Nodes are idle after this many turns of the event loop without a datagram. */
const QUIET_TURNS = 25
const WAVES_MAX = 500
/** Longer than the tick at which replicas report in order. */
const PAUSE_MS = 2000
/** The interval of the benchmarks of isolated calls. */
const WRITE_INTERVAL_MS = 50
/** Datagrams are averaged over this time. */
const AVERAGED_MS = 2 * PAUSE_MS

class Waves {
  /** Counted for each receiver. */
  datagrams = 0
  #held: (() => void)[] | undefined
  #network: MemoryNetwork | undefined

  /** Creates a cluster whose datagrams pass through this object. */
  async createCluster(nodes: number): Promise<TestCluster> {
    const { interfaceOf } = MemoryNetwork.prototype
    const wrap = (network: MemoryNetwork, real: NodeNetwork): NodeNetwork => {
      this.#network = network
      return {
        ...real,
        unicast: (to, buf, off, len) =>
          this.#send(1, buf.slice(off, off + len), bytes => real.unicast(to, bytes, 0, len)),
        multicast: (buf, off, len) =>
          this.#send(nodes - 1, buf.slice(off, off + len), bytes => real.multicast(bytes, 0, len)),
      }
    }
    MemoryNetwork.prototype.interfaceOf = function (nodeId: number): NodeNetwork {
      return wrap(this, interfaceOf.call(this, nodeId))
    }
    try {
      return await createTestCluster({ nodes })
    } finally {
      MemoryNetwork.prototype.interfaceOf = interfaceOf
    }
  }

  #send(receivers: number, bytes: Uint8Array, send: (bytes: Uint8Array) => void): void {
    this.datagrams += receivers
    if (this.#held === undefined) send(bytes)
    else this.#held.push(() => send(bytes))
  }

  /** The cluster's clock stands still meanwhile, so a call that waits for a timer fails. */
  async count(call: () => Promise<unknown>): Promise<CallCost> {
    const before = this.datagrams
    let waves = 0
    let delays: number | undefined
    this.#held = []
    const done = call().then(() => {
      delays = waves
    })
    for (await this.#idle(); this.#held.length > 0; await this.#idle()) {
      if (++waves > WAVES_MAX) throw new Error('the cluster does not become silent')
      for (const send of this.#held.splice(0)) send()
      this.#network!.wake()
    }
    this.#held = undefined
    await Promise.race([done, nextTurn()])
    if (delays === undefined) throw new Error('the call waits for a timer')
    return { delays, datagrams: this.datagrams - before }
  }

  async #idle(): Promise<void> {
    for (let quiet = 0; quiet < QUIET_TURNS; quiet++) {
      const { activity } = this.#network!
      await nextTurn()
      if (this.#network!.activity !== activity) quiet = 0
    }
  }
}

async function callsOf(cluster: TestCluster, node: Cluster): Promise<Record<CallName, () => Promise<unknown>>> {
  const map = node.map<number>('delays')
  let received = (): void => {}
  const group = await cluster.advanceUntil(
    node.cpg.join('delays', { onEvent: event => event.type === 'message' && received() }),
  )
  let calls = 0
  return {
    write: () => map.set('key', ++calls),
    lock: () => node.lock(`lock ${node.nodeId} ${++calls}`),
    read: () => map.get('key'),
    message: () =>
      Promise.all([
        new Promise<void>(resolve => {
          received = resolve
        }),
        group.send('hello'),
      ]),
  }
}

export async function countMessageDelays(nodes: number): Promise<MessageDelays> {
  const waves = new Waves()
  const cluster = await waves.createCluster(nodes)
  try {
    const callers: Record<CallName, () => Promise<unknown>>[] = []
    for (const node of cluster.nodes) callers.push(await callsOf(cluster, node))
    // The first call of a node also loads code.
    for (const calls of callers) await cluster.advanceUntil(Promise.all([calls.write(), calls.read()]))
    const datagramsOf = async (everyMs: number, act: (index: number) => Promise<unknown>): Promise<number> => {
      await cluster.advance(PAUSE_MS)
      const before = waves.datagrams
      const calls = AVERAGED_MS / everyMs
      for (let i = 0; i < calls; i++) {
        await act(i)
        await cluster.advance(everyMs)
      }
      await cluster.advance(PAUSE_MS)
      return (waves.datagrams - before) / calls
    }
    const ofWrites = async (everyMs: number): Promise<number> =>
      (await datagramsOf(everyMs, i => waves.count(callers[i % nodes]!.write))) -
      (await datagramsOf(everyMs, async () => {}))
    const datagramsOfWrite = await ofWrites(WRITE_INTERVAL_MS)
    const datagramsOfLoneWrite = await ofWrites(PAUSE_MS)
    const costs: Record<CallName, CallCost[]> = { write: [], lock: [], read: [], message: [] }
    // Locks come last, because their holders renew leases.
    for (const name of ['write', 'read', 'message', 'lock'] as const) {
      for (const calls of callers) {
        await cluster.advance(PAUSE_MS)
        costs[name].push(await waves.count(calls[name]))
      }
    }
    return { costs, datagramsOfWrite, datagramsOfLoneWrite }
  } finally {
    await cluster.close()
  }
}
