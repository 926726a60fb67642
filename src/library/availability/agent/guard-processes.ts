// Starts and kills process groups in the guard. In: commands. Out: process ids and outcomes.

import { spawn } from 'node:child_process'
import { constants, getPriority, setPriority } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import type { GuardedCommand } from './guard-messages.js'
import { GroupLife, type ProcessOutcome, signalGroup } from './process-table.js'

/** How long killed processes may take to end. */
const KILLED_MS = 1000
const GONE_MS = 5
const USUAL_PRIORITY = getPriority()

export interface SpawnedGroup {
  /** Undefined if it could not be started. */
  readonly pid: number | undefined
  readonly ended: Promise<ProcessOutcome>
}

/** Never throws. The output appears with that of the agent. */
export function spawnGroup({ path, arguments: words, environment }: GuardedCommand): SpawnedGroup {
  prioritize(USUAL_PRIORITY)
  try {
    const child = spawn(path, words, { cwd: '/', env: environment, stdio: ['ignore', 1, 2], detached: true })
    const ended = new Promise<ProcessOutcome>(resolve => {
      child.on('error', ({ message }) => resolve(message))
      child.on('exit', (code, signal) => resolve(code ?? `ended by ${signal}`))
    })
    return { pid: child.pid, ended }
  } catch (error) {
    // Node.js throws most errors, such as ETXTBSY, and emits only a few.
    return { pid: undefined, ended: Promise.resolve((error as Error).message) }
  } finally {
    prioritize()
  }
}

/** The guard has little to do, and must not wait for busy programs. */
export function prioritize(priority: number = constants.priority.PRIORITY_HIGHEST): void {
  try {
    setPriority(priority)
  } catch {
    // Without the privilege, it keeps the agent's priority.
  }
}

/** Resolves with those that are still running a while after SIGKILL. */
export async function killGroups(groups: Iterable<number>): Promise<readonly number[]> {
  let left = [...groups].filter(group => signalGroup(group, 'SIGKILL')).map(id => ({ id, life: new GroupLife(id) }))
  for (let waitedMs = 0; waitedMs < KILLED_MS && left.length > 0; waitedMs += GONE_MS) {
    await pause(GONE_MS)
    left = left.filter(({ life }) => life.isThere)
  }
  return left.map(({ id }) => id)
}
