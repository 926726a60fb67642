// Run records: one file for each component that may be running on this host. The file outlives the agent and its guard,
// so that the next agent can stop leftover components. In: cleanups and process groups. Out: the leftovers.

import {
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Cleanup, COMPONENT_VARIABLE } from './guard-messages.js'
import { type FamilyIdentity, ProcessFamily, type ProcessIdentity } from './process-family.js'
import { readProcess, readProcesses, readProcessFile } from './process-table.js'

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
const OWNER_ONLY = 0o700
const WRITABLE_BY_OTHERS = 0o022
export const BOOT_ID = orEmpty(() => readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim())
const NETWORK = orEmpty(() => readlinkSync('/proc/self/ns/net'))

function orEmpty(read: () => string): string {
  try {
    return read()
  } catch {
    return ''
  }
}

/** Creates the folder for run records. Throws if that fails, or if another user could write commands into it. */
export function openRunFolder(): string {
  const uid = process.geteuid?.() ?? 0
  const usual = uid === 0 ? '/run/corosync-amf' : join(tmpdir(), `corosync-amf-user-${uid}`)
  const folder = process.env.COROSYNC_AMF_RUN_DIR || usual
  mkdirSync(folder, { recursive: true, mode: OWNER_ONLY })
  const stats = lstatSync(folder)
  // rule: run-folder-is-private
  if (!stats.isDirectory() || stats.uid !== uid || (stats.mode & WRITABLE_BY_OTHERS) !== 0) {
    throw new Error(`${folder} must be a directory of user ${uid} that no other user can write`)
  }
  return folder
}

function identityOfProcess(pid: number): ProcessIdentity {
  return { pid, startTime: readProcess(pid)?.startTime }
}

/** Writes the record atomically. Only the guard calls this. */
export function writeRunRecord(
  file: string,
  cleanup: Cleanup,
  groups: readonly FamilyIdentity[],
  guard: ProcessIdentity = identityOfProcess(process.pid),
): void {
  const record: RunRecord = { version: 1, bootId: BOOT_ID, network: NETWORK, guard, groups, cleanup }
  writeFileSync(`${file}.new`, JSON.stringify(record), { mode: 0o600 })
  renameSync(`${file}.new`, file)
}

/** The records whose names start with `prefix`, the oldest first. Throws if a file cannot be read. */
export function readLeftovers(folder: string, prefix: string, warn: (line: string) => void): readonly Leftover[] {
  const names = readdirSync(folder).filter(name => name.startsWith(prefix) && name.endsWith('.json'))
  return names.sort().flatMap(name => {
    const file = join(folder, name)
    try {
      return leftoverOf(file, JSON.parse(readFileSync(file, 'utf8'))) ?? []
    } catch (error) {
      const { code, message, syscall } = error as NodeJS.ErrnoException
      if (code === 'ENOENT') return []
      if (syscall === 'open' || syscall === 'read') throw new Error(`cannot read ${file}: ${message}`, { cause: error })
      // Records are written atomically, so a torn one is from before a reboot.
      warn(`it ignores ${file}, which it cannot read: ${message}`)
      return []
    }
  })
}

function leftoverOf(
  file: string,
  { version, bootId, network, guard, groups, cleanup }: RunRecord,
): Leftover | undefined {
  if (version !== 1) throw new Error(`its version is ${version}`)
  if (bootId !== BOOT_ID) return void rmSync(file, { force: true })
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
