// The connection to a node that runs on the application's own thread. It uses the same mailboxes as a worker thread,
// but over ordinary memory, with wake-ups through the event loop. An application that blocks stalls such a node, which
// is why the worker thread exists.

import { type CpgConnector, LocalMembers } from '../../runtime/executive/local-members.js'
import type { FromService, LocalPrograms, ToService } from '../../runtime/executive/local-programs.js'
import type { SharedMemory } from '../../runtime/executive/mailbox.js'
import { BELLS_BYTES, mailboxBells } from '../../runtime/executive/mailbox-bell.js'
import type { EngineConnection } from '../core/engine-connection.js'
import type { MemberConnection } from '../core/member-connection.js'
import { LocalAccess } from './local-access.js'
import type { LocalPeers } from './local-peers.js'
import { Mailboxes, type MailboxHost } from './mailboxes.js'

export interface InlineConnectionOptions {
  readonly nodeId: number
  readonly configuredNodeIds: readonly number[]
  /** If given, it has the current list of nodes. */
  readonly peers?: LocalPeers
  readonly monitor?: EngineConnection['monitor']
  readonly cpg: CpgConnector
  /** Creates the access to the node's services. Omit it if they are not needed. */
  readonly programs?: (tell: (message: FromService) => boolean) => LocalPrograms
  readonly maxQueuedBytes?: number
  /** Updates the node's clock before it serves its members, whose requests may start timers. */
  readonly tellTime?: () => void
  /** Called after the node has served its members, because its deadlines may have changed. */
  readonly served?: () => void
  /** Called just before group members are notified of their events. */
  readonly notified?: (() => void) | undefined
  /** Leaves the ring and stops the node; resolves when that is done. */
  readonly stop: () => Promise<void>
}

export class InlineConnection implements EngineConnection, MailboxHost {
  readonly engine = 'dgram'
  readonly nodeId: number
  readonly peers?: LocalPeers
  readonly monitor: EngineConnection['monitor']
  reportHost?: (text: string) => void
  readonly services: LocalAccess
  readonly #programs: LocalPrograms | undefined
  readonly #options: InlineConnectionOptions
  readonly #mailboxes: Mailboxes
  readonly #members: LocalMembers
  #executiveRung = false
  #userRung = false

  constructor(options: InlineConnectionOptions) {
    this.nodeId = options.nodeId
    if (options.peers !== undefined) this.peers = options.peers
    this.monitor = options.monitor
    this.#options = options
    const bells = mailboxBells(new ArrayBuffer(BELLS_BYTES))
    this.#mailboxes = new Mailboxes(this, bells)
    this.#programs = options.programs?.(message => {
      this.services.take(message)
      return true
    })
    this.services = new LocalAccess(message => this.#ask(message))
    this.#members = new LocalMembers({
      cpg: options.cpg,
      nodeId: options.nodeId,
      ringUser: () => this.#ringUser(),
      bells,
      ...(options.maxQueuedBytes === undefined ? {} : { maxQueuedBytes: options.maxQueuedBytes }),
    })
  }

  get configuredNodeIds(): readonly number[] {
    return this.peers?.nodeIds ?? this.#options.configuredNodeIds
  }

  allocate(bytes: number): SharedMemory {
    return new ArrayBuffer(bytes)
  }

  /** Does nothing, because ordinary memory is garbage collected. */
  release(): void {}

  addMember(memory: SharedMemory): void {
    this.#options.tellTime?.()
    this.#members.add(memory)
    this.#options.served?.()
  }

  growMember(id: number, memory: SharedMemory): void {
    this.#members.grow(id, memory)
    this.ring()
  }

  ring(): void {
    if (this.#executiveRung) return
    this.#executiveRung = true
    setImmediate(() => {
      this.#executiveRung = false
      this.#options.tellTime?.()
      this.#members.service()
      this.#options.served?.()
    })
  }

  open(rung: () => void): MemberConnection {
    return this.#mailboxes.open(rung)
  }

  stop(): Promise<void> {
    this.#members.closeAll()
    return this.#options.stop()
  }

  /** Called when the node's services start (`false`) or finish (`true`) synchronizing with the other nodes. */
  synchronised(done: boolean): void {
    if (done) this.#programs?.synchronised()
    else this.#programs?.synchronising()
  }

  /** Called when the ring can accept more messages. */
  ready(): void {
    this.#programs?.resume()
  }

  /** Called when the node has stopped. */
  ended(): void {
    this.services.end()
    this.peers?.end()
  }

  /** Call this after every call into the node. */
  worked(): void {
    this.#members.worked()
  }

  /** Handles the request in a later turn of the event loop, like a request that crosses threads. */
  #ask(message: ToService): void {
    setImmediate(() => {
      if (this.#programs !== undefined) this.#programs.take(message)
      else if (message.kind === 'open') this.services.take({ kind: 'opened', id: message.id, known: false })
      this.#options.served?.()
    })
  }

  #ringUser(): void {
    if (this.#userRung) return
    this.#userRung = true
    setImmediate(() => {
      this.#userRung = false
      this.#options.notified?.()
      this.#mailboxes.rung()
    })
  }
}
