// Prepares a locked directory for a replica: creates, migrates or replaces it, and makes sure that everything it
// reports is on disk. A step that a crash interrupts is repeated at the next start.

import { CsError } from '../../base/cs-errors.js'
import { ReplicaFilesError } from '../../connection/core/errors.js'
import type { ImageSource } from '../consensus/journal.js'
import { type ReplicaId, sameReplica } from '../consensus/replica-id.js'
import { compareTerms, NO_TERM } from '../consensus/term.js'
import { Damage, parseFile } from './damage.js'
import {
  DAMAGED_PREFIX,
  fileNumber,
  IDENTITY_FILE,
  isDataFile,
  isTemporary,
  listedFiles,
  MANIFEST_FILE,
  OUTDATED_FILE,
  PROMISE_FILE,
  REPLACING_FILE,
} from './file-names.js'
import { isNearlyFull, type StorageFiles, writeFile } from './files.js'
import { KeptFiles, type KeptFilesOptions } from './kept-files.js'
import { persistLog, type ResumableLog, resumableLog } from './log-file.js'
import { migrate } from './migration.js'
import { decodeCopies, latestCopy, MirroredRecord } from './mirrored-record.js'
import { type FoundFiles, readFiles } from './read-files.js'
import {
  decodeIdentity,
  encodeIdentity,
  type Identity,
  MANIFEST,
  type Manifest,
  PROMISE,
  type RecordCodec,
} from './records.js'
import { reinstate } from './reinstate.js'
import { writeImage } from './state-file.js'
import { hasUnrecordedDivergence } from './unrecorded-divergence.js'
import type { VolumeFiles } from './volume-files.js'

export interface RecoveryOptions {
  /** The name of the state. */
  readonly name: string
  /** The id of the replica that is starting. */
  readonly self: ReplicaId
  /** True if the replica syncs its writes to disk. */
  readonly isSynced: boolean
  /** Sets damaged files aside and starts without a state, instead of refusing the directory. */
  readonly replacesDamaged?: boolean
  /** Accepts the directory of another node id. The replica must then vote under an id of its own. */
  readonly mayHaveMoved?: boolean
  /** A larger state is loaded in steps after the start, which needs a state machine with `restoreInSteps`. */
  readonly inlineBytes?: number | undefined
  /** The files, if they share their volume with those of other services. */
  readonly space?: VolumeFiles | undefined
  readonly log?: NonNullable<KeptFilesOptions['log']>
}

export interface Recovered extends FoundFiles {
  readonly directoryId: ReplicaId
  /** The log file to continue. The manifest on disk lists it as closed. */
  readonly resumable: ResumableLog | undefined
  readonly kept: KeptFiles
}

/** Preallocated space up to this size is kept even if no reserve is known. */
const SHORT_TAIL_BYTES = 256 << 10

const EMPTY: Manifest = { state: 0, logs: [], closed: undefined, unreadable: undefined, isDamaged: false }

/** Throws a ReplicaFilesError if the directory is damaged, of another state or node, or of a later release. */
export async function recover(files: StorageFiles, options: RecoveryOptions): Promise<Recovered> {
  const { path } = files
  try {
    return await recoverIntact(files, options)
  } catch (error) {
    if (!(error instanceof Damage)) throw error
    if (!options.replacesDamaged) {
      throw new ReplicaFilesError(
        CsError.FAILED_OPERATION,
        `${path}/${error.message}. Move ${path} away, and start the replica again: it gets the state from the others.`,
      )
    }
    options.log?.(
      'error',
      `${path}/${error.message}. The replica '${options.name}' keeps its files as ${path}/${DAMAGED_PREFIX}*, and ` +
        'does not vote until it has received the state from the other nodes.',
    )
    await replaceDamaged(files, { directoryId: options.self, name: options.name })
    return recover(files, { ...options, replacesDamaged: false })
  }
}

