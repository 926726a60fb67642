// Stores the files of run records. If their folder is full, read-only or unsafe, they go to a fallback folder.
// In: the usual path of a record, which remains its name. Out: its actual path. Must not know what a record means.

import { createHash } from 'node:crypto'
import { basename, dirname, join, resolve } from 'node:path'
import { type Host, perHost } from '../host/host.js'

const OWNER_ONLY = 0o700
const WRITABLE_BY_OTHERS = 0o022
const ABSENT = ['ENOENT', 'ENOTDIR', 'EACCES']
/** The files that this process has last written to their usual folder. A rewrite need not search for other copies. */
const inUsualFolder = perHost(() => new Set<string>())

export function runFolder(host: Host): string {
  const usual = host.uid() === 0 ? '/run/corosync-amf' : join(host.tmpdir(), `corosync-amf-user-${host.uid()}`)
  return host.env.COROSYNC_AMF_RUN_DIR || usual
}

/** Throws if the folder cannot be created, or if another user could write commands into it. */
export function createPrivateFolder(host: Host, folder: string): string {
  host.files.mkdirSync(folder, { recursive: true, mode: OWNER_ONLY })
  // rule: run-folder-is-private
  if (!isPrivate(host, folder)) {
    throw new Error(`${folder} must be a directory of user ${host.uid()} that no other user can write`)
  }
  return folder
}

function isPrivate(host: Host, folder: string): boolean {
  const stats = unlessAbsent(() => host.files.lstatSync(folder))
  return stats?.isDirectory() === true && stats.uid === host.uid() && (stats.mode & WRITABLE_BY_OTHERS) === 0
}

function unlessAbsent<Result>(read: () => Result): Result | undefined {
  try {
    return read()
  } catch (error) {
    if (ABSENT.includes((error as NodeJS.ErrnoException).code ?? '')) return undefined
    throw error
  }
}

/** How the paths of the fallbacks begin. The rest is random, so that no other user can create them first. */
function fallbackPrefixesOf(host: Host, folder: string, uid = host.uid()): readonly string[] {
  const digest = createHash('sha256').update(resolve(folder)).digest('hex').slice(0, 16)
  return ['/dev/shm', host.tmpdir()].map(parent => join(parent, `corosync-amf-records-${uid}-${digest}-`))
}

function fallbacksWith(host: Host, prefix: string): readonly string[] {
  return pathsWith(host, prefix).filter(path => isPrivate(host, path))
}

function pathsWith(host: Host, prefix: string): readonly string[] {
  const [parent, start] = [dirname(prefix), basename(prefix)]
  const names = host.files.readdirSync(parent).filter(name => name.startsWith(start))
  return names.map(name => join(parent, name))
}

/** The folder and its existing fallbacks, in the order of preference. */
function placesOf(host: Host, folder: string): readonly string[] {
  return [
    folder,
    ...fallbackPrefixesOf(host, folder).flatMap(prefix => unlessAbsent(() => fallbacksWith(host, prefix)) ?? []),
  ]
}

function copiesOf(host: Host, file: string): readonly string[] {
  const paths = placesOf(host, dirname(file)).map(place => join(place, basename(file)))
  return paths.filter(path => host.files.existsSync(path) && isPrivate(host, dirname(path)))
}

/** A copy in a fallback folder wins, because a read-only folder keeps its outdated one. */
export function findRecordFile(host: Host, file: string): string | undefined {
  return copiesOf(host, file).at(-1)
}

export function listRecordFiles(host: Host, folder: string): readonly string[] {
  return [
    ...new Set(
      placesOf(host, folder)
        .filter(place => isPrivate(host, place))
        .flatMap(place => host.files.readdirSync(place)),
    ),
  ]
}

/** Like `listRecordFiles` for the folder of any user, whose records must not be executed. Throws if it is missing. */
export function listForeignRecordFiles(host: Host, folder: string): readonly string[] {
  const fallbacks = fallbackPrefixesOf(host, folder, host.files.lstatSync(folder).uid).flatMap(
    prefix => unlessAbsent(() => pathsWith(host, prefix)) ?? [],
  )
  return [folder, ...fallbacks].flatMap(place => host.files.readdirSync(place))
}

export function removeRecordFile(host: Host, file: string): void {
  inUsualFolder(host).delete(file)
  for (const path of copiesOf(host, file).toReversed()) host.files.rmSync(path, { force: true })
}

/** Writes atomically. Throws if no folder takes the file. */
export function writeRecordFile(host: Host, file: string, text: string): void {
  const reasons: string[] = []
  const usual = dirname(file)
  const wasUsual = inUsualFolder(host).delete(file)
  for (const place of [usual, ...fallbackPrefixesOf(host, usual)]) {
    try {
      const folder = place === usual ? usual : (fallbacksWith(host, place)[0] ?? host.files.mkdtempSync(place))
      const path = join(createPrivateFolder(host, folder), basename(file))
      replaceFile(host, path, text)
      for (const other of place === usual && wasUsual ? [] : copiesOf(host, file))
        if (other !== path) discard(host, other)
      if (place === usual) inUsualFolder(host).add(file)
      return
    } catch (error) {
      reasons.push(`${place}: ${(error as Error).message}`)
    }
  }
  throw new Error(
    `${reasons.join('; ')}. Free space there, or set COROSYNC_AMF_RUN_DIR to a private, writable directory`,
  )
}

function replaceFile(host: Host, path: string, text: string): void {
  try {
    host.files.writeFileSync(`${path}.new`, text, { mode: 0o600 })
    host.files.renameSync(`${path}.new`, path)
  } catch (error) {
    discard(host, `${path}.new`)
    throw error
  }
}

function discard(host: Host, path: string): void {
  try {
    host.files.rmSync(path, { force: true })
  } catch {
    // The folder is read-only.
  }
}
