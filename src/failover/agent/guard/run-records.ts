// Run records: one file for each component that may be running on this host. The file outlives the agent and its guard,
// so that the next agent can stop leftover components. In: cleanups and process groups. Out: the leftovers.

import { basename, dirname, join } from 'node:path'
import type { Host } from '../host/host.js'
import { type FamilyIdentity, ProcessFamily, type ProcessIdentity } from '../processes/process-family.js'
import { lookUpProcess, readProcess, readProcesses, readProcessFile } from '../processes/process-table.js'
import { type Cleanup, type CleanupSettings, COMPONENT_VARIABLE } from './guard-messages.js'
import { decodeCleanup, encodeCleanup, type StoredCleanup } from './record-codec.js'
import {
  createPrivateFolder,
  findRecordFile,
  listRecordFiles,
  removeRecordFile,
  runFolder,
  writeRecordFile,
} from './record-files.js'

interface RunRecord extends StoredCleanup {
  readonly version: 1
  readonly bootId: string
  /** The network namespace, because containers may share the folder. */
  readonly network: string
  readonly guard: ProcessIdentity
  readonly groups: readonly FamilyIdentity[]
}

export interface Leftover {
  readonly cleanup: Cleanup & { readonly file: string }
  readonly groups: readonly FamilyIdentity[]
  /** The process id of the component's guard, if it is still running. */
  readonly guard: number | undefined
}

/** Matches no process. */
export const NO_GUARD: ProcessIdentity = { pid: 0, startTime: '' }

/** Creates the folder for run records. Throws if that fails, or if another user could write commands into it. */
export function openRunFolder(host: Host): string {
  return createPrivateFolder(host, runFolder(host))
}

function identityOfProcess(host: Host, pid: number): ProcessIdentity {
  return { pid, startTime: readProcess(host, pid)?.startTime }
}

/** Writes the record atomically. While a guard is responsible for the component, only that guard calls this. */
export function writeRunRecord(
  host: Host,
  file: string,
  cleanup: Cleanup,
  groups: readonly FamilyIdentity[],
  guard: ProcessIdentity = identityOfProcess(host, host.pid),
): void {
  const record: RunRecord = {
    version: 1,
    bootId: host.bootId,
    network: host.identity.network,
    guard,
    groups,
    ...encodeCleanup(cleanup),
  }
  writeRecordFile(host, file, JSON.stringify(record))
}

/** The text from which `restoreRunRecord` works. Version 0.5.0 also takes the commands from it. */
export function copyOfRunRecord(host: Host, { cleanup, groups }: Leftover): string {
  const record: RunRecord = {
    version: 1,
    bootId: host.bootId,
    network: host.identity.network,
    guard: NO_GUARD,
    groups,
    ...encodeCleanup(cleanup),
  }
  return JSON.stringify(record)
}

/**
 * Writes a deleted record below `recordPath` again, for an address or for running processes. Returns true if so. The
 * copy has come from the ring, so the commands are those of the caller.
 */
export function restoreRunRecord(
  host: Host,
  copy: string,
  recordPath: string,
  { command, monitor }: CleanupSettings,
): boolean {
  const record: RunRecord = JSON.parse(copy)
  if (record.bootId !== host.bootId || !record.cleanup.file?.startsWith(recordPath)) return false
  const file = join(runFolder(host), basename(record.cleanup.file))
  const leftover = findRecordFile(host, file) ? undefined : leftoverOf(host, file, record)
  if (leftover === undefined || (leftover.groups.length === 0 && !leftover.cleanup.expires)) return false
  writeRunRecord(host, file, { ...leftover.cleanup, command, monitor }, leftover.groups, NO_GUARD)
  return true
}

export function recordPrefixOf(scope: readonly string[]): string {
  return scope.map(name => `${name.replace(/[^\w.-]/g, '_').slice(-90)}+`).join('')
}

/** The records whose names start with `prefix`, the oldest first. Throws if a file cannot be read. */
export function readLeftovers(
  host: Host,
  folder: string,
  prefix: string,
  warn: (line: string, file: string) => void,
): readonly Leftover[] {
  const names = listRecordFiles(host, folder).filter(name => name.startsWith(prefix) && name.endsWith('.json'))
  return names.sort().flatMap(name => {
    const file = join(folder, name)
    try {
      const path = findRecordFile(host, file)
      return path === undefined ? [] : (leftoverOf(host, file, JSON.parse(host.files.readFileSync(path, 'utf8'))) ?? [])
    } catch (error) {
      const { code, message, syscall } = error as NodeJS.ErrnoException
      if (code === 'ENOENT') return []
      if (syscall === 'open' || syscall === 'read' || syscall === 'lstat')
        throw new Error(`cannot read ${file}: ${message}`, { cause: error })
      // Records are written atomically, so a torn one is from before a reboot.
      warn(`ignoring ${file}, which cannot be read: ${message}`, file)
      return []
    }
  })
}

/** The running processes that a record names. None if it cannot be read. */
export function recordedGroups(host: Host, { file }: Cleanup): readonly FamilyIdentity[] {
  try {
    return file === undefined
      ? []
      : readLeftovers(host, dirname(file), basename(file), () => {}).flatMap(each => each.groups)
  } catch {
    return []
  }
}

function leftoverOf(
  host: Host,
  file: string,
  { version, bootId, network, guard, groups, ...stored }: RunRecord,
): Leftover | undefined {
  if (version !== 1) throw new Error(`its version is ${version}`)
  if (bootId !== host.bootId) return void removeRecordFile(host, file)
  if (network !== host.identity.network) return undefined
  const cleanup = decodeCleanup(stored)
  const own = groups
    .map(group => (isSameGroup(host, group, cleanup.component) ? group : { ...group, hasLeftSession: true }))
    .filter(group => new ProcessFamily(host, group).isAlive)
  return { cleanup: { ...cleanup, file }, groups: own, guard: isProcessRunning(host, guard) ? guard.pid : undefined }
}

/**
 * True if the process group still belongs to the component, since ids are reused. If the group leader has exited, the
 * environment of the remaining members is checked instead.
 */
function isSameGroup(host: Host, { pid, startTime }: ProcessIdentity, component: string): boolean {
  const leader = readProcess(host, pid)
  if (leader !== undefined) return leader.startTime === startTime
  const members = [...readProcesses(host)].filter(([, { group }]) => group === pid)
  const variablesOf = (id: number): string[] => readProcessFile(host, id, 'environ').split('\0')
  // rule: reused-group-is-spared
  return members.some(([id]) => variablesOf(id).includes(`${COMPONENT_VARIABLE}=${component}`))
}

export function isProcessRunning(host: Host, { pid, startTime }: ProcessIdentity): boolean {
  // Without /proc there is no way to tell whether the guard has exited, so assume that it is running.
  if (startTime === undefined) return true
  const found = lookUpProcess(host, pid)
  return found === 'unknown' || (found?.startTime === startTime && found.ends === undefined)
}
