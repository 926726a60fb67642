// The connection to the local daemon. It uses one IPC connection per group membership, and one that watches the ring.
// The loss of the latter means that the daemon has exited.

import type { RingIdentity } from '../../engine/totem/types.js'
import type { EngineConnection, EngineListener } from '../core/engine-connection.js'
import type { Tracking } from '../core/event-stream.js'
import type { MemberConnection } from '../core/member-connection.js'
import type { QuorumTrackEvent } from '../core/quorum.js'
import type { ServiceAccess } from '../core/service-client.js'
import { daemonAccess } from './daemon-access.js'
import { IpcMemberConnection, type IpcMemberOptions } from './ipc-member.js'

/** The current ring, and the stream of its changes. */
export interface RingWatch {
  readonly first: { readonly ring: RingIdentity; readonly members: readonly number[] }
  readonly events: Tracking<QuorumTrackEvent>
}

export class DaemonConnection implements EngineConnection {
  readonly engine = 'daemon'
  readonly nodeId: number
  readonly configuredNodeIds: readonly number[]
  readonly services: ServiceAccess
  readonly #options: IpcMemberOptions
  readonly #listener: EngineListener
  readonly #watch: RingWatch
  readonly #members = new Set<IpcMemberConnection>()
  #ended = false

  constructor(
    options: IpcMemberOptions,
    configuredNodeIds: readonly number[],
    watch: RingWatch,
    listener: EngineListener,
  ) {
    this.nodeId = options.nodeId
    this.configuredNodeIds = configuredNodeIds
    this.services = daemonAccess(options)
    this.#options = options
    this.#listener = listener
    this.#watch = watch
  }

  /** Starts reporting ring changes to the listener. */
  start(): void {
    this.#listener.ringChanged(this.#watch.first.ring, this.#watch.first.members)
    this.#follow().then(
      () => this.#end(undefined),
      error => this.#end(error as Error),
    )
  }

  open(rung: () => void): MemberConnection {
    const member: IpcMemberConnection = new IpcMemberConnection(this.#options, () => {
      if (member.ended) this.#members.delete(member)
      rung()
    })
    this.#members.add(member)
    return member
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#members].map(member => member.closed))
    await this.#watch.events.stop()
    this.#end(undefined)
  }

  async #follow(): Promise<void> {
    for await (const event of this.#watch.events) {
      if (event.type === 'nodes') this.#listener.ringChanged(event.ring, event.members)
    }
  }

  #end(error: Error | undefined): void {
    if (this.#ended) return
    this.#ended = true
    this.#listener.ended(error)
  }
}
