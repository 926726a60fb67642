// Answers an agent that waits for this voter, because its model does not name it (manager/node-agents.ts). In: the
// manager after each change, and this host's run records. Out: the command `idle`, or a log line.

import type { ServiceReplica } from '../../coordination/service/service-replica.js'
import type { AmfAnswer, AmfCommand, AmfManager } from '../manager/manager.js'
import { rememberRecordPath } from './guard/foreign-records.js'
import { hasRunRecords, runScopeOf } from './guard/leftovers.js'
import type { Host } from './host/host.js'

export class IdleReporter {
  readonly #host: Host
  readonly #replica: ServiceReplica<AmfManager, AmfAnswer>
  readonly #submit: (command: AmfCommand) => Promise<unknown>
  /** Where this node's agents have kept their records, and whether that is stored. */
  readonly #recordPaths = new Map<string, boolean>()
  #isReporting = false
  #logged: string | undefined

  constructor(
    host: Host,
    replica: ServiceReplica<AmfManager, AmfAnswer>,
    submit: (command: AmfCommand) => Promise<unknown>,
  ) {
    this.#host = host
    this.#replica = replica
    this.#submit = submit
  }

  /** The waiting agent repeats its join, which repeats this check. */
  review(): void {
    const { cluster, isActive } = this.#replica
    const nodes = [...(this.#replica.machine.state?.nodes.values() ?? [])]
    for (const { lastNodeId, bootId, recordPath, quorum } of nodes) {
      const isLocal = quorum === 'split' && lastNodeId === cluster.nodeId && bootId === this.#host.bootId
      if (!isLocal || !recordPath || this.#recordPaths.has(recordPath)) continue
      this.#recordPaths.set(recordPath, false)
      // A report tries again, and logs the error.
      if (this.#representsNode) this.#storeRecordPaths().catch(() => {})
    }
    if (!isActive || this.#isReporting) return
    const awaited = nodes.map(({ awaitedVoters }) => awaitedVoters).find(each => each?.ids.includes(cluster.nodeId))
    if (awaited !== undefined && this.#representsNode) this.#report(awaited.guard)
  }

  /** A tool that runs beside the agent may belong to another user, and would then find no run records. */
  get #representsNode(): boolean {
    const { clients, cluster, driver, isHeld } = this.#replica
    if (clients.replica === undefined) return false
    return isHeld || driver?.presence.members?.filter(({ nodeId }) => nodeId === cluster.nodeId).length === 1
  }

  async #storeRecordPaths(): Promise<void> {
    const scope = await runScopeOf(this.#host, this.#replica.cluster)
    for (const [path, isStored] of this.#recordPaths) {
      if (!isStored) rememberRecordPath(this.#host, scope, path)
      this.#recordPaths.set(path, true)
    }
  }

  async #report(guard: string | undefined): Promise<void> {
    const { cluster } = this.#replica
    this.#isReporting = true
    try {
      await this.#storeRecordPaths()
      // rule: idle-voter-has-no-records
      if (await hasRunRecords(this.#host, cluster)) throw new Error('a component may still run here')
      await this.#submit({ do: 'idle', guard })
      this.#logged = undefined
    } catch (error) {
      const line = `Another node cannot start services until this node reports that it runs none: ${(error as Error).message}.`
      if (line !== this.#logged) cluster.context.log('warning', line)
      this.#logged = line
    }
    this.#isReporting = false
  }
}
