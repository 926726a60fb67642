// The connection to the local daemon. It uses one IPC connection per group membership, one for all channels, and one
// that watches the ring. The loss of the last means that the daemon has exited. With a reconnector, the next daemon
// takes its place.

import { CsError } from '../../base/cs-errors.js'
import { escapeControls } from '../../base/printable.js'
import type { EngineConnection, EngineListener } from '../core/engine-connection.js'
import { ClosedError, ClusterError, ConnectionLostError } from '../core/errors.js'
import type { MemberConnection } from '../core/member-connection.js'
import type { Reconnector } from '../core/reconnect/reconnector.js'
import type { ServiceAccess, ServiceConnection } from '../core/service-client.js'
import { daemonAccess } from './daemon-access.js'
import { type DaemonSession, identityChange, shakeHands } from './handshake.js'
import { IpcMemberConnection, type IpcMemberOptions } from './ipc-member.js'
import { RejoiningMember } from './rejoining-member.js'

/**
 * A daemon starts in a ring of its own, where waiting messages would reach no other node. So a reconnection waits this
 * long for the nodes of the previous ring.
 */
const MERGE_MS = 5000
const MERGE_POLL_MS = 10

export class DaemonConnection implements EngineConnection {
  readonly engine = 'daemon'
  readonly nodeId: number
  readonly services: ServiceAccess
  readonly #options: IpcMemberOptions
  readonly #listener: EngineListener
  #session: DaemonSession
  /** The latest ring's nodes, and those of the last ring before the current outage. */
  #ringNodes: readonly number[] = []
  #formerNodes: readonly number[] = []
  /** The connections of a handshake in progress. A frozen daemon must not keep the process alive after `stop`. */
  readonly #handshaking = new Set<ServiceConnection>()
  readonly #members = new Set<IpcMemberConnection>()
  #ended = false

  constructor(options: IpcMemberOptions, session: DaemonSession, listener: EngineListener) {
    this.nodeId = options.nodeId
    this.services = daemonAccess(options)
    this.#options = options
    this.#listener = listener
    this.#session = session
    const { reconnector } = options
    if (reconnector !== undefined) reconnector.handshake = () => this.#reconnect(reconnector)
  }

  get configuredNodeIds(): readonly number[] {
    return this.hasNodelist ? this.#session.listedNodeIds : [this.nodeId]
  }

  get hasNodelist(): boolean {
    return this.#session.listedNodeIds.length > 0
  }

  /** Starts reporting ring changes to the listener. */
  start(): void {
    this.#follow(this.#session)
  }

  open(rung: () => void, mayRejoin = false): MemberConnection {
    const { reconnector } = this.#options
    if (reconnector === undefined || !mayRejoin) return this.#openMember(rung)
    return new RejoiningMember(each => this.#openMember(each), reconnector, this.#options, rung)
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#members].map(member => member.closed))
    await this.#session.events.stop()
    this.#end(undefined)
  }

  #openMember(rung: () => void): IpcMemberConnection {
    const member: IpcMemberConnection = new IpcMemberConnection(this.#options, () => {
      if (member.ended) this.#members.delete(member)
      rung()
    })
    this.#members.add(member)
    return member
  }

  /** Resolves when the session is closed. */
  async #follow(session: DaemonSession): Promise<void> {
    let failure: Error | undefined
    try {
      this.#ringChanged(session.first)
      for await (const event of session.events) {
        if (event.type === 'nodes' && session === this.#session) this.#ringChanged(event)
      }
    } catch (error) {
      failure = error as Error
    }
    if (session !== this.#session) return
    if (!(failure instanceof ConnectionLostError && this.#options.reconnector?.lost(failure))) this.#end(failure)
  }

  #ringChanged({ ring, members }: DaemonSession['first']): void {
    this.#ringNodes = members
    if (this.#options.reconnector?.cause === undefined) this.#formerNodes = members
    this.#listener.ringChanged(ring, members)
  }

  async #reconnect(reconnector: Reconnector): Promise<void> {
    const previous = this.#session
    const session = await this.#shakeHands()
    const change = identityChange(previous, session)
    if (change !== undefined || reconnector.end !== undefined) {
      await session.events.stop()
      // During `close`, the end has no error.
      if (reconnector.end === undefined) this.#end(new ConnectionLostError(escapeControls(change ?? '')))
      return
    }
    this.#session = session
    await previous.events.stop()
    let isOver = false
    this.#follow(session).then(() => {
      isOver = true
    })
    const awaited = this.#formerNodes.filter(node => !this.hasNodelist || session.listedNodeIds.includes(node))
    const until = performance.now() + MERGE_MS
    while (!awaited.every(node => this.#ringNodes.includes(node)) && performance.now() < until) {
      if (isOver || reconnector.end !== undefined) return
      await reconnector.pause(MERGE_POLL_MS)
    }
    this.#formerNodes = this.#ringNodes
  }

  async #shakeHands(): Promise<DaemonSession> {
    // The reconnector repeats the handshake itself, and can stop doing so at `close`.
    const access = daemonAccess({ ...this.#options, reconnector: undefined, timeoutMs: 0 })
    const connect: ServiceAccess['connect'] = async (service, listener) => {
      const connection = await access.connect(service, listener)
      this.#handshaking.add(connection)
      if (this.#ended) throw new ClosedError('the cluster')
      return connection
    }
    try {
      return await shakeHands({ ...access, connect })
    } catch (error) {
      this.#abortHandshake()
      if (error instanceof ClusterError && error.number === CsError.ACCESS) this.#end(error)
      throw error
    } finally {
      this.#handshaking.clear()
    }
  }

  #abortHandshake(): void {
    for (const connection of this.#handshaking) connection.close()
  }

  #end(error: Error | undefined): void {
    if (this.#ended) return
    this.#ended = true
    this.#abortHandshake()
    this.#session.events.stop().catch(() => {})
    this.#listener.ended(error)
  }
}
