// The synchronisation barrier between a configuration change and normal service (spec: totem 10, services 1.6, legacy
// 8). All members agree on the list of services. Then, for each service in turn, every node sends its state, waits for
// all others at a barrier, and activates the service. 1.4 rings may first do the same with a fixed list. In:
// configuration changes, messages of the groups `sync` and `syncv2`, and a call after each token. Out: messages, and
// calls to the services' sync steps. It does not interpret the services' state.

import type { LogSink } from '../../base/log-types.js'
import type { SyncScheme } from '../../base/wire/service-wire.js'
import {
  checkSyncMessage,
  createBarrier,
  createServiceBuild,
  readBarrier,
  readServiceBuild,
  SERVICE_BUILD_ENTRIES_MAX,
  SYNC_LAYOUT,
  SyncMessage,
  type SyncRing,
  serviceBuildLength,
  writeBarrier,
  writeServiceBuild,
} from '../../base/wire/sync.js'
import type { RingIdentity } from '../totem/types.js'
import type { SyncService, SyncStats, SyncSteps } from './types.js'

/**
 * `idle`: no synchronisation is running. `build`: collecting the members' service lists. `process`: the current service
 * sends its state after each token. `barrier`: waiting for the other members' barrier messages.
 */
export type SyncState = 'idle' | 'build' | 'process' | 'barrier'

export interface SyncOutput {
  /** The byte order in which this node writes. */
  readonly littleEndian: boolean
  /** The synchronisation scheme. Defaults to that of corosync 3. */
  readonly scheme?: SyncScheme | undefined
  /** Returns the representative's address, for protocol versions whose ring ids include it (SyncRing). */
  readonly ringAddressOf?: (nodeId: number) => Uint8Array | undefined
  /** Sends a message to the group `sync`, or to `syncv2` if `v2` is set. Returns false if the queue is full. */
  send(buf: Uint8Array, off: number, len: number, v2: boolean): boolean
  /** Requests the token, because there is work to do after its next visit. */
  requestToken(): void
  /** Called when all services are active and normal service resumes. */
  completed(): void
  /** Called for each member that synchronises only the fixed list, as openais 0.80 does. */
  whitetankMember?(nodeId: number): void
  /** Called with each member's service list. */
  listed?(nodeId: number, services: readonly number[]): void
  readonly log: LogSink
}

/** No-op synchronisation steps, for a service that other nodes have but this node lacks. */
const ABSENT: SyncSteps = {
  init() {},
  process: () => true,
  activate() {},
  abort() {},
}

/** A synchronisation that takes this long is logged, and again at the longer interval. */
const STALL_MS = 10_000
const STALL_REPEAT_MS = 60_000

const SCHEME: SyncScheme = { layout: SYNC_LAYOUT, ownGroup: false }

interface Step {
  readonly service: SyncService
  /** True if the service is in the agreed list, so all nodes synchronise it together. */
  listed: boolean
}

/** The kinds of message that start a synchronisation, or its second part after a fixed list. */
type Opening = 'determine' | 'barrier' | 'build' | 'nothing'

export class Synchronisation {
  readonly stats: SyncStats = { completed: 0, aborted: 0, oldRingMessages: 0, rejectedMessages: 0 }
  readonly #output: SyncOutput
  readonly #scheme: SyncScheme
  /**
   * Whether this node announces support for large CPG groups. Only the 3.x format does, as older nodes might misread
   * it.
   */
  readonly #tellsLongLists: boolean
  /** The local services, sorted by id like every service list in this file. */
  readonly #local: SyncService[] = []