async function recoverIntact(files: StorageFiles, options: RecoveryOptions): Promise<Recovered> {
  if (await reinstate(files, options)) {
    options.log?.(
      'notice',
      `The files ${files.path}/${DAMAGED_PREFIX}* are intact, and the replica '${options.name}' uses them again. ` +
        'An earlier release had set them aside, because it could not read the term of a ring with a very high number.',
    )
  }
  const names = await files.list()
  // rule: damage-outlasts-crash
  if (names.includes(REPLACING_FILE)) throw new Damage(`${REPLACING_FILE} shows that damage was found before`)
  let identity: Identity = { directoryId: options.self, name: options.name }
  if (names.includes(IDENTITY_FILE)) {
    const stored = await parseFile(files, IDENTITY_FILE, decodeIdentity)
    if (stored === undefined) throw Damage.at(IDENTITY_FILE, 0)
    checkIdentity(files, stored, options)
    identity = stored
    if (stored.version === 1) {
      await migrate(files, options.isSynced)
      await writeIdentity(files, identity)
      options.log?.('notice', `${files.path} was migrated to version 2 of the format. Older releases cannot read it.`)
    }
  } else if (/* rule: missing-identity-is-damage */ await isUnused(files, names)) await create(files, identity, EMPTY)
  else throw Damage.missing(IDENTITY_FILE)

  const found = await readFiles(files, options.inlineBytes)
  const { promise, manifest, unclosed } = found
  await promise.repair()
  await manifest.repair()
  // Locks commit before their entries are written, so a crash could otherwise leave the record beside an outdated log.
  // rule: start-withdraws-clean-stop
  if (manifest.found.cleanStop !== undefined) await manifest.write({ ...manifest.found, cleanStop: undefined })
  // Do not rewrite the log if its last batch is unreadable: the batch before it is already on disk, and the damaged one
  // must stay detectable until the manifest records its term and index.
  // rule: rewrite-last-batch
  if (unclosed !== undefined && unclosed.tail.kind !== 'unreadable') await persistLog(files, unclosed.log)
  const kept = new KeptFiles(files, options)
  await kept.recover(names, manifest.found)
  const listed = new Set(listedFiles(manifest.found))
  for (const name of names) {
    if (isTemporary(name) || (fileNumber(name) !== undefined && !listed.has(name))) await files.remove(name)
  }
  const resumable = await reuseLastLog(files, found, options)
  report(files, found, options)
  const { directoryId } = identity
  const saved = hasUnrecordedDivergence(files.path, directoryId) ? { ...found.saved, hasDiverged: true } : found.saved
  return { ...found, saved, directoryId, resumable, kept }
}

/**
 * On a full volume, returns the last log file, so that the start needs no new one. If there never was a reserve, it
 * frees the preallocated end of that file instead: there is no other room for the image after a clear.
 */
async function reuseLastLog(
  files: StorageFiles,
  { saved, manifest, length, lastLog, unclosed }: FoundFiles,
  { isSynced, space }: RecoveryOptions,
): Promise<ResumableLog | undefined> {
  if (lastLog === undefined || unclosed?.tail.kind === 'unreadable' || !(await isNearlyFull(files))) return undefined
  const { name, size, end } = lastLog
  // A crash may leave either change of the tail incomplete.
  if (unclosed !== undefined) await manifest.write({ ...manifest.found, closed: { length, committed: 0 } })
  const keepsTail = isSynced && saved.unreadable === undefined && (space?.hasReserve ?? size - end <= SHORT_TAIL_BYTES)
  const resumable = keepsTail ? await resumableLog(files, lastLog, length) : undefined
  if (resumable !== undefined || size === end) return resumable
  const file = await files.open(name)
  await file.truncate(end).finally(() => file.close())
  return undefined
}

function report(
  { path }: StorageFiles,
  { saved, promise, manifest, unclosed }: FoundFiles,
  { log }: RecoveryOptions,
): void {
  for (const { name, hadBadCopy } of [promise, manifest]) {
    if (hadBadCopy) log?.('warning', `One of the two copies in ${path}/${name} was torn or damaged, and is repaired.`)
  }
  if (unclosed?.tail.kind === 'unfinished') {
    log?.('notice', `The last write to ${path}/${unclosed.log.name} was not finished, and is ignored.`)
  }
  if (saved.unreadable !== undefined) {
    log?.(
      'warning',
      `The last write to ${path} is unreadable: it was torn by a crash, or damaged later. The replica takes these ` +
        'entries from another node, or drops them once it is certain that they were not committed.',
    )
  }
}

function checkIdentity(
  files: StorageFiles,
  { directoryId, name }: Identity,
  { self, name: own, mayHaveMoved }: RecoveryOptions,
): void {
  if (name !== own) {
    throw new ReplicaFilesError(CsError.INVALID_PARAM, `${files.path} belongs to the state '${name}', not '${own}'`)
  }
  // rule: refuse-copied-directory
  if (directoryId.nodeId !== self.nodeId && !mayHaveMoved) {
    throw new ReplicaFilesError(
      CsError.INVALID_PARAM,
      `${files.path} belongs to node ${directoryId.nodeId}, and this is node ${self.nodeId}. Each node needs a directory of ` +
        'its own, and must not get a copy.',
    )
  }
}

