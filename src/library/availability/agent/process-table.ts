// The processes of this host, as /proc shows them. In: process ids. Out: what runs, and how something has ended that
// nobody has waited for yet.

import { existsSync, readdirSync, readFileSync } from 'node:fs'

/** How processes end: with exit code 0, with another one, by a signal. Bits as in the C header. */
export const ProcessEnd = { ZERO_EXIT: 1, NON_ZERO_EXIT: 2, ABNORMAL_END: 4 } as const

export type ProcessOutcome = number | string

export interface ListedProcess {
  readonly parent: number
  readonly group: number
  /** Another process with the same id has another one. */
  readonly startTime: string
  /** Of ProcessEnd. Undefined while it runs. */
  readonly ends: number | undefined
  /** By SIGSTOP. */
  readonly isStopped: boolean
}

/** Fields of /proc/PID/stat behind the name, which may contain anything. */
const STATE = 0
const PARENT = 1
const GROUP = 2
const START_TIME = 19
const EXIT_CODE = 49
const SIGNAL_BITS = 0x7f

/** Only Linux has it. */
const hasTable = existsSync('/proc/self/stat')

/** Undefined if there is none. */
export function readProcess(pid: number): ListedProcess | undefined {
  let text: string
  try {
    text = readFileSync(`/proc/${pid}/stat`, 'latin1')
  } catch {
    return undefined
  }
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
  const status = Number(fields[EXIT_CODE])
  const outcome = (status & SIGNAL_BITS) === 0 ? status >> 8 : 'signal'
  const hasEnded = fields[STATE] === 'Z' || fields[STATE] === 'X'
  return {
    parent: Number(fields[PARENT]),
    group: Number(fields[GROUP]),
    startTime: fields[START_TIME] ?? '',
    ends: hasEnded ? endOf(outcome) : undefined,
    isStopped: fields[STATE] === 'T',
  }
}

/** By process id. */
export function readProcesses(): ReadonlyMap<number, ListedProcess> {
  const ids = readdirSync('/proc').filter(name => /^\d+$/.test(name))
  return new Map(
    ids.flatMap(id => {
      const process = readProcess(Number(id))
      return process === undefined ? [] : [[Number(id), process]]
    }),
  )
}

/** `outcome`: exit code, or the signal in words. */
export function endOf(outcome: ProcessOutcome): number {
  if (typeof outcome === 'string') return ProcessEnd.ABNORMAL_END
  return outcome === 0 ? ProcessEnd.ZERO_EXIT : ProcessEnd.NON_ZERO_EXIT
}

export function exitInWords(outcome: ProcessOutcome | undefined): string {
  return typeof outcome === 'number' ? `exit code ${outcome}` : (outcome ?? 'has ended')
}

/** False if nothing of it is left, or if it belongs to another user. Then it stays. */
export function signalGroup(group: number, signal: NodeJS.Signals): boolean {
  // 0 would be the group of this program, and 1 every process.
  if (group <= 1) return false
  try {
    return process.kill(-group, signal)
  } catch {
    return false
  }
}

/**
 * Whether something of a process group runs. What has ended stays in the group until its parent asks how, which some
 * programs never do, such as the first one of a container.
 */
export class GroupLife {
  readonly #group: number
  /** Ran when this was asked last. */
  #member: number

  constructor(group: number) {
    this.#group = group
    this.#member = group
  }

  get isThere(): boolean {
    try {
      process.kill(-this.#group, 0)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EPERM') return false
    }
    if (!hasTable || this.#runs(readProcess(this.#member))) return true
    const [found] = [...readProcesses()].find(([, process]) => this.#runs(process)) ?? []
    this.#member = found ?? this.#member
    return found !== undefined
  }

  #runs(process: ListedProcess | undefined): boolean {
    return process?.group === this.#group && process.ends === undefined
  }
}
