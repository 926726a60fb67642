// Run records: one file for each component that may be running on this host. The file outlives the agent and its guard,
// so that the next agent can stop leftover components. In: cleanups and process groups. Out: the leftovers.

import { createHmac } from 'node:crypto'
import { readFileSync, readlinkSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import type { HostIdentity } from '../../manager/state.js'
import { type FamilyIdentity, ProcessFamily, type ProcessIdentity } from '../processes/process-family.js'
import { readProcess, readProcesses, readProcessFile } from '../processes/process-table.js'
import { type Cleanup, COMPONENT_VARIABLE } from './guard-messages.js'
import {
  createPrivateFolder,
  findRecordFile,
  listRecordFiles,
  removeRecordFile,
  runFolder,
  writeRecordFile,
} from './record-files.js'

interface RunRecord {
  readonly version: 1
  readonly bootId: string
  /** The network namespace, because containers may share the folder. */
  readonly network: string
  readonly guard: ProcessIdentity
  readonly groups: readonly FamilyIdentity[]
  readonly cleanup: Cleanup
}

export interface Leftover {
  readonly cleanup: Cleanup & { readonly file: string }
  readonly groups: readonly FamilyIdentity[]
  /** The process id of the component's guard, if it is still running. */
  readonly guard: number | undefined
}

/** Matches no process. */
export const NO_GUARD: ProcessIdentity = { pid: 0, startTime: '' }
export const BOOT_ID = orEmpty(() => readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim())
const NETWORK = orEmpty(() => readlinkSync('/proc/self/ns/net'))
export const HOST: HostIdentity = { machine: machineDigest(), network: NETWORK }

/** Clones of a disk share the machine id, but not the firmware's UUID. machine-id(5) forbids publishing the id. */
function machineDigest(): string {
  const files = ['/etc/machine-id', '/sys/class/dmi/id/product_uuid']
  const ids = files.map(file => orEmpty(() => readFileSync(file, 'latin1').trim())).join('')
  return ids && createHmac('sha256', ids).update('corosync-amf').digest('base64url')
}

function orEmpty(read: () => string): string {
  try {
    return read()
  } catch {
    return ''
  }
}

/** Creates the folder for run records. Throws if that fails, or if another user could write commands into it. */
export function openRunFolder(): string {
  return createPrivateFolder(runFolder())
}

function identityOfProcess(pid: number): ProcessIdentity {
  return { pid, startTime: readProcess(pid)?.startTime }
}

/** Writes the record atomically. While a guard is responsible for the component, only that guard calls this. */
export function writeRunRecord(
  file: string,
  cleanup: Cleanup,
  groups: readonly FamilyIdentity[],
  guard: ProcessIdentity = identityOfProcess(process.pid),
): void {
  const record: RunRecord = { version: 1, bootId: BOOT_ID, network: NETWORK, guard, groups, cleanup }
  writeRecordFile(file, JSON.stringify(record))
}

/** The text from which `restoreRunRecord` works. It includes the commands, in case the component is abandoned. */
export function copyOfRunRecord({ cleanup, groups }: Leftover): string {
  const record: RunRecord = { version: 1, bootId: BOOT_ID, network: NETWORK, guard: NO_GUARD, groups, cleanup }
  return JSON.stringify(record)
}

/** Writes a deleted record below `recordPath` again, for an address or for running processes. Returns true if so. */
export function restoreRunRecord(copy: string, recordPath: string): boolean {
  const record: RunRecord = JSON.parse(copy)
  if (record.bootId !== BOOT_ID || !record.cleanup.file?.startsWith(recordPath)) return false
  const file = join(runFolder(), basename(record.cleanup.file))
  const leftover = findRecordFile(file) ? undefined : leftoverOf(file, record)
  if (leftover === undefined || (leftover.groups.length === 0 && !leftover.cleanup.expires)) return false
  writeRunRecord(file, leftover.cleanup, leftover.groups, NO_GUARD)
  return true
}

export function recordPrefixOf(scope: readonly string[]): string {
  return scope.map(name => `${name.replace(/[^\w.-]/g, '_').slice(-90)}+`).join('')
}

/** The records whose names start with `prefix`, the oldest first. Throws if a file cannot be read. */
export function readLeftovers(
  folder: string,
  prefix: string,
  warn: (line: string, file: string) => void,
): readonly Leftover[] {
  const names = listRecordFiles(folder).filter(name => name.startsWith(prefix) && name.endsWith('.json'))
  return names.sort().flatMap(name => {
    const file = join(folder, name)
    try {
      const path = findRecordFile(file)
      return path === undefined ? [] : (leftoverOf(file, JSON.parse(readFileSync(path, 'utf8'))) ?? [])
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
export function recordedGroups({ file }: Cleanup): readonly FamilyIdentity[] {
  try {
    return file === undefined ? [] : readLeftovers(dirname(file), basename(file), () => {}).flatMap(each => each.groups)
  } catch {
    return []
  }
}

function leftoverOf(
  file: string,
  { version, bootId, network, guard, groups, cleanup }: RunRecord,
): Leftover | undefined {
  if (version !== 1) throw new Error(`its version is ${version}`)
  if (bootId !== BOOT_ID) return void removeRecordFile(file)
  if (network !== NETWORK) return undefined
  const own = groups
    .map(group => (isSameGroup(group, cleanup.component) ? group : { ...group, hasLeftSession: true }))
    .filter(group => new ProcessFamily(group).isAlive)
  return { cleanup: { ...cleanup, file }, groups: own, guard: isProcessRunning(guard) ? guard.pid : undefined }
}

/**
 * True if the process group still belongs to the component, since ids are reused. If the group leader has exited, the
 * environment of the remaining members is checked instead.
 */
function isSameGroup({ pid, startTime }: ProcessIdentity, component: string): boolean {
  const leader = readProcess(pid)
  if (leader !== undefined) return leader.startTime === startTime
  const members = [...readProcesses()].filter(([, { group }]) => group === pid)
  const variablesOf = (id: number): string[] => readProcessFile(id, 'environ').split('\0')
  // rule: reused-group-is-spared
  return members.some(([id]) => variablesOf(id).includes(`${COMPONENT_VARIABLE}=${component}`))
}

export function isProcessRunning({ pid, startTime }: ProcessIdentity): boolean {
  // Without /proc there is no way to tell whether the guard has exited, so assume that it is running.
  if (startTime === undefined) return true
  const found = readProcess(pid)
  return found?.startTime === startTime && found.ends === undefined
}
