// Runs the packet, configuration and group checkers over one period of a ring's life. Checking starts at the next
// configuration that each host installs, and ignores earlier deliveries. Input: events from nodes and clients. Output:
// violations.

import type { ConfigurationChange, RingIdentity } from '../../engine/totem/types.js'
import { Checker } from '../checker/checker.js'
import { GroupChecker } from '../checker/groups.js'
import type { Process, Violation } from '../checker/model.js'
import type { SimHost } from '../host.js'
import type { Referee } from './ring.js'

const NO_RING: RingIdentity = { nodeId: 0, seq: 0 }

export class Epoch implements Referee {
  readonly checker = new Checker()
  readonly groups = new GroupChecker(this.checker.model)
  /** Disables the group checks, because nodes are sending messages that no checked client submitted. */
  packetsOnly = false
  /** Each host's process index in the checker. Absent until the host installs a configuration. */
  readonly #processes = new Map<SimHost, number>()

  get violations(): readonly Violation[] {
    return this.checker.violations
  }

  /** Whether the host has installed a configuration in this epoch. */
  has(host: SimHost): boolean {
    return this.#processes.has(host)
  }

  processOf(host: SimHost): Process {
    return this.checker.model.processes[this.#processes.get(host)!]!
  }

  fail(property: string, host: SimHost, text: string): void {
    this.checker.model.fail(property, this.processOf(host), text)
  }

  started(host: SimHost): void {
    this.#processes.set(host, this.checker.start(host.nodeId))
  }

  ended(host: SimHost): void {
    const process = this.#processes.get(host)
    if (process !== undefined) this.checker.end(process)
  }

  configured(host: SimHost, change: ConfigurationChange): void {
    this.checker.at(host.now)
    let process = this.#processes.get(host)
    if (process === undefined) {
      if (change.kind === 'transitional') return
      // The checkers see the host as a newly started process.
      process = this.checker.start(host.nodeId)
      this.#processes.set(host, process)
      const alone = [host.nodeId]
      this.checker.configured(process, { ...change, kind: 'transitional', members: alone, previous: NO_RING })
    }
    this.checker.configured(process, change)
    if (change.kind === 'regular' && this.violations.length === 0) this.groups.installed(this.processOf(host))
  }

  numbered(host: SimHost, ring: RingIdentity, seq: number, hash: number): void {
    const process = this.#processes.get(host)
    if (process === undefined) return
    this.checker.at(host.now)
    this.checker.numbered(process, ring, seq, hash)
  }

  delivered(host: SimHost, ring: RingIdentity, seq: number, origin: number, hash: number): void {
    const process = this.#processes.get(host)
    if (process === undefined) return
    this.checker.at(host.now)
    this.checker.delivered(process, ring, seq, origin, hash)
  }

  /** Whether every host has delivered all numbered packets. */
  isEven(hosts: readonly SimHost[]): boolean {
    return hosts.every(host => {
      const view = this.processOf(host).view
      return view !== null && view.prefix === view.ring.senders.length
    })
  }

  finish(): void {
    this.checker.finish()
    if (!this.packetsOnly) this.groups.finish()
  }
}