  #state: SyncState = 'idle'
  #running = true
  #isHalted = false
  #ring: RingIdentity = { nodeId: 0, seq: 0 }
  /** The members that take part. After a fixed list, these are only the senders of a `determine` message. */
  #members: readonly number[] = []
  readonly #determined = new Set<number>()
  /** When this synchronisation is next logged as stalled. Undefined until its first token. */
  #stalledAt: number | undefined
  #transitional: readonly number[] = []
  /**
   * For each service that has not been activated yet, the nodes that were in every transitional membership since its
   * last activation. A node that missed a ring counts as having left, even if that ring's synchronisation was aborted.
   */
  readonly #alongSince = new Map<SyncService, readonly number[]>()
  /** The members whose build or barrier message for the current step has arrived. */
  readonly #marked = new Set<number>()
  #steps: Step[] = []
  /** The index of the current step; -1 is the barrier before the first service of a fixed list. */
  #index = 0
  /** True while the scheme's fixed list of services is being synchronised. Service lists are exchanged afterwards. */
  #fixed = false
  /** True if every member's build message announced support for large CPG groups. */
  #longLists = true
  /** The next message that starts the synchronisation, if it could not be sent yet because the queue was full. */
  #unsent: Opening = 'nothing'
  /** True once the current service has sent its state, and only the barrier message remains. */
  #shareSent = false
  /** True once a member with a different compatibility mode has been logged for this ring. */
  #hasReportedNonMember = false

  readonly #barrier = createBarrier()
  readonly #build = createServiceBuild()
  readonly #bytes: Uint8Array

  constructor(output: SyncOutput) {
    this.#output = output
    this.#scheme = output.scheme ?? SCHEME
    this.#tellsLongLists = this.#scheme.layout === SYNC_LAYOUT
    this.#bytes = new Uint8Array(serviceBuildLength(this.#scheme.layout))
  }

  /** Adds a local service. All services must be added before the first ring forms. */
  register(service: SyncService): void {
    this.#local.push(service)
    this.#local.sort((a, b) => a.id - b.id)
  }

  get state(): SyncState {
    return this.#state
  }

  /** True from startup, and from each configuration change, until synchronisation is complete. */
  get running(): boolean {
    return this.#running
  }

  /** The ring that is being synchronised, or was synchronised last. */
  get ring(): RingIdentity {
    return this.#ring
  }

  /** Activates no further service, even if called from `activate`. No configuration change may be passed in later. */
  halt(): void {
    this.#isHalted = true
    this.#running = true
    this.#state = 'idle'
    this.#unsent = 'nothing'
  }

  transitional(members: readonly number[]): void {
    this.#abort()
    this.#running = true
    this.#transitional = members
  }

  regular(members: readonly number[], ring: RingIdentity): void {
    this.#abort()
    this.#running = true
    this.#ring = ring
    this.#members = members
    this.#determined.clear()
    this.#stalledAt = undefined
    this.#hasReportedNonMember = false
    const { first } = this.#scheme
    if (first === undefined) this.#enterBuild()
    else this.#enterFixed(first)
    const cameAlong = this.#transitional.filter(node => members.includes(node))
    this.#output.log('debug', 'SYNC', 'call init for locally known services')
    for (const service of this.#local) {
      const before = this.#alongSince.get(service)
      const along = before === undefined ? cameAlong : cameAlong.filter(node => before.includes(node))
      this.#alongSince.set(service, along)
      service.sync.init(along, members, ring)
    }
  }

