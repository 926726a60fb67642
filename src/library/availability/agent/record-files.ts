// Stores the files of run records. If their folder is full, read-only or unsafe, they go to a fallback folder.
// In: the usual path of a record, which remains its name. Out: its actual path. Must not know what a record means.

import { createHash } from 'node:crypto'
import { existsSync, lstatSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'

const OWNER_ONLY = 0o700
const WRITABLE_BY_OTHERS = 0o022
const ABSENT = ['ENOENT', 'ENOTDIR', 'EACCES']

function ownUid(): number {
  return process.geteuid?.() ?? 0
}

export function runFolder(): string {
  const usual = ownUid() === 0 ? '/run/corosync-amf' : join(tmpdir(), `corosync-amf-user-${ownUid()}`)
  return process.env.COROSYNC_AMF_RUN_DIR || usual
}

/** Throws if the folder cannot be created, or if another user could write commands into it. */
export function createPrivateFolder(folder: string): string {
  mkdirSync(folder, { recursive: true, mode: OWNER_ONLY })
  // rule: run-folder-is-private
  if (!isPrivate(folder)) {
    throw new Error(`${folder} must be a directory of user ${ownUid()} that no other user can write`)
  }
  return folder
}

function isPrivate(folder: string): boolean {
  try {
    const stats = lstatSync(folder)
    return stats.isDirectory() && stats.uid === ownUid() && (stats.mode & WRITABLE_BY_OTHERS) === 0
  } catch (error) {
    if (ABSENT.includes((error as NodeJS.ErrnoException).code ?? '')) return false
    throw error
  }
}

/** The folder and its fallbacks, in the order of preference. */
function placesOf(folder: string): readonly string[] {
  const name = `corosync-amf-records-${ownUid()}-${createHash('sha256').update(resolve(folder)).digest('hex').slice(0, 16)}`
  return [folder, ...['/dev/shm', tmpdir()].filter(existsSync).map(parent => join(parent, name))]
}

function copiesOf(file: string): readonly string[] {
  const paths = placesOf(dirname(file)).map(place => join(place, basename(file)))
  return paths.filter(path => existsSync(path) && isPrivate(dirname(path)))
}

/** A copy in a fallback folder wins, because a read-only folder keeps its outdated one. */
export function findRecordFile(file: string): string | undefined {
  return copiesOf(file).at(-1)
}

export function listRecordFiles(folder: string): readonly string[] {
  return [
    ...new Set(
      placesOf(folder)
        .filter(isPrivate)
        .flatMap(place => readdirSync(place)),
    ),
  ]
}

export function removeRecordFile(file: string): void {
  for (const path of copiesOf(file).toReversed()) rmSync(path, { force: true })
}

/** Writes atomically. Throws if no folder takes the file. */
export function writeRecordFile(file: string, text: string): void {
  const reasons: string[] = []
  for (const place of placesOf(dirname(file))) {
    const path = join(place, basename(file))
    try {
      createPrivateFolder(place)
      replaceFile(path, text)
      for (const other of copiesOf(file)) if (other !== path) discard(other)
      return
    } catch (error) {
      reasons.push(`${place}: ${(error as Error).message}`)
    }
  }
  throw new Error(reasons.join('; '))
}

function replaceFile(path: string, text: string): void {
  try {
    writeFileSync(`${path}.new`, text, { mode: 0o600 })
    renameSync(`${path}.new`, path)
  } catch (error) {
    discard(`${path}.new`)
    throw error
  }
}

function discard(path: string): void {
  try {
    rmSync(path, { force: true })
  } catch {
    // The folder is read-only.
  }
}
