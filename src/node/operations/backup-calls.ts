// Both ends of a backup by calls, which also works over the network (spec: calls 6). In: the replicas of the server.
// Out: a file at the client. Neither end holds more than a few parts of a snapshot in memory.

import { CsError } from '../../base/cs-errors.js'
import { traitsOf } from '../../base/service-traits.js'
import type { CallClient } from '../../connection/call-protocol/client.js'
import type { CallSession, CallTable } from '../../connection/call-protocol/session.js'
import { ClusterError } from '../../connection/core/errors.js'
import type { Timer, Timers } from '../../connection/core/timers.js'
import { checkBoolean } from '../../connection/core/validation/arguments.js'
import { defineCall } from '../../coordination/calls/define.js'
import { REPLY_PART_BYTES } from '../../coordination/calls/long-results.js'
import { ConnectionShare } from '../../coordination/calls/share.js'
import {
  closeSnapshots,
  pacedChunks,
  type ServiceSnapshot,
  type SnapshotOrigin,
  snapshotServices,
} from '../../coordination/snapshots/backup-snapshots.js'
import { snapshotDiverged } from '../../coordination/snapshots/diverged-snapshots.js'
import { clock } from '../../coordination/time/clock.js'
import type { UncoveredReplica } from '../../replication/uncovered.js'
import { type BackupInfo, writeBackupFile } from '../backup/file.js'
import { checkBackupPath } from '../backup/file-system.js'
import { type BackupOptions, configuredServices, replicasNamed } from './backup.js'
import { NO_REPLICAS, snapshotReplicas } from './backup-replicas.js'
import { isServiceUnused } from './services.js'

/** A backup that is not read for this long is dropped, because its views retain old data. */
const UNREAD_MS = 60_000
/** The parts that a client requests beyond the one that it writes. */
export const PARTS_AHEAD = 2

export interface BackupOmissions {
  readonly omitted: readonly string[]
  /** The omitted services that have no data. Absent in the replies of releases before 0.5.0. */
  readonly unused?: readonly string[] | undefined
}

interface BackupStart extends BackupOmissions {
  readonly takenAtMicros: number
  readonly snapshots: readonly SnapshotOrigin[]
  /** Absent in the replies of 0.5.0. */
  readonly uncovered?: readonly UncoveredReplica[]
}

interface BackupPart {
  readonly bytes: Uint8Array
  /** The next part starts the next snapshot. */
  readonly isLast: boolean
}

/** The one backup of a connection. */
class ServedBackup {
  readonly #timers: Timers
  #snapshots: readonly ServiceSnapshot[] = []
  #parts: AsyncGenerator<BackupPart> | undefined
  #timer: Timer | undefined

  static of(session: CallSession): ServedBackup {
    return session.state('backup', () => new ServedBackup(session.cluster.context.timers))
  }

  private constructor(timers: Timers) {
    this.#timers = timers
  }

  start(snapshots: readonly ServiceSnapshot[]): void {
    this.close()
    this.#snapshots = snapshots
    this.#parts = partsOf(snapshots)
    this.#extend()
  }

  async read(): Promise<BackupPart> {
    const parts = this.#parts
    this.#extend()
    const next = await parts?.next()
    if (next?.done === false && parts === this.#parts) return next.value
    const reason = `it was not started, is complete, or was not read for ${UNREAD_MS} ms`
    throw new ClusterError(CsError.BAD_HANDLE, `this connection has no backup: ${reason}`)
  }

  #extend(): void {
    this.#timer?.cancel()
    this.#timer = this.#timers.after(UNREAD_MS, () => this.close()).unref()
  }

  close(): void {
    this.#timer?.cancel()
    closeSnapshots(this.#snapshots)
    this.#snapshots = []
    this.#parts = undefined
  }
}

async function* partsOf(snapshots: readonly ServiceSnapshot[]): AsyncGenerator<BackupPart> {
  for (const { state } of snapshots) {
    let leftBytes = state.byteLength
    let part = new Uint8Array()
    let size = 0
    for await (const chunk of pacedChunks(state)) {
      if (size + chunk.length > part.length) {
        if (size > 0) yield { bytes: part.subarray(0, size), isLast: false }
        part = new Uint8Array(Math.max(chunk.length, Math.min(leftBytes, REPLY_PART_BYTES)))
        size = 0
      }
      part.set(chunk, size)
      size += chunk.length
      leftBytes -= chunk.length
    }
    yield { bytes: part.subarray(0, size), isLast: true }
  }
}

export const BACKUP_CALLS: CallTable = {
  ...defineCall<BackupOptions>('backup.start', {
    optional: { diverged: checkBoolean },
    async run({ diverged }, { session }): Promise<BackupStart> {
      const { cluster, credential } = session
      if (credential === undefined) await session.authorize('amf')
      const all = await configuredServices(cluster)
      const names = all.filter(name => credential === undefined || !traitsOf(name).isPrivileged)
      const replicas = await replicasNamed(cluster, names)
      const { snapshots: ofApplications, uncovered } = diverged ? NO_REPLICAS : await snapshotReplicas(cluster)
      const snapshots = [...ofApplications]
      try {
        snapshots.unshift(...(diverged ? snapshotDiverged(replicas) : await snapshotServices(replicas)))
        ServedBackup.of(session).start(snapshots)
      } catch (error) {
        closeSnapshots(snapshots)
        throw error
      }
      const omitted = all.filter(name => !names.includes(name))
      return {
        takenAtMicros: clock(),
        snapshots: snapshots.map(({ state: _, ...origin }) => origin),
        omitted,
        uncovered,
        unused: omitted.filter(name => isServiceUnused(cluster, name)),
      }
    },
  }),
  ...defineCall('backup.read', {
    async run(_, { session }) {
      const share = ConnectionShare.of(session)
      await share.turn()
      const part = ServedBackup.of(session).read()
      await share.holdTurns(part.then(() => {}))
      return part
    },
  }),
}

export async function backupByCalls(
  server: Pick<CallClient, 'call'>,
  path: string,
  { diverged }: BackupOptions = {},
): Promise<BackupInfo & BackupOmissions> {
  checkBackupPath(path)
  let omissions: BackupOmissions & Pick<BackupInfo, 'uncovered'> = { omitted: [], uncovered: [] }
  const info = await writeBackupFile(path, async sink => {
    // Older servers refuse the argument.
    const start = await server.call<BackupStart>('backup.start', diverged ? { diverged } : {})
    omissions = { omitted: start.omitted, unused: start.unused, uncovered: start.uncovered ?? [] }
    sink.start(start.snapshots.map(({ service }) => service))
    const nextPart = partReader(server)
    for (const origin of start.snapshots) await sink.add(origin, readSnapshot(nextPart))
    return start.takenAtMicros
  })
  return { ...info, ...omissions }
}

/** Asks for parts ahead, so that the server, the network and the disk work at the same time. */
function partReader(server: Pick<CallClient, 'call'>): () => Promise<BackupPart> {
  const requested: Promise<BackupPart>[] = []
  return (): Promise<BackupPart> => {
    while (requested.length <= PARTS_AHEAD) {
      const part = server.call<BackupPart>('backup.read')
      // The calls beyond the last part fail, and are never awaited.
      part.catch(() => {})
      requested.push(part)
    }
    return requested.shift()!
  }
}

async function* readSnapshot(nextPart: () => Promise<BackupPart>): AsyncGenerator<Uint8Array> {
  for (;;) {
    const { bytes, isLast } = await nextPart()
    if (bytes.length > 0) yield bytes
    if (isLast) return
  }
}