  /** Logs the nodes that a stalled synchronisation waits for. */
  tokenReceived(now: number): void {
    if (this.#state === 'idle') return
    this.#stalledAt ??= now + STALL_MS
    if (now < this.#stalledAt) return
    this.#stalledAt = now + STALL_REPEAT_MS
    const service = this.#state === 'build' ? undefined : this.#steps[this.#index]?.service
    const ofService = service?.sync.awaited?.() ?? []
    const awaited = ofService.length > 0 ? ofService : this.#members.filter(node => !this.#marked.has(node))
    const step = service?.name ?? (this.#state === 'build' ? 'service list' : 'first barrier')
    this.#output.log(
      'warning',
      'SYNC',
      `Service synchronization is stalled, waiting for node ${awaited.join(', ')}. step="${step}"`,
    )
  }

  /** Continues the synchronisation each time this node has forwarded the token. */
  tokenSent(): void {
    if (this.#state === 'process') this.#process()
    else if (this.#unsent !== 'nothing') this.#open()
  }

  /** Handles a message of the group `sync`, delivered in total order. */
  receive(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    this.#receive(buf, off, len, origin, little, false)
  }

  /** Handles a message of the group `syncv2`, delivered in total order. */
  receiveV2(buf: Uint8Array, off: number, len: number, origin: number, little: boolean): void {
    this.#receive(buf, off, len, origin, little, true)
  }

  #receive(buf: Uint8Array, off: number, len: number, origin: number, little: boolean, v2: boolean): void {
    const { layout, ownGroup } = this.#scheme
    const type = checkSyncMessage(buf, off, len, little, layout)
    if (type === SyncMessage.serviceBuild && readServiceBuild(buf, off, len, little, this.#build, layout)) {
      if (!this.#isCurrent(this.#build.ring, origin, 'service build')) return
      // A node in the same compatibility mode sends its service list only after the fixed list's last barrier. An
      // earlier list shows that the sender's mode differs.
      if (this.#fixed) this.#reportNonMember(origin)
      else this.#buildFrom(origin)
    } else if (type !== -1 && readBarrier(buf, off, len, little, this.#barrier, layout)) {
      if (!this.#isCurrent(this.#barrier.ring, origin, 'barrier')) return
      if (type === SyncMessage.determine) this.#determined.add(origin)
      if (type === SyncMessage.determine || v2 !== (ownGroup && !this.#fixed)) this.#otherBarrier(origin)
      else this.#barrierFrom(origin)
    } else {
      this.stats.rejectedMessages++
    }
  }

  #isCurrent({ rep, seq }: SyncRing, origin: number, what: string): boolean {
    if (this.#state === 'idle' || rep !== this.#ring.nodeId || seq !== this.#ring.seq) {
      this.stats.oldRingMessages++
      this.#output.log('debug', 'SYNC', `${what} for old ring - discarding`)
      return false
    }
    if (!this.#members.includes(origin)) {
      this.stats.rejectedMessages++
      return false
    }
    return true
  }

  /**
   * Handles a `determine` message or a barrier of the other group. It is normal with a fixed list, and unexpected
   * otherwise.
   */
  #otherBarrier(origin: number): void {
    if (this.#scheme.first !== undefined) return
    if (this.#scheme.ownGroup) this.#reportNonMember(origin)
    else this.stats.rejectedMessages++
  }

  /** Logs a member whose compatibility mode differs. Such a ring never completes synchronisation (spec: legacy 8.2). */
  #reportNonMember(origin: number): void {
    if (this.#hasReportedNonMember) return
    this.#hasReportedNonMember = true
    const [own, other] = this.#scheme.first === undefined ? ['none', 'whitetank'] : ['whitetank', 'none']
    this.#output.log(
      'error',
      'SYNC',
      `Node ${origin} has compatibility: ${other}, this node has compatibility: ${own}. They cannot synchronise their services, and provide none. Use the same value on all nodes`,
    )
  }

  #buildFrom(origin: number): void {
    if (this.#state !== 'build') {
      this.stats.rejectedMessages++
      return
    }
    this.#output.listed?.(origin, this.#build.services)
    for (const id of this.#build.services) {
      const known = this.#steps.find(step => step.service.id === id)
      if (known !== undefined) known.listed = true
      else if (this.#steps.length >= SERVICE_BUILD_ENTRIES_MAX) break
      else this.#steps.push(absent(id))
    }
    this.#steps.sort((a, b) => a.service.id - b.service.id)
    this.#longLists &&= this.#build.longLists
    this.#marked.add(origin)
    if (this.#marked.size === this.#members.length) this.#enterProcess()
  }

  #barrierFrom(origin: number): void {
    // Reject a barrier message that arrives before the last service list, which total order makes impossible for a
    // correct node.
    if (this.#state === 'build') {
      this.stats.rejectedMessages++
      return
    }
    this.#marked.add(origin)
    if (this.#state !== 'barrier' || this.#marked.size !== this.#members.length) return
    const step = this.#steps[this.#index]
    if (step !== undefined) this.#activate(step.service)
    // A node sends its `determine` message before its first barrier.
    else for (const node of this.#members) if (!this.#determined.has(node)) this.#output.whitetankMember?.(node)
    this.#index++
    this.#enterProcess()
  }

  #activate(service: SyncService): void {
    this.#output.log('debug', 'SYNC', `Committing synchronization for ${service.name}`)
    this.#alongSince.delete(service)
    service.sync.activate()
  }

  #enterFixed(ids: readonly number[]): void {
    this.#fixed = true
    this.#longLists = false
    this.#marked.clear()
    this.#steps = ids.map(id => {
      const service = this.#local.find(local => local.id === id)
      return service === undefined ? absent(id) : { service, listed: true }
    })
    this.#index = -1
    this.#state = 'barrier'
    this.#unsent = 'determine'
    this.#open()
  }

  #enterBuild(): void {
    if (this.#fixed) this.#members = this.#members.filter(node => this.#determined.has(node))
    const done = this.#fixed ? this.#steps.map(step => step.service) : []
    this.#fixed = false
    this.#longLists = this.#tellsLongLists
    this.#marked.clear()
    this.#steps = this.#local
      .filter(service => !done.includes(service))
      .map(service => ({ service, listed: service.listed ?? true }))
    this.#index = 0
    this.#state = 'build'
    this.#unsent = 'build'
    this.#open()
  }

  #enterProcess(): void {
    // Services that only this node has are activated without a barrier.
    for (let step = this.#steps[this.#index]; step?.listed === false; step = this.#steps[++this.#index]) {
      if (this.#isHalted) break
      step.service.sync.process(false)
      this.#activate(step.service)
    }
    // rule: halted-node-ends-no-sync
    if (this.#isHalted) return
    if (this.#index >= this.#steps.length) {
      if (this.#fixed) this.#enterBuild()
      else this.#complete()
      return
    }
    // From now on, count barrier messages even if they arrive before this node has sent its own.
    this.#marked.clear()
    this.#state = 'process'
    this.#shareSent = false
    this.#output.log('debug', 'SYNC', 'enter sync process')
    this.#output.requestToken()
  }

  #process(): void {
    const step = this.#steps[this.#index]
    if (!this.#shareSent) this.#shareSent = step === undefined || step.service.sync.process(this.#longLists)
    // Do not request the token here. A full queue keeps the token circulating anyway, and a service that waits for
    // another event must not keep the ring busy.
    if (this.#shareSent && this.#sendRingId(SyncMessage.barrier)) this.#state = 'barrier'
  }

  #complete(): void {
    this.#state = 'idle'
    this.#running = false
    this.stats.completed++
    this.#output.log('notice', 'MAIN', 'Completed service synchronization, ready to provide service.')
    this.#output.completed()
  }

  #abort(): void {
    if (this.#state === 'idle') return
    this.stats.aborted++
    // Abort only the current service, whether it is sending or at its barrier. Earlier ones are active, and later ones
    // have not started.
    if (this.#state !== 'build') this.#steps[this.#index]?.service.sync.abort()
    this.#state = 'idle'
    this.#fixed = false
    this.#unsent = 'nothing'
  }

  /** Sends the pending messages that start a synchronisation, as far as the queue has room. */
  #open(): void {
    if (this.#unsent === 'determine' && this.#sendRingId(SyncMessage.determine)) this.#unsent = 'barrier'
    if (this.#unsent === 'barrier' && this.#sendRingId(SyncMessage.barrier)) this.#unsent = 'nothing'
    if (this.#unsent === 'build' && this.#sendBuild()) this.#unsent = 'nothing'
    if (this.#unsent !== 'nothing') this.#output.requestToken()
  }

  #sendBuild(): boolean {
    const build = this.#build
    this.#nameRing(build.ring)
    build.services.length = 0
    build.longLists = this.#tellsLongLists
    for (const { service, listed } of this.#steps) if (listed) build.services.push(service.id)
    const { layout, ownGroup } = this.#scheme
    const length = writeServiceBuild(build, this.#bytes, 0, this.#output.littleEndian, layout)
    return this.#output.send(this.#bytes, 0, length, ownGroup)
  }

  #sendRingId(message: typeof SyncMessage.barrier | typeof SyncMessage.determine): boolean {
    this.#nameRing(this.#barrier.ring)
    const { layout, ownGroup } = this.#scheme
    const length = writeBarrier(this.#barrier, this.#bytes, 0, this.#output.littleEndian, layout, message)
    return this.#output.send(this.#bytes, 0, length, ownGroup && (!this.#fixed || message === SyncMessage.determine))
  }

  #nameRing(ring: SyncRing): void {
    ring.rep = this.#ring.nodeId
    ring.seq = this.#ring.seq
    ring.address = this.#output.ringAddressOf?.(ring.rep)
  }
}

function absent(id: number): Step {
  return { service: { id, name: `unknown service ${id}`, sync: ABSENT }, listed: true }
}
