// Log lines about the quota, a full volume and refused writes, once for all services of a process. In: the reports of
// the replicas, the volume, and refusals. Out: a line for each lasting change.

import type { ClusterContext } from '../../connection/core/context.js'
import { nodesInWords } from '../../connection/core/members.js'
import type { Volume } from '../../replication/storage/volume.js'
import type { SpaceReport } from './space-reports.js'

/** A quota is logged when it has been unchanged for this long, so that a node that joins has time to report. */
const SETTLE_MS = 900
const REFUSAL_MS = 60_000
const NO_QUOTA = 'The coordination services no longer have a quota: no running node sets one.'

export class SpaceLog {
  readonly #context: ClusterContext
  #logged = NO_QUOTA
  #current = NO_QUOTA
  #changedAt = 0
  #wasFull = false
  #wasAboveMemory = false
  #nextRefusalAt = Number.NEGATIVE_INFINITY

  constructor(context: ClusterContext) {
    this.#context = context
  }

  /** True if `quotaIs` must be called again to log a change. */
  get isPending(): boolean {
    return this.#current !== this.#logged
  }

  /** `nodes` are the running voters. */
  quotaIs(bytes: number | undefined, reports: readonly SpaceReport[], nodes: readonly number[]): void {
    const setting = [...new Set(reports.filter(each => each.quotaBytes === bytes).map(each => each.nodeId))]
    const others = nodes.filter(node => !setting.includes(node))
    let line = NO_QUOTA
    if (bytes !== undefined) {
      line = `The quota of the coordination services is ${bytes} bytes.`
      if (others.length > 0) {
        line += ` It is set on ${nodesInWords(setting)}, and overrides the higher or missing setting of ${nodesInWords(others)}.`
      }
    }
    const now = this.#context.timers.now()
    if (line !== this.#current) this.#changedAt = now
    this.#current = line
    if (!this.isPending || now < this.#changedAt + SETTLE_MS) return
    this.#logged = line
    if (bytes !== undefined && others.length === 0) this.#context.log('notice', line)
    else this.#context.alert('warning', line)
  }

  memoryIs(dataBytes: number, quotaBytes: number): void {
    if (this.#wasAboveMemory || quotaBytes <= dataBytes) return
    this.#wasAboveMemory = true
    const fact = `This node has enough memory for ${dataBytes} bytes of data, but the quota is ${quotaBytes}`
    this.#context.log('warning', `${fact}. Add memory or lower the quota, or the node may be killed.`)
  }

  volumeIs({ isFull, lacksInodes }: Volume): void {
    if (this.#wasFull === (isFull || lacksInodes)) return
    this.#wasFull = !this.#wasFull
    const subject = 'The volume of the stored state'
    const fault = lacksInodes ? 'has no free inodes, so no log is compacted' : 'is full, so writes use up its reserve'
    if (this.#wasFull)
      this.#context.log('warning', `${subject} ${fault}. Remove other files before you restart this node.`)
    else this.#context.log('notice', `${subject} has free space again.`)
  }

  refused(service: string, { message }: Error): void {
    const now = this.#context.timers.now()
    if (now < this.#nextRefusalAt) return
    this.#nextRefusalAt = now + REFUSAL_MS
    this.#context.log('warning', `The service '${service}' refuses writes that add data: ${message}.`)
  }
}
