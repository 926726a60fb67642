// Metrics and explanations for a node on the application's thread; the executive does the same for a worker thread. In:
// the events of the ring, the transport's readings. Out: a monitor, and the explanations in the statistics map.

import type { LogSink } from '../../base/log-types.js'
import type { Wording } from '../../base/program-wording.js'
import type { ClusterNode } from '../../engine/node/node.js'
import type { NodeOptions } from '../../engine/node/types.js'
import { Explanations, type ExplanationsOptions, type LostHost } from '../../runtime/executive/explanations.js'
import { answeringNodes } from '../../runtime/executive/host-answers.js'
import { type SnapshotSources, takeSnapshot } from '../../runtime/executive/node-snapshot.js'
import { IntervalHistogram } from '../../runtime/observe/interval-histogram.js'
import { NodeMonitor } from '../../runtime/observe/node-monitor.js'
import type { NodeSnapshot } from '../../runtime/observe/snapshot.js'

export interface InlineMonitorOptions {
  readonly wording: Wording
  readonly nodeId: number
  /** A getter, because the node is created with the hooks of this monitor. */
  readonly node: () => ClusterNode
  readonly transport: ExplanationsOptions['transport'] & SnapshotSources['transport']
  readonly log: LogSink
  readonly ringIdProblem?: () => string | undefined
}

export type RingHooks = Pick<NodeOptions, 'totemEvent' | 'tokenReceived'>

export class InlineMonitor {
  readonly monitor: NodeMonitor = new NodeMonitor({
    snapshot: async () => this.#snapshot(),
    stalls: () => undefined,
    ringIdProblem: () => this.#options.ringIdProblem?.(),
  })
  readonly hooks: RingHooks = {
    totemEvent: (now, event) => this.#explanations.take(now, event),
    tokenReceived: now => this.#intervals.mark(now),
  }
  readonly #options: InlineMonitorOptions
  readonly #explanations: Explanations
  readonly #intervals = new IntervalHistogram()
  #isClosed = false

  constructor(options: InlineMonitorOptions) {
    const { nodeId, node, transport, log, wording } = options
    this.#options = options
    this.#explanations = new Explanations({
      nodeId,
      wording,
      transport,
      ring: () => node().ring,
      log,
      now: () => performance.now(),
      timeOfDay: Date.now,
      hostsWanted: (record, hosts) => this.#probe(record, hosts),
      recorded: record => this.monitor.membershipChanged(record),
    })
  }

  /** Call this once the node exists. */
  defineStats(): void {
    this.#explanations.defineStats(this.#options.node().cmap.stats)
  }

  close(): void {
    this.#isClosed = true
    this.monitor.close()
  }

  async #probe(record: number, hosts: readonly LostHost[]): Promise<void> {
    // The probe fails if the runtime denies access to the port, as Deno does without the permission.
    const nodeIds = await answeringNodes(hosts).catch(() => [])
    if (!this.#isClosed) this.#explanations.hostsAnswered(record, nodeIds)
  }

  #snapshot(): NodeSnapshot {
    const { node, transport } = this.#options
    return takeSnapshot({
      node: node(),
      transport,
      intervals: this.#intervals,
      // This engine has no thread of its own. The delay of the main thread is a metric already.
      delays: new IntervalHistogram(),
      programs: 0,
      explanations: this.#explanations,
      time: Date.now(),
    })
  }
}
