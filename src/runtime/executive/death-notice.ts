// Creates this node's run id and death notice, and hashes the notices of other nodes (docs/reference/membership.md).
// In: the routes to the members. Out: the id and the hash for the ring, and the instructions for whatever sends the
// notice after the exit.

import { createHash, randomBytes, randomInt } from 'node:crypto'
import type { LogSink } from '../../base/log-types.js'
import {
  DEATH_HASH_LENGTH,
  DEATH_NOTICE_LENGTH,
  DEATH_SECRET_LENGTH,
  nodeIdOfDeathNotice,
  writeDeathNotice,
} from '../../base/wire/death-notice.js'
import { RUN_ID_MAX, RUN_ID_MIN } from '../../base/wire/run-id.js'
import type { DrivenNode } from '../../engine/node/types.js'
import type { OwnDeathNotice } from '../../engine/totem/types.js'

/** One link: this node's address, the ring's UDP port, and the addresses of the recipients. */
export interface NoticeRoute {
  readonly from: string
  readonly port: number
  readonly to: readonly string[]
}

/**
 * The instructions for the process that sends the death notice, passed as JSON. Only add fields: after a package
 * upgrade, a newer sender reads what an older daemon wrote.
 */
export interface PreparedNotice {
  readonly pid: number
  /** The death notice datagram, in hexadecimal. */
  readonly datagram: string
  readonly routes: readonly NoticeRoute[]
}

export interface NoticeLinks {
  /** The UDP port of each link, by link number. */
  ports(): readonly number[]
  addressesOf(nodeId: number): readonly string[]
}

export function createRunId(): number {
  return randomInt(RUN_ID_MIN, RUN_ID_MAX + 1)
}

/**
 * `prepare` is called whenever the recipients may have changed; with undefined if there are none. Returns undefined,
 * with a warning, if the OpenSSL of Node.js does not allow SHA-256.
 */
export function createDeathNotice(
  nodeId: number,
  links: NoticeLinks,
  prepare: (notice: PreparedNotice | undefined) => void,
  log: LogSink,
): OwnDeathNotice | undefined {
  const datagram = writeDeathNotice(nodeId, randomBytes(DEATH_SECRET_LENGTH))
  const hash = hashOf(datagram)
  if (hash === undefined) {
    log('warning', 'TOTEM', 'Death notices are off: OpenSSL in this Node.js does not support sha256. Timeouts apply.')
    return undefined
  }
  return {
    hash,
    setRecipients(nodeIds: readonly number[]): void {
      const routes = links.ports().flatMap((port, link): NoticeRoute[] => {
        const from = links.addressesOf(nodeId)[link]
        const to = nodeIds.flatMap(other => links.addressesOf(other)[link] || [])
        return from && to.length > 0 ? [{ from, port, to }] : []
      })
      const hex = Buffer.from(datagram).toString('hex')
      prepare(routes.length === 0 ? undefined : { pid: process.pid, datagram: hex, routes })
    },
  }
}

/** Hashes a datagram that `isDeathNotice` has accepted, and passes it to the node. */
export function deliverDeathNotice(node: DrivenNode, now: number, buf: Uint8Array, off: number): void {
  const hash = hashOf(buf.subarray(off, off + DEATH_NOTICE_LENGTH))
  if (hash !== undefined) node.deathNotice?.(now, nodeIdOfDeathNotice(buf, off), hash)
}

/** Hashes a death notice. Returns undefined if the OpenSSL configuration forbids SHA-256. */
function hashOf(datagram: Uint8Array): Uint8Array | undefined {
  try {
    return createHash('sha256').update(datagram).digest().subarray(0, DEATH_HASH_LENGTH)
  } catch {
    return undefined
  }
}
