// Questions to a running node that change nothing: which ring keys it has, and whether the cluster counts a disk. In:
// `inquiry` and `standing` messages. Out: the replies of this node, and the keys of its peers. Without encryption a
// node neither asks nor replies. Releases before 0.5.0 never reply.

import { hkdfSync, randomUUID } from 'node:crypto'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { settledWithin } from '../../connection/core/validation/wait-options.js'
import type { RecordedDirectories } from '../../replication/machine/types.js'
import { diskReportOf } from './disks.js'
import type { MessageOfKind } from './messages.js'
import { findNode, type NodeList } from './node-list.js'

/** It must not change: nodes and tools of different releases compare fingerprints. */
const FINGERPRINT_LABEL = 'corosync-ts key fingerprint'
const FINGERPRINT_BYTES = 8
/** How long the members of the ring have to report their keys, and how often they are asked. */
const KEYS_MS = 1500
const REPEAT_MS = 300
/** At most this many inquiries wait for the committed list. Further ones are dropped, and their senders repeat them. */
const READING_MAX = 8

export type InquiryReply = MessageOfKind<'standing'>

export interface InquiryParts {
  /** The current key, and the next one if there is any. Empty without encryption. */
  readonly keys: readonly Uint8Array[]
  list(): NodeList
  directories(): RecordedDirectories | undefined
  /** Resolves with true once this node has everything that was committed before the call. */
  catchUp(): Promise<boolean>
  sendTo(nodeId: number, inquiry: MessageOfKind<'inquiry'>): void
}

/** A one-way digest under a label of its own, so it is independent of every key that is derived for encryption. */
export function keyFingerprint(key: Uint8Array): string {
  return Buffer.from(hkdfSync('sha256', key, '', FINGERPRINT_LABEL, FINGERPRINT_BYTES)).toString('hex')
}

export class Inquiries {
  readonly #cluster: ClusterHandle
  readonly #parts: InquiryParts
  readonly #listeners = new Map<string, (standing: InquiryReply) => void>()
  readonly #reading = new Set<string>()

  constructor(cluster: ClusterHandle, parts: InquiryParts) {
    this.#cluster = cluster
    this.#parts = parts
  }

  get #fingerprints(): string[] {
    return this.#parts.keys.map(keyFingerprint)
  }

  /** The fingerprints of this node and of the members of its ring that reply, by node id. */
  async ringKeys(): Promise<ReadonlyMap<number, readonly string[]>> {
    const { nodeId: self, context, members } = this.#cluster
    const found = new Map([[self, this.#fingerprints]])
    if (this.#parts.keys.length === 0) return found
    const request = randomUUID()
    const silent = (): readonly number[] => members.filter(nodeId => !found.has(nodeId))
    const complete = new Promise<void>(resolve => {
      this.#listeners.set(request, ({ nodeId, keys }) => {
        found.set(nodeId, [...keys])
        if (silent().length === 0) resolve()
      })
    })
    for (let waited = 0; waited < KEYS_MS && silent().length > 0 && !context.departure.isClosed; waited += REPEAT_MS) {
      for (const nodeId of silent()) this.#parts.sendTo(nodeId, { kind: 'inquiry', request, subject: 0 })
      await settledWithin(REPEAT_MS, complete)
    }
    this.#listeners.delete(request)
    return found
  }

  async receive(
    message: MessageOfKind<'inquiry' | 'standing'>,
    reply: (standing: InquiryReply) => void,
  ): Promise<void> {
    const { request } = message
    if (message.kind === 'standing') return this.#listeners.get(request)?.(message)
    const { subject } = message
    if (this.#parts.keys.length === 0) return
    let isCurrent = false
    if (subject !== 0) {
      if (this.#reading.has(request) || this.#reading.size >= READING_MAX) return
      this.#reading.add(request)
      isCurrent = await this.#parts.catchUp().finally(() => this.#reading.delete(request))
      if (this.#cluster.context.departure.isClosed) return
    }
    const list = this.#parts.list()
    const directories = subject === 0 ? undefined : this.#parts.directories()
    reply({
      kind: 'standing',
      request,
      nodeId: this.#cluster.nodeId,
      keys: this.#fingerprints,
      isCurrent,
      id: list.id,
      isListed: findNode(list, subject) !== undefined,
      report: directories && diskReportOf(directories, nodeId => nodeId === subject),
    })
  }
}
