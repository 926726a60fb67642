// Puts back intact files that release 0.3.0 has set aside. That release writes a promise whose term exceeds the safe
// integers, and takes it for damage at its next start, usually on all voters. In: a locked directory. Out: renames.
//
// This is safe because the files keep their directory id and promise, as if the node had been down since. The directory
// that replaced them is dropped only if it has never stored a log.

import type { ReplicaId } from '../consensus/replica-id.js'
import { Damage, parseFile } from './damage.js'
import {
  DAMAGED_PREFIX,
  IDENTITY_FILE,
  MANIFEST_FILE,
  PROMISE_FILE,
  REINSTATING_FILE,
  REPLACING_FILE,
} from './file-names.js'
import { type StorageFiles, writeFile } from './files.js'
import { MirroredRecord } from './mirrored-record.js'
import { readFiles } from './read-files.js'
import { decodeIdentity, MANIFEST, PROMISE } from './records.js'
import { filesSetAside, namesSetAside } from './set-aside.js'

interface DirectoryOwner {
  readonly name: string
  readonly self: ReplicaId
}

/** Returns true if it has put files back. It also completes an attempt that a crash has interrupted. */
export async function reinstate(files: StorageFiles, owner: DirectoryOwner): Promise<boolean> {
  const names = await files.list()
  if (!names.includes(REINSTATING_FILE)) {
    if (!(await wasMistakenForDamage(files, names, owner))) return false
    await writeFile(files, REINSTATING_FILE, [])
  }
  await files.syncNames()
  for (const name of namesSetAside(names, DAMAGED_PREFIX)) await files.rename(DAMAGED_PREFIX + name, name)
  await files.syncNames()
  await files.remove(REINSTATING_FILE)
  // The marker must not survive a crash, or it would put back files that are found damaged later.
  await files.syncNames()
  return true
}

async function wasMistakenForDamage(
  files: StorageFiles,
  names: readonly string[],
  { name, self }: DirectoryOwner,
): Promise<boolean> {
  const needed = [MANIFEST_FILE, ...[IDENTITY_FILE, PROMISE_FILE].map(file => DAMAGED_PREFIX + file)]
  if (names.includes(REPLACING_FILE) || !needed.every(file => names.includes(file))) return false
  const setAside = filesSetAside(files, DAMAGED_PREFIX)
  try {
    const { state, isDamaged } = (await MirroredRecord.read(files, MANIFEST_FILE, MANIFEST)).found
    if (state > 0 || !isDamaged) return false
    const promised = (await MirroredRecord.read(setAside, PROMISE_FILE, PROMISE)).found
    if (Number.isSafeInteger(promised.seq)) return false
    const identity = await parseFile(setAside, IDENTITY_FILE, decodeIdentity)
    if (identity?.name !== name || identity.directoryId.nodeId !== self.nodeId) return false
    return !(await readFiles(setAside, 0)).saved.isDamaged
  } catch (error) {
    if (error instanceof Damage) return false
    throw error
  }
}
