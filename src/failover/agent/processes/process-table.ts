// Reads this host's process table from /proc. In: process ids. Out: running processes, and the exit status of zombies.

import { isShortage } from '../../../base/sys/shortage.js'
import type { Host } from '../host/host.js'

/** The kinds of process exit: code 0, another code, or a signal. The bits match the C header. */
export const ProcessEnd = { ZERO_EXIT: 1, NON_ZERO_EXIT: 2, ABNORMAL_END: 4 } as const

export type ProcessOutcome = number | string

export interface ListedProcess {
  readonly parent: number
  readonly group: number
  readonly session: number
  /** The start time, which distinguishes processes that reuse an id. */
  readonly startTime: string
  /** The ProcessEnd bit of an exited process. Undefined while it runs. */
  readonly ends: number | undefined
  /** True if the process is stopped, as by SIGSTOP. */
  readonly isStopped: boolean
}

/** Field indexes in /proc/PID/stat, counted after the command name, which may contain any character. */
const STATE = 0
const PARENT = 1
const GROUP = 2
const SESSION = 3
const THREADS = 17
const START_TIME = 19
const EXIT_CODE = 49
const SIGNAL_BITS = 0x7f

/** Reads a file in /proc/PID. Returns an empty text if that fails. */
export function readProcessFile(host: Host, pid: number, name: string): string {
  try {
    return host.files.readFileSync(`/proc/${pid}/${name}`, 'utf8')
  } catch {
    return ''
  }
}

/** Returns undefined if /proc exists, but cannot be listed. */
export function listProcessIds(host: Host): readonly number[] | undefined {
  try {
    return host.files.readdirSync('/proc').map(Number).filter(Number.isInteger)
  } catch {
    return host.hasProcessTable ? undefined : []
  }
}

/** Returns undefined if the process does not exist. */
export function readProcess(host: Host, pid: number): ListedProcess | undefined {
  const found = lookUpProcess(host, pid)
  return found === 'unknown' ? undefined : found
}

/** For callers that take a missing process for one that has exited. `unknown`: it cannot be read at the moment. */
export function lookUpProcess(host: Host, pid: number): ListedProcess | 'unknown' | undefined {
  let text: string
  try {
    text = host.files.readFileSync(`/proc/${pid}/stat`, 'utf8')
  } catch (error) {
    return isShortage(error) ? 'unknown' : undefined
  }
  if (text === '') return undefined
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
  const status = Number(fields[EXIT_CODE])
  const outcome = (status & SIGNAL_BITS) === 0 ? status >> 8 : 'signal'
  // The state is that of the main thread, which may exit before the others.
  const hasEnded = (fields[STATE] === 'Z' || fields[STATE] === 'X') && Number(fields[THREADS]) <= 1
  return {
    parent: Number(fields[PARENT]),
    group: Number(fields[GROUP]),
    session: Number(fields[SESSION]),
    startTime: fields[START_TIME] ?? '',
    ends: hasEnded ? endOf(outcome) : undefined,
    isStopped: fields[STATE] === 'T',
  }
}

/** Returns all processes, keyed by process id. */
export function readProcesses(host: Host): ReadonlyMap<number, ListedProcess> {
  const ids = listProcessIds(host) ?? []
  return new Map(
    ids.flatMap(id => {
      const process = readProcess(host, id)
      return process === undefined ? [] : [[id, process]]
    }),
  )
}

/** Maps an exit code, or a signal as text, to its ProcessEnd bit. */
export function endOf(outcome: ProcessOutcome): number {
  if (typeof outcome === 'string') return ProcessEnd.ABNORMAL_END
  return outcome === 0 ? ProcessEnd.ZERO_EXIT : ProcessEnd.NON_ZERO_EXIT
}

export function exitInWords(outcome: ProcessOutcome | undefined): string {
  return typeof outcome === 'number' ? `exit code ${outcome}` : (outcome ?? 'has ended')
}

/** Signals a process group. Returns false if it is empty or belongs to another user. */
export function signalGroup(host: Host, group: number, signal: NodeJS.Signals): boolean {
  // Never signal group 0 (this process's own group) or 1 (kill(-1) signals every process).
  if (group <= 1) return false
  try {
    return host.kill(-group, signal)
  } catch {
    return false
  }
}

/**
 * Tracks whether a process group has a live member. Zombies stay in the group until they are reaped, which some parents
 * never do, such as the init process of a container.
 */
export class GroupLife {
  readonly #host: Host
  readonly #group: number
  /** A member that was running at the last check. */
  #member: number

  constructor(host: Host, group: number) {
    this.#host = host
    this.#group = group
    this.#member = group
  }

  get isThere(): boolean {
    if (!this.#exists) return false
    if (!this.#host.hasProcessTable || this.#runs(readProcess(this.#host, this.#member))) return true
    const members = [...readProcesses(this.#host)].filter(([, { group }]) => group === this.#group)
    // Members that /proc does not show, for example with `hidepid`, may be running.
    if (members.length === 0) return this.#exists
    const [found] = members.find(([, process]) => this.#runs(process)) ?? []
    this.#member = found ?? this.#member
    return found !== undefined
  }

  get #exists(): boolean {
    try {
      return this.#host.kill(-this.#group, 0)
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === 'EPERM'
    }
  }

  #runs(process: ListedProcess | undefined): boolean {
    return process?.group === this.#group && process.ends === undefined
  }
}
