// The backup file. In: snapshots of services and replicas. Out: one file, which is replaced atomically; and the
// reverse. It does not read the snapshots. Numbers are little-endian, and `count` is an integer in a 64-bit float.
//
//   'CSBACKUP' | version u32 | file size (count) | index size u32 | index | snapshots | SHA-256 of all else
//
// Every version keeps the first three fields and the last, which distinguishes a damaged file from a newer one.

import { createHash, randomBytes } from 'node:crypto'
import { dirname } from 'node:path'
import { CsError } from '../../base/cs-errors.js'
import { type DiskFile, disk } from '../../base/sys/disk.js'
import { isSyncDue, renameFile, syncDirectory } from '../../base/sys/durable-files.js'
import { markUnfinished } from '../../base/sys/unfinished-files.js'
import { encodeWith, listOf, recordOf, TEXT, tryDecodeWith, U32, U53 } from '../../connection/codecs/codecs.js'
import { FieldReader, FieldWriter } from '../../connection/codecs/fields.js'
import type { SnapshotOrigin, SnapshotSink } from '../../coordination/snapshots/backup-snapshots.js'
import { dateOf } from '../../coordination/time/clock.js'
import type { UncoveredReplica } from '../../replication/uncovered.js'
import { BackupError, withFileErrors } from './file-system.js'
import { replicaOfEntry } from './saved-replicas.js'

const MAGIC = Buffer.from('CSBACKUP')
const VERSION = 1
const HEADER_BYTES = 24
const CHECKSUM_BYTES = 32
/** Hashing this much takes about a millisecond. */
const CHUNK_BYTES = 512 << 10

const INDEX = recordOf({
  takenAt: U53,
  services: listOf(recordOf({ service: TEXT, featureLevel: U32, restoredAt: U53, bytes: U53 })),
})

/** The result of `cluster.backup()`. */
export interface BackupInfo {
  /** When the backup was taken. */
  readonly takenAt: Date
  /** The size of the backup file, in bytes. */
  readonly bytes: number
  /** The names of the services in the file. */
  readonly services: readonly string[]
  /** The names of the replicas of `replicate()` in the file. */
  readonly replicas: readonly string[]
  /** The replicas that are known and not in the file, such as those of another process. */
  readonly uncovered: readonly UncoveredReplica[]
}

type WrittenFile = Omit<BackupInfo, 'uncovered'>

type IndexEntry = SnapshotOrigin & { readonly bytes: number }

/** Its chunks can be read once, while the file is open. Each is valid until the next one is requested. */
export type SavedSnapshot = IndexEntry & { readonly chunks: AsyncIterable<Uint8Array> }

/** Passes the snapshots to the sink, and resolves with their time in microseconds since 1970. */
type TakeSnapshots = (sink: SnapshotSink) => Promise<number>

export interface BackupContent {
  /** When the backup was taken, in microseconds since 1970. */
  readonly takenAt: number
  readonly snapshots: readonly SavedSnapshot[]
}

/**
 * Writes a backup, and resolves when it is on disk. The file is created before `take` is called, so a wrong path fails
 * without taking any snapshots. After any error, an earlier file at `path` is unchanged.
 */
export function writeBackupFile(path: string, take: TakeSnapshots): Promise<WrittenFile> {
  return withFileErrors(`cannot write the backup ${path}`, async () => {
    const target = await disk.realpath(path).catch(() => path)
    if ((await disk.stat(target).catch(() => undefined))?.isFile === false) {
      throw new BackupError(CsError.INVALID_PARAM, `cannot write the backup ${path}: it is not a regular file`)
    }
    const unfinished = `${target}.new-${randomBytes(4).toString('hex')}`
    const unmark = markUnfinished(unfinished)
    const file = await disk.open(unfinished, 'wx+', 0o600).catch(error => {
      unmark()
      throw error
    })
    try {
      const info = await writeContent(file, path, take)
      await file.sync()
      await renameFile(unfinished, target)
      await syncDirectory(dirname(target))
      return info
    } finally {
      await disk.rm(unfinished, { force: true }).finally(unmark)
      await file.close()
    }
  })
}

/** The sizes are known last, so the header follows the snapshots, and the checksum needs a second pass. */
async function writeContent(file: DiskFile, path: string, take: TakeSnapshots): Promise<WrittenFile> {
  const services: IndexEntry[] = []
  let [start, end] = [0, 0]
  const takenAt = await take({
    start: names => {
      start = encodeHeader(
        0,
        0,
        names.map(service => ({ service, featureLevel: 0, restoredAt: 0, bytes: 0 })),
      ).length
      end = start
    },
    add: async ({ service, featureLevel, restoredAt }, chunks) => {
      const first = end
      for await (const chunk of chunks) {
        await file.write(chunk, end)
        if (isSyncDue(end, chunk.length)) await file.datasync()
        end += chunk.length
      }
      services.push({ service, featureLevel, restoredAt, bytes: end - first })
    },
  })
  const bytes = end + CHECKSUM_BYTES
  const header = encodeHeader(bytes, takenAt, services)
  if (header.length !== start) throw invalid(path, 'was not written: the snapshots are not those that were requested')
  await file.write(header, 0)
  await file.write(await checksumOf(file, path, end), end)
  const names = services.map(({ service }) => service)
  return {
    takenAt: dateOf(takenAt),
    bytes,
    services: names.filter(name => replicaOfEntry(name) === undefined),
    replicas: names.flatMap(name => replicaOfEntry(name) ?? []),
  }
}