/** True if a directory without an identity holds at most what an interrupted `create` leaves. */
async function isUnused(files: StorageFiles, names: readonly string[]): Promise<boolean> {
  if (names.some(name => fileNumber(name) !== undefined)) return false
  const read = async <T>(name: string, codec: RecordCodec<T>): Promise<T | undefined> =>
    names.includes(name) ? parseFile(files, name, bytes => latestCopy(decodeCopies(bytes, codec))?.value) : undefined
  const { state, isDamaged } = (await read(MANIFEST_FILE, MANIFEST)) ?? EMPTY
  return state === 0 && !isDamaged && compareTerms((await read(PROMISE_FILE, PROMISE)) ?? NO_TERM, NO_TERM) === 0
}

async function create(files: StorageFiles, identity: Identity, manifest: Manifest): Promise<void> {
  await MirroredRecord.create(files, PROMISE_FILE, PROMISE, NO_TERM)
  await MirroredRecord.create(files, MANIFEST_FILE, MANIFEST, manifest)
  await writeIdentity(files, identity)
}

/** Completes a creation or a migration. All other files reach the disk before the identity does. */
export async function writeIdentity(files: StorageFiles, identity: Identity): Promise<void> {
  await writeFile(files, `${IDENTITY_FILE}.new`, [encodeIdentity(identity)])
  await files.syncNames()
  await files.rename(`${IDENTITY_FILE}.new`, IDENTITY_FILE)
  await files.syncNames()
}

/** True if a reclaimed directory has no identity. Throws if it has that of another replica. */
export async function lacksIdentity(files: StorageFiles, { directoryId }: Identity): Promise<boolean> {
  if (!(await files.list()).includes(IDENTITY_FILE)) return true
  const stored = await parseFile(files, IDENTITY_FILE, decodeIdentity)
  // rule: spare-other-replica
  if (stored !== undefined && !sameReplica(stored.directoryId, directoryId)) {
    throw new Error(`${files.path} holds the files of another replica now`)
  }
  return stored === undefined
}

/** Sets damaged files aside and creates an empty directory. Only the latest damaged set that had a state is kept. */
async function replaceDamaged(files: StorageFiles, identity: Identity): Promise<void> {
  const before = await files.list()
  if (!before.includes(REPLACING_FILE)) {
    if (before.some(name => fileNumber(name) !== undefined)) {
      for (const name of before) {
        if (name.startsWith(DAMAGED_PREFIX) && isDataFile(name.slice(DAMAGED_PREFIX.length))) await files.remove(name)
      }
      await files.syncNames()
    }
    await writeFile(files, REPLACING_FILE, [])
  }
  await files.syncNames()
  const names = await files.list()
  for (const name of names.filter(isDataFile)) {
    // The next image needs the space of an unfinished one.
    const isOutdated = /* rule: unfinished-image-frees-its-space */ names.includes(OUTDATED_FILE)
    if ((isOutdated && fileNumber(name) !== undefined) || names.includes(DAMAGED_PREFIX + name))
      await files.remove(name)
    else await files.rename(name, DAMAGED_PREFIX + name)
  }
  await files.syncNames()
  // rule: replacement-is-marked
  await create(files, identity, { ...EMPTY, isDamaged: true })
  await files.remove(REPLACING_FILE)
}

/** Fills an empty directory with a state. If a crash interrupts this, the directory counts as damaged. */
export async function createWithImage(
  files: StorageFiles,
  identity: Identity,
  { length, image }: { readonly length: number; readonly image: ImageSource },
): Promise<void> {
  const [other] = await files.list()
  // rule: image-needs-empty-directory
  if (other !== undefined) {
    throw new ReplicaFilesError(CsError.EXIST, `${files.path} is not empty: it contains '${other}'`)
  }
  try {
    await writeImage(files, 1, length, image)
    await create(files, identity, { ...EMPTY, state: 1, closed: { length, committed: 0 }, isCompared: true })
  } catch (error) {
    // Remove the partial files, so that the caller can try again.
    for (const name of await files.list()) if (isDataFile(name) || isTemporary(name)) await files.remove(name)
    throw error
  }
}
