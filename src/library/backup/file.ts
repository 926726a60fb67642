// The backup file. In: snapshots of services. Out: one file, which is replaced atomically; and the reverse. It does not
// know what the snapshots contain. Numbers are little-endian, and `count` is an integer in a 64-bit float.
//
//   'CSBACKUP' | version u32 | file size (count) | index size u32 | index | snapshots | SHA-256 of all else
//
// Every version keeps the first three fields and the last, which distinguishes a damaged file from a newer one.

import { createHash, randomBytes } from 'node:crypto'
import { type FileHandle, open, realpath, rm, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { CsError } from '../../base/cs-errors.js'
import { renameFile, syncDirectory } from '../../base/sys/durable-files.js'
import { encodeWith, listOf, recordOf, TEXT, tryDecodeWith, U32, U53 } from '../codecs/codecs.js'
import { FieldReader, FieldWriter } from '../codecs/fields.js'
import type { ServiceSnapshot } from '../coordination/service/backup-snapshots.js'
import { BackupError, withFileErrors } from './file-system.js'

const MAGIC = Buffer.from('CSBACKUP')
const VERSION = 1
const HEADER_BYTES = 24
const CHECKSUM_BYTES = 32
/** The file is hashed in chunks of this size, so that a large file does not block the event loop. */
const CHUNK_BYTES = 1 << 20

const INDEX = recordOf({
  takenAt: U53,
  services: listOf(recordOf({ service: TEXT, featureLevel: U32, restoredAt: U53, bytes: U53 })),
})

export interface BackupContent {
  /** When the backup was taken, in microseconds since 1970. */
  readonly takenAt: number
  readonly snapshots: readonly ServiceSnapshot[]
}

/**
 * Writes a backup, and resolves when it is on disk. The file is created before `take` is called, so a wrong path fails
 * without taking any snapshots. After any error, an earlier file at `path` is unchanged.
 */
export function writeBackupFile(
  path: string,
  take: () => Promise<BackupContent>,
): Promise<BackupContent & { readonly bytes: number }> {
  return withFileErrors(`cannot write the backup ${path}`, async () => {
    const target = await realpath(path).catch(() => path)
    if ((await stat(target).catch(() => undefined))?.isFile() === false) {
      throw new BackupError(CsError.INVALID_PARAM, `cannot write the backup ${path}: it is not a regular file`)
    }
    const unfinished = `${target}.new-${randomBytes(4).toString('hex')}`
    const file = await open(unfinished, 'wx', 0o600)
    try {
      const content = await take()
      const bytes = await writeContent(file, content)
      await file.sync()
      await renameFile(unfinished, target)
      await syncDirectory(dirname(target))
      return { ...content, bytes }
    } finally {
      await rm(unfinished, { force: true })
      await file.close()
    }
  })
}

async function writeContent(file: FileHandle, { takenAt, snapshots }: BackupContent): Promise<number> {
  const services = snapshots.map(snapshot => ({ ...snapshot, bytes: snapshot.state.length }))
  const index = encodeWith(INDEX, { takenAt, services })
  const size = services.reduce((sum, { bytes }) => sum + bytes, HEADER_BYTES + index.length + CHECKSUM_BYTES)
  const header = new FieldWriter()
  header.raw(MAGIC)
  header.u32(VERSION)
  header.u53(size)
  header.bytes(index)
  const hash = createHash('sha256')
  for (const part of [header.finish(), ...snapshots.map(({ state }) => state)]) {
    for (let at = 0; at < part.length; at += CHUNK_BYTES) {
      const chunk = part.subarray(at, at + CHUNK_BYTES)
      hash.update(chunk)
      await file.writeFile(chunk)
    }
  }
  await file.writeFile(hash.digest())
  return size
}

/** Rejects with BackupError if the file is unreadable, no backup, truncated, damaged, or of a newer version. */
export function readBackupFile(path: string): Promise<BackupContent> {
  return withFileErrors(`cannot read the backup ${path}`, async () => {
    if (!(await stat(path)).isFile()) throw invalid(path, 'is not a regular file')
    const file = await open(path, 'r')
    try {
      return await readContent(file, path)
    } finally {
      await file.close()
    }
  })
}

async function readContent(file: FileHandle, path: string): Promise<BackupContent> {
  const read = async (at: number, length: number): Promise<Uint8Array> => {
    const bytes = new Uint8Array(length)
    for (let done = 0; done < length; ) {
      const { bytesRead } = await file.read(bytes, done, Math.min(length - done, CHUNK_BYTES), at + done)
      if (bytesRead === 0) throw invalid(path, 'was truncated while it was read')
      done += bytesRead
    }
    return bytes
  }
  const { size } = await file.stat()
  const header = await read(0, Math.min(size, HEADER_BYTES))
  if (!MAGIC.subarray(0, size).equals(header.subarray(0, MAGIC.length))) throw invalid(path, 'is not a backup file')
  if (size < HEADER_BYTES + CHECKSUM_BYTES) throw invalid(path, `is truncated: it has only ${size} bytes`)
  const fields = new FieldReader(header.subarray(MAGIC.length))
  const [version, written, indexBytes] = [fields.u32(), fields.u53(), fields.u32()]
  if (size < written) throw invalid(path, `is truncated: it has ${size} of ${written} bytes`)

  const end = size - CHECKSUM_BYTES
  const hash = createHash('sha256')
  for (let at = 0; at < end; at += CHUNK_BYTES) hash.update(await read(at, Math.min(CHUNK_BYTES, end - at)))
  // rule: backup-checksum
  if (!hash.digest().equals(await read(end, CHECKSUM_BYTES))) throw invalid(path, 'is damaged: its checksum is wrong')
  // rule: refuse-newer-backup
  if (version > VERSION) throw newerBackup(path, `it has version ${version}, and this release reads ${VERSION}`)

  let at = HEADER_BYTES + indexBytes
  const index = at > end ? undefined : tryDecodeWith(INDEX, await read(HEADER_BYTES, indexBytes))
  if (index === undefined || index.services.reduce((sum, { bytes }) => sum + bytes, at) !== end) {
    throw invalid(path, 'is damaged: its index does not match its content')
  }
  const snapshots: ServiceSnapshot[] = []
  for (const { bytes, ...snapshot } of index.services) {
    snapshots.push({ ...snapshot, state: await read(at, bytes) })
    at += bytes
  }
  return { takenAt: index.takenAt, snapshots }
}

function invalid(path: string, fault: string): BackupError {
  return new BackupError(CsError.MESSAGE_ERROR, `${path} ${fault}`)
}

export function newerBackup(path: string, reason: string): BackupError {
  return new BackupError(CsError.VERSION, `${path} was written by a newer release: ${reason}`)
}
