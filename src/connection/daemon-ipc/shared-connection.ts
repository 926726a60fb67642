// Lets the channels of one cluster handle share IPC connections, each of which takes 3 MiB of shared memory. In: the
// requests of memberships. Out: each one's events. base/wire/cpg-slots-ipc.ts has the format.

import { CsError } from '../../base/cs-errors.js'
import { Errno } from '../../base/sys/errno.js'
import { bareRequest, CpgRequest } from '../../base/wire/cpg-ipc.js'
import { CPG_SLOTS_MAX, readCpgSlot, setCpgSlot } from '../../base/wire/cpg-slots-ipc.js'
import type { IpcClient } from '../../runtime/ipc/client.js'
import { answerCode, pause, RETRY_MAX_MS, type ServiceListener } from '../core/service-client.js'
import { U32_MAX } from '../core/validation/arguments.js'
import { type DaemonAccessOptions, openConnection } from './daemon-access.js'

/** The part of a connection that a membership uses. */
export type MemberLink = Pick<IpcClient, 'maxMessage' | 'isThrottled' | 'request' | 'post' | 'close'>

export class SharedConnections {
  readonly #options: DaemonAccessOptions
  readonly #hasSlots: () => Promise<boolean>
  #current: SharedConnection | undefined
  #opening: Promise<SharedConnection | undefined> | undefined

  /** `hasSlots` asks the daemon, which may be another one each time. */
  constructor(options: DaemonAccessOptions, hasSlots: () => Promise<boolean>) {
    this.#options = options
    this.#hasSlots = hasSlots
  }

  /** Opens a slot. Undefined if the daemon has none. Rejects with ConnectionError. */
  async open(listener: ServiceListener): Promise<MemberLink | undefined> {
    while (!this.#current?.hasRoom) {
      this.#opening ??= this.#connect()
      if ((await this.#opening) === undefined) return undefined
    }
    return this.#current.open(listener)
  }

  async #connect(): Promise<SharedConnection | undefined> {
    try {
      this.#current = (await this.#hasSlots()) ? await SharedConnection.connect(this.#options) : undefined
      return this.#current
    } finally {
      this.#opening = undefined
    }
  }
}

class SharedConnection {
  readonly #client: IpcClient
  /** The open slots. The connection closes with the last of them. */
  readonly #listeners = new Map<number, ServiceListener>()
  /** Closed slots that the daemon may still count. */
  #closingSlots = 0
  #lastSlot = 0
  #isClosed = false

  static async connect(options: DaemonAccessOptions): Promise<SharedConnection> {
    let shared: SharedConnection | undefined
    const client = await openConnection('cpg', options, {
      event: (buf, off, len) => {
        if (shared !== undefined) shared.#listeners.get(readCpgSlot(buf, off))?.event(buf, off, len)
      },
      lost: error => {
        if (shared === undefined) return
        shared.#isClosed = true
        for (const listener of shared.#listeners.values()) listener.lost(error)
      },
    })
    shared = new SharedConnection(client)
    return shared
  }

  private constructor(client: IpcClient) {
    this.#client = client
  }

  get hasRoom(): boolean {
    return !this.#isClosed && this.#listeners.size + this.#closingSlots < CPG_SLOTS_MAX && this.#lastSlot < U32_MAX
  }

  open(listener: ServiceListener): MemberLink {
    const client = this.#client
    const slot = ++this.#lastSlot
    this.#listeners.set(slot, listener)
    return {
      maxMessage: client.maxMessage,
      get isThrottled(): boolean {
        return client.isThrottled
      },
      request: (head, ...rest) => client.request(setCpgSlot(head, slot), ...rest),
      post: (head, body, threshold) => client.post(setCpgSlot(head, slot), body, threshold),
      close: () => this.#close(slot),
    }
  }

  async #close(slot: number): Promise<void> {
    if (!this.#listeners.delete(slot)) return
    if (this.#listeners.size === 0) {
      this.#isClosed = true
      this.#client.close()
    }
    // No disconnection ends this membership, so the request is repeated while the ring is busy.
    const isRefused = (): Promise<boolean> =>
      this.#client.request(setCpgSlot(bareRequest(CpgRequest.finalize), slot)).then(
        response => answerCode(response) === CsError.TRY_AGAIN,
        error => error.errno === Errno.ENOBUFS,
      )
    this.#closingSlots++
    while (await isRefused()) await pause(RETRY_MAX_MS)
    this.#closingSlots--
  }
}
