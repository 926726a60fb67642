// A stepped ring on which a state transfer takes longer than the time between two disturbances.

import assert from 'node:assert/strict'
import { ELECTION_TIMEOUT_TICKS } from '../../../src/replication/consensus/election-timeout.js'
import { SimulatedFiles } from './simulated-files.js'
import { CHUNKS_PER_SECOND, type Process, Ring } from './stepped-ring.js'

export const TRANSFER_SECONDS = 40
export const PERIOD_SECONDS = 20
export const BLOCK_SECONDS = 7

type Settings = Partial<Pick<Ring, 'isAgreed' | 'isApplication' | 'level' | 'replicaClassOf'>> & {
  readonly isDurable?: boolean
}

export const SETTINGS: Readonly<Record<string, Settings>> = {
  'a durable service': { isDurable: true },
  'a service in memory': {},
  'a durable service behind C daemons': { isDurable: true, isAgreed: true },
  'an application': { isApplication: true },
}

/** Five voters. Node 5 restarts without its state. */
export class Site {
  readonly ring: Ring
  readonly #isDurable: boolean
  #acknowledged = 0

  constructor({ isDurable = false, ...settings }: Settings) {
    this.ring = Object.assign(new Ring(), settings, { nodes: [1, 2, 3, 4, 5], stepBytes: 1000 })
    this.#isDurable = isDurable
  }

  static async start(settings: Settings): Promise<Site> {
    const site = new Site(settings)
    const { ring } = site
    const members: Process[] = []
    for (const nodeId of ring.nodes) members.push(await site.create(nodeId))
    ring.form(...members)
    await ring.ready()
    await ring.write(site.on(1), 3)
    for (const { machine } of members) machine.stateBytes = site.stateBytes
    return site
  }

  get stateBytes(): number {
    return TRANSFER_SECONDS * CHUNKS_PER_SECOND * this.ring.stepBytes
  }

  get acknowledged(): number {
    return this.#acknowledged
  }

  create(nodeId: number): Promise<Process> {
    return this.ring.create(nodeId, this.#isDurable ? new SimulatedFiles() : undefined)
  }

  on(nodeId: number): Process {
    return this.ring.members.find(({ self }) => self.nodeId === nodeId)!
  }

  leave(process: Process): void {
    this.ring.setMembers(this.ring.members.filter(member => member !== process))
  }

  async join(nodeId: number): Promise<Process> {
    const process = await this.create(nodeId)
    process.machine.stateBytes = this.stateBytes
    this.ring.setMembers([...this.ring.members, process])
    return process
  }

  restart(nodeId: number): Promise<Process> {
    this.leave(this.on(nodeId))
    return this.join(nodeId)
  }

  /** Node 4 writes once a second. */
  async pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      const { replica, blockedSeconds } = this.on(4)
      if (blockedSeconds === 0) replica.submit(Uint8Array.of(1), () => this.#acknowledged++, assert.ifError)
      await this.ring.passSecond()
    }
  }

  /** Calls `disturb` with each second until the receiver has a state. */
  async expectState(receiver: Process, seconds: number, disturb?: (second: number) => unknown): Promise<void> {
    for (let second = 0; receiver.machine.installs === 0; second++) {
      assert.ok(second < seconds, `node ${receiver.self.nodeId} has no state after ${seconds} s`)
      await disturb?.(second)
      await this.pass(1)
    }
  }

  /** All replicas end with each write applied once, and with no snapshot open after `closingSeconds` more. */
  async finish(closingSeconds = 1): Promise<void> {
    const { ring } = this
    const isDone = ({ replica, machine }: Process) =>
      replica.status.isReady && replica.pending === 0 && machine.count === 3 + this.#acknowledged
    for (let second = 0; !ring.members.every(isDone); second++) {
      assert.ok(second < 4 * TRANSFER_SECONDS, `${ring.members.map(({ machine }) => machine.count)}`)
      await ring.passSecond()
    }
    let second = 0
    do {
      assert.ok(second++ < closingSeconds, 'a snapshot is still open')
      await ring.passSecond()
    } while (ring.members.some(({ machine }) => machine.openViews > 0))
  }

  /** Node 2 becomes the donor of node 5, because node 1 is blocked. Node 1 then leads again. */
  async startTransferFromTwo(): Promise<Process> {
    this.on(1).blockedSeconds = 2 * ELECTION_TIMEOUT_TICKS + 2
    const receiver = await this.restart(5)
    await this.pass(2 * ELECTION_TIMEOUT_TICKS + 4)
    assert.equal(this.on(2).replica.activity, 'sending')
    return receiver
  }
}

export const periodically = (act: () => unknown) => (second: number) => second % PERIOD_SECONDS === 3 && act()
export const block = (process: Process, seconds = BLOCK_SECONDS) => {
  process.blockedSeconds = seconds
}
