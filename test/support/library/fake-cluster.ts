// The library's cluster handle on a node of the fake ring: everything of the library is real, only the ring is not.

import type { TestContext } from 'node:test'
import { CsError } from '../../../src/base/cs-errors.js'
import type { EngineListener } from '../../../src/connection/core/engine-connection.js'
import { ClusterError } from '../../../src/connection/core/errors.js'
import type { GroupEvent } from '../../../src/connection/core/events.js'
import type { Group } from '../../../src/connection/core/group.js'
import { InlineConnection } from '../../../src/connection/embedded/inline-connection.js'
import { Cluster } from '../../../src/node/cluster/cluster.js'
import { pause, WAIT_MS } from '../processes/eventually.js'
import type { FakeCpg, FakeNode } from './fake-cpg.js'
import { SkippingTimers } from './skipping-timers.js'

export interface FakeCluster {
  readonly cluster: Cluster
  readonly node: FakeNode
  readonly listener: EngineListener
}

const links = new Map<FakeNode, InlineConnection>()
let skippingTimers: SkippingTimers | undefined

/** For a test that waits for a timeout, and runs alone. The clusters that it creates next skip idle time. */
export function skipIdleTime(t: TestContext): void {
  skippingTimers = new SkippingTimers()
  t.after(() => {
    skippingTimers = undefined
  })
}

interface FakeClusterOptions {
  readonly maxQueuedBytes?: number
  readonly configured?: readonly number[]
  /** Runs the process's reaction to events of its groups, now or later. */
  readonly whenRunning?: (act: () => void) => void
}

export function fakeCluster(cpg: FakeCpg, nodeId: number, options: FakeClusterOptions = {}): FakeCluster {
  const { maxQueuedBytes, configured = [1, 2, 3] } = options
  const node = cpg.start(nodeId)
  let engine: EngineListener | undefined
  const cluster = new Cluster(listener => {
    engine = listener
    const link = new InlineConnection({
      nodeId,
      configuredNodeIds: configured,
      cpg: node,
      ...(maxQueuedBytes === undefined ? {} : { maxQueuedBytes }),
      stop: async () => {
        cpg.crash(node)
        listener.ended(undefined)
      },
    })
    link.services.connect = name =>
      Promise.reject(new ClusterError(CsError.NOT_SUPPORTED, `the fake ring has no ${name}`))
    links.set(node, link)
    const { whenRunning } = options
    if (whenRunning !== undefined)
      link.open = rung => InlineConnection.prototype.open.call(link, () => whenRunning(rung))
    return link
  })
  cluster.context.isMemoryOnly = true
  if (skippingTimers !== undefined) cluster.context.timers = skippingTimers
  // The lock service looks for the groups of listeners, and the fake ring has none.
  Object.assign(cluster.cpg, { groups: async () => [] })
  return { cluster, node, listener: engine! }
}

/** Turns of the event loop without any progress after which nothing more will happen. */
const IDLE_TURNS = 3

/** Runs the ring and the event loop for one turn. Returns false if there was nothing to do. */
export async function turn(cpg: FakeCpg): Promise<boolean> {
  let worked = false
  for (const node of cpg.alive) {
    if (cpg.number(node)) worked = true
  }
  for (const node of cpg.alive) {
    while (cpg.deliver(node)) worked = true
    links.get(node)?.worked()
  }
  await new Promise(resolve => setImmediate(resolve))
  return worked
}

/** Runs turns until the ring is idle. */
export async function quiesce(cpg: FakeCpg): Promise<void> {
  for (let idle = 0; idle < IDLE_TURNS; idle++) if (await turn(cpg)) idle = -1
}

/** After this number of idle turns, the test waits for a timer or another process, and need not occupy a core. */
const BUSY_TURNS = 100
const IDLE_PAUSE_MS = 2

/** Runs the ring until the condition holds. */
export async function runUntil(cpg: FakeCpg, isTrue: () => unknown): Promise<void> {
  for (let idle = 0; !isTrue(); idle++) {
    if (await turn(cpg)) idle = 0
    else if (idle * IDLE_PAUSE_MS > WAIT_MS) throw new Error(`the ring is idle; gave up waiting for ${isTrue}`)
    else if (idle > BUSY_TURNS) {
      skippingTimers?.skip()
      await pause(IDLE_PAUSE_MS)
    }
  }
}

/** Waits for a promise while the ring works. */
export async function settled<T>(cpg: FakeCpg, promise: Promise<T>): Promise<T> {
  let done = false
  const finish = () => {
    done = true
  }
  promise.then(finish, finish)
  await runUntil(cpg, () => done)
  await quiesce(cpg)
  return promise
}

/** Collects a group's events in the background. */
export function collect(group: Group): { readonly events: GroupEvent[]; readonly end: Promise<Error | undefined> } {
  const events: GroupEvent[] = []
  const end = (async () => {
    try {
      for await (const event of group) events.push(event)
      return undefined
    } catch (error) {
      return error as Error
    }
  })()
  return { events, end }
}

/** An event as a line of text. */
export function line(event: GroupEvent): string {
  const list = (members: readonly { nodeId: number; reason?: string }[]) =>
    members.map(m => `${m.nodeId}${m.reason === undefined ? '' : `:${m.reason}`}`).join(',')
  switch (event.type) {
    case 'message':
      return `message ${event.nodeId} ${new TextDecoder().decode(event.data)}`
    case 'membership': {
      const left = event.left.length === 0 ? '' : ` -${list(event.left)}`
      const joined = event.joined.length === 0 ? '' : ` +${list(event.joined)}`
      return `members [${list(event.members)}]${left}${joined}`
    }
    case 'ring':
      return `ring [${event.members.join(',')}]`
  }
}