function encodeHeader(size: number, takenAt: number, services: readonly IndexEntry[]): Uint8Array {
  const header = new FieldWriter()
  header.raw(MAGIC)
  header.u32(VERSION)
  header.u53(size)
  header.bytes(encodeWith(INDEX, { takenAt, services }))
  return header.finish()
}

async function checksumOf(file: DiskFile, path: string, end: number): Promise<Buffer> {
  const hash = createHash('sha256')
  for await (const chunk of readChunks(file, path, 0, end)) hash.update(chunk)
  return hash.digest()
}

/** A chunk is valid until the next one is requested. The disk reads that one meanwhile, into a second buffer. */
async function* readChunks(file: DiskFile, path: string, start: number, end: number): AsyncGenerator<Uint8Array> {
  const buffers = [0, 1].map(() => new Uint8Array(Math.min(CHUNK_BYTES, end - start)))
  const readFrom = (at: number): Promise<Uint8Array> => {
    const chunk = readExactly(file, path, at, Math.min(CHUNK_BYTES, end - at), buffers.reverse()[0])
    // The caller may stop before it gets this chunk.
    chunk.catch(() => {})
    return chunk
  }
  for (let at = start, next = readFrom(at); at < end; ) {
    const chunk = await next
    at += chunk.length
    next = readFrom(at)
    yield chunk
  }
}

async function readExactly(
  file: DiskFile,
  path: string,
  at: number,
  length: number,
  buffer?: Uint8Array,
): Promise<Uint8Array> {
  const bytes = await withFileErrors(`cannot read the backup ${path}`, () => file.read(at, length, buffer))
  if (bytes.length < length) throw invalid(path, 'was truncated while it was read')
  return bytes
}

/**
 * Verifies a backup, and keeps it open during `use`. Rejects with BackupError if the file is unreadable, no backup,
 * truncated, damaged, or of a newer version.
 */
export function readBackupFile<T>(path: string, use: (content: BackupContent) => Promise<T>): Promise<T> {
  return withFileErrors(`cannot read the backup ${path}`, async () => {
    if (!(await disk.stat(path)).isFile) throw invalid(path, 'is not a regular file')
    const file = await disk.open(path, 'r')
    try {
      return await use(await readContent(file, path))
    } finally {
      await file.close()
    }
  })
}

async function readContent(file: DiskFile, path: string): Promise<BackupContent> {
  const read = (at: number, length: number): Promise<Uint8Array> => readExactly(file, path, at, length)
  const { size } = await file.stat()
  const header = await read(0, Math.min(size, HEADER_BYTES))
  if (!MAGIC.subarray(0, size).equals(header.subarray(0, MAGIC.length))) throw invalid(path, 'is not a backup file')
  if (size < HEADER_BYTES + CHECKSUM_BYTES) throw invalid(path, `is truncated: it has only ${size} bytes`)
  const fields = new FieldReader(header.subarray(MAGIC.length))
  const [version, written, indexBytes] = [fields.u32(), fields.u53(), fields.u32()]
  if (size < written) throw invalid(path, `is truncated: it has ${size} of ${written} bytes`)

  const end = size - CHECKSUM_BYTES
  const checksum = await checksumOf(file, path, end)
  // rule: backup-checksum
  if (!checksum.equals(await read(end, CHECKSUM_BYTES))) throw invalid(path, 'is damaged: its checksum is wrong')
  // rule: refuse-newer-backup
  if (version > VERSION) throw newerBackup(path, `it has version ${version}, and this release reads ${VERSION}`)

  let at = HEADER_BYTES + indexBytes
  const index = at > end ? undefined : tryDecodeWith(INDEX, await read(HEADER_BYTES, indexBytes))
  if (index === undefined || index.services.reduce((sum, { bytes }) => sum + bytes, at) !== end) {
    throw invalid(path, 'is damaged: its index does not match its content')
  }
  const snapshots = index.services.map(entry => {
    at += entry.bytes
    return { ...entry, chunks: readChunks(file, path, at - entry.bytes, at) }
  })
  return { takenAt: index.takenAt, snapshots }
}

function invalid(path: string, fault: string): BackupError {
  return new BackupError(CsError.MESSAGE_ERROR, `${path} ${fault}`)
}

export function newerBackup(path: string, reason: string): BackupError {
  return new BackupError(CsError.VERSION, `${path} was written by a newer release: ${reason}`)
}
