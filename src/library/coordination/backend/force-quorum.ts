// An administrator's order: a service continues without the nodes that are missing. In: its replica in this program, or
// the socket of the host that has one. Out: whether there was a need.

import { connect } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { CsError } from '../../../base/cs-errors.js'
import { ClusterError, ConnectionLostError } from '../../core/errors.js'
import type { AnyReplica } from '../../replication/replicate.js'
import { decodeFrame, encodeFrame, FrameReader, SERVER_FRAME_BYTES_MAX, type ServerFrame } from './server-frames.js'

/** How long the replicas may take to find out what is missing, and to continue. */
const ORDER_MAX_MS = 30_000
const ORDER_AGAIN_MS = 100

/** Undefined if there is no host at that place. */
export function forceQuorumOnServer(path: string, service: string): Promise<boolean | undefined> {
  return new Promise((resolve, reject) => {
    const socket = connect(path)
    const frames = new FrameReader(SERVER_FRAME_BYTES_MAX)
    let isThere = false
    socket.on('connect', () => {
      isThere = true
      socket.write(encodeFrame({ kind: 'begin', service }))
    })
    socket.on('data', chunk => {
      try {
        for (const bytes of frames.take(chunk)) {
          const frame = decodeFrame(bytes) as ServerFrame | undefined
          if (frame?.kind === 'begun') resolve(frame.isNeeded)
          else if (frame?.kind === 'failed') reject(frame.error)
        }
      } catch (error) {
        reject(new ConnectionLostError(`the host of shared services answers: ${(error as Error).message}`))
        socket.destroy()
      }
    })
    socket.on('error', () => {})
    socket.on('close', () => {
      if (isThere) reject(new ConnectionLostError('the host of shared services has ended'))
      else resolve(undefined)
    })
  })
}

/**
 * Resolves when commands are committed, with false if that took no order. Replicas that have just met find out first
 * what is missing.
 */
export async function forceReplicaQuorum(replica: AnyReplica): Promise<boolean> {
  let isOrdered = false
  for (let waitedMs = 0; waitedMs < ORDER_MAX_MS; waitedMs += ORDER_AGAIN_MS) {
    if (replica.state === 'active' || replica.state === 'closed') return isOrdered
    if (replica.begin()) isOrdered = true
    await pause(ORDER_AGAIN_MS)
  }
  const reason = replica.obstacle?.text ?? 'the replicas have not agreed on a state'
  throw new ClusterError(CsError.TRY_AGAIN, `'${replica.name}' cannot continue, in spite of the order: ${reason}`)
}
