// Marks that tell which command an orphan descends from. A subreaper receives orphans, but not their origin. The marks
// are process attributes that fork, exec, setsid and setuid preserve. In: a spawn, or a process id. Out: its marks.

import type { Host } from '../host/host.js'
import { readProcessFile } from './process-table.js'

export interface ProcessMarks {
  /** A unique number in the limit on file locks. Any user can read it, but PAM may reset it, as for `su`. */
  readonly id?: number | undefined
  /** The timer slack, slightly above its default. It survives PAM, but reading it takes CAP_SYS_NICE. */
  readonly slackNs?: number | undefined
  /** True if `id` is in the environment instead, as it is without native code. */
  readonly isInEnvironment?: boolean
}

export type MarkVariables = Readonly<Record<string, string>>

const ID_VARIABLE = 'COROSYNC_COMMAND_ID'
/** Ids are far above any limit that an administrator sets. */
const ID_MIN = 2 ** 47
const DEFAULT_SLACK_NS = 50_000
const SLACK_VALUES = 25_000

/** Calls `spawn` while this process has new marks. It must add the variables to the child's environment. */
export function withNewMarks<Result>(
  host: Host,
  inUse: readonly (ProcessMarks | undefined)[],
  spawn: (variables: MarkVariables) => Result,
): readonly [Result, ProcessMarks] {
  const id = host.randomInt(ID_MIN, 2 * ID_MIN)
  let slackNs = DEFAULT_SLACK_NS + host.randomInt(0, SLACK_VALUES)
  // Other programs choose round values.
  while (slackNs % 4 === 0 || inUse.some(marks => marks?.slackNs === slackNs)) slackNs++
  const ownSlack = readProcessFile(host, host.pid, 'timerslack_ns')
  const ownLimit = swapLimit(host, BigInt(id))
  const isInEnvironment = ownLimit === undefined
  setSlack(host, `${slackNs}`)
  try {
    return [spawn(isInEnvironment ? { [ID_VARIABLE]: `${id}` } : {}), { id, slackNs, isInEnvironment }]
  } finally {
    setSlack(host, ownSlack)
    if (ownLimit !== undefined) swapLimit(host, ownLimit)
  }
}

/** Replaces the marks of a process with those of this one, where permitted. Needs native code. */
export function passOwnMarks(host: Host, pid: number): void {
  host.native.copyFileLockLimit(pid)
  setSlack(host, readProcessFile(host, host.pid, 'timerslack_ns'), pid)
}

function swapLimit(host: Host, limit: bigint): bigint | undefined {
  try {
    return host.platform === 'linux' ? host.native.swapFileLockLimit(limit) : undefined
  } catch {
    return undefined
  }
}

function setSlack(host: Host, ns: string, pid: number | 'self' = 'self'): void {
  try {
    host.files.writeFileSync(`/proc/${pid}/timerslack_ns`, ns)
  } catch {
    // The id remains.
  }
}

/** The environment is read only on request, because that blocks while the process waits for a page from a disk. */
export function readMarks(host: Host, pid: number, readsEnvironment: boolean): ProcessMarks {
  const variables = readsEnvironment ? readProcessFile(host, pid, 'environ').split('\0') : []
  const variable = variables.find(each => each.startsWith(`${ID_VARIABLE}=`))?.slice(ID_VARIABLE.length + 1)
  const id = Number(variable ?? /^Max file locks +(\d+)/m.exec(readProcessFile(host, pid, 'limits'))?.[1])
  return id >= ID_MIN ? { id } : { slackNs: Number(readProcessFile(host, pid, 'timerslack_ns')) }
}

export function matchesMarks(found: ProcessMarks | undefined, given: ProcessMarks | undefined): boolean {
  if (found === undefined || given === undefined) return false
  return found.id === undefined ? found.slackNs === given.slackNs : found.id === given.id
}
