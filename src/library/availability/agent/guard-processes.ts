// Starts and kills process groups in the guard. In: commands. Out: process ids and outcomes.

import { type StdioOptions, spawn } from 'node:child_process'
import { closeSync } from 'node:fs'
import { Socket } from 'node:net'
import { constants, getPriority, setPriority } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import { openPipe } from '../../../base/sys/pipe.js'
import type { GuardedCommand } from './guard-messages.js'
import { followOutput } from './guard-output.js'
import { GroupLife, type ProcessOutcome, signalGroup } from './process-table.js'

/** How long to wait for killed processes to exit. */
const KILLED_MS = 1000
const GONE_MS = 5
const USUAL_PRIORITY = getPriority()

export interface SpawnedGroup {
  /** The process id, or undefined if the command could not be started. */
  readonly pid: number | undefined
  readonly ended: Promise<ProcessOutcome>
  /** The last lines of the command's output so far. */
  output(): string
}

/** Starts a command in its own process group; never throws. Its output is merged with the agent's. */
export function spawnGroup({ path, arguments: words, environment, input, isQuiet }: GuardedCommand): SpawnedGroup {
  const pipes = [realPipe(), realPipe()]
  prioritize(USUAL_PRIORITY)
  try {
    const stdio: StdioOptions = [input === undefined ? 'ignore' : 'pipe', ...pipes.map(pipe => pipe?.writeFd ?? 'pipe')]
    const child = spawn(path, words, { cwd: '/', env: environment, stdio, detached: true })
    child.stdin?.on('error', () => {}).end(input)
    const output = followOutput([pipes[0]?.reader ?? child.stdout, pipes[1]?.reader ?? child.stderr], isQuiet !== true)
    const ended = new Promise<ProcessOutcome>(resolve => {
      child.on('error', ({ message }) => resolve(message))
      // The final output is read in the next turn of the event loop. A descendant may keep the pipes open forever.
      child.on('exit', (code, signal) => setImmediate(() => setImmediate(resolve, code ?? `ended by ${signal}`)))
    })
    return { pid: child.pid, ended, output }
  } catch (error) {
    for (const pipe of pipes) pipe?.reader.destroy()
    // Node.js throws most errors, such as ETXTBSY, and emits only a few.
    return notStarted((error as Error).message)
  } finally {
    for (const pipe of pipes) if (pipe !== undefined) closeSync(pipe.writeFd)
    prioritize()
  }
}

export function notStarted(reason: string): SpawnedGroup {
  return { pid: undefined, ended: Promise.resolve(reason), output: () => '' }
}

/** Opens an operating system pipe. Returns undefined where the C library cannot be called. */
function realPipe(): { readonly reader: Socket; readonly writeFd: number } | undefined {
  try {
    const { readFd, writeFd } = openPipe()
    return { reader: new Socket({ fd: readFd, readable: true, writable: false }).unref(), writeFd }
  } catch {
    return undefined
  }
}

/** Raises the guard's priority by default: it uses little CPU, and must not be starved by busy programs. */
export function prioritize(priority: number = constants.priority.PRIORITY_HIGHEST): void {
  try {
    setPriority(priority)
  } catch {
    // Without the privilege, the guard keeps the agent's priority.
  }
}

/** Sends SIGKILL to the process groups. Resolves with those that are still running after KILLED_MS. */
export async function killGroups(groups: Iterable<number>): Promise<readonly number[]> {
  let left = [...groups].filter(group => signalGroup(group, 'SIGKILL')).map(id => ({ id, life: new GroupLife(id) }))
  for (let waitedMs = 0; waitedMs < KILLED_MS && left.length > 0; waitedMs += GONE_MS) {
    await pause(GONE_MS)
    left = left.filter(({ life }) => life.isThere)
  }
  return left.map(({ id }) => id)
}
