// Forced recovery of a coordination service, which then continues without the missing nodes. In: the replica in this
// process, or the socket of the coordination server. Out: whether a recovery was needed.

import { connect } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { CsError } from '../../../base/cs-errors.js'
import { ClusterError, ConnectionLostError } from '../../core/errors.js'
import type { ReplicaDriver } from '../../replication/driver.js'
import { decodeFrame, encodeFrame, FrameReader, SERVER_FRAME_BYTES_MAX, type ServerFrame } from './server-frames.js'

/** How long the replicas may take to find out what is missing, and to continue. */
const TIMEOUT_MS = 30_000
const RETRY_MS = 100

/** Undefined if no server listens on that socket. */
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
 * Resolves when commands are committed, with false if that needed no recovery. It retries, because replicas that have
 * just joined must first find out which nodes are missing.
 */
export async function forceReplicaQuorum(driver: ReplicaDriver<unknown>): Promise<boolean> {
  let isForced = false
  for (let waitedMs = 0; waitedMs < TIMEOUT_MS; waitedMs += RETRY_MS) {
    const { algorithm } = driver
    if (algorithm.state === 'active' || algorithm.state === 'closed') return isForced
    if (algorithm.begin?.()) isForced = true
    await pause(RETRY_MS)
  }
  const reason = driver.algorithm.obstacle?.text ?? 'the replicas have not agreed on a state'
  throw new ClusterError(CsError.TRY_AGAIN, `'${driver.name}' cannot continue, in spite of the order: ${reason}`)
}
