// The first process of a supervised command. It waits in a shell until `start`, so that the command never runs without
// supervision. In: the command line, its environment and input. Out: its processes and how it exited.
//
// The command inherits the standard streams, but not descriptors 3 to 19, and cannot open /dev/tty. Node.js undoes
// `nohup`, so a wrapper that must outlive its terminal needs `setsid`. Ctrl-Z stops the wrapper too; one that is still
// waiting gets the lock in its turn, and blocks the others.
//
// If the wrapper and its guard are both killed, only the command's process group dies. The other descendants continue
// without the lock, unless they have inherited the connection to a coordination server that does not listen.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync } from 'node:fs'
import { Socket } from 'node:net'
import { constants } from 'node:os'
import { type ReapedChild, reapChild } from '../../base/sys/child-exit.js'
import { SIGNAL_STATUS } from '../../base/sys/exit-by-signal.js'
import { killGroupOnExit } from '../../base/sys/group-kill.js'
import { openPipe } from '../../base/sys/pipe.js'
import type { ProcessFamily } from '../../failover/agent/processes/process-family.js'
import type { ProcessSupervisor } from '../../failover/agent/processes/process-supervisor.js'
import { SERVICES_PROGRAM, servicesFailure } from './options.js'

/** The shell also searches PATH, and exits with 126 or 127 if it cannot run the command. */
const GATE = 'read -r _ <&3 && exec "$@" 3<&-'
/** The command inherits the connection here, above the descriptors that shell scripts use. */
const CONNECTION_FD = 19
const FORWARDED = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGUSR1', 'SIGUSR2', 'SIGWINCH', 'SIGCONT'] as const
/** Other signals stay in the command's session, because servers use them for other purposes in their workers. */
const FOR_ALL: readonly NodeJS.Signals[] = ['SIGTERM', 'SIGSTOP', 'SIGCONT']

export interface WrappedCommand {
  readonly words: readonly string[]
  readonly variables: Readonly<Record<string, string>>
  /** Replaces the standard input of this process. */
  readonly input?: Uint8Array
}

export type CommandExit = number | NodeJS.Signals

export interface CommandProcess {
  readonly family: ProcessFamily
  readonly exited: Promise<ReapedChild>
  start(): void
  /** Discards unwritten input, for which this process would wait as long as a daemon keeps the pipe open. */
  closeInput(): void
}

/** Dash drops variables whose names are not identifiers, such as `log.level`; bash passes them on. */
function gateShell(): readonly [string, ...string[]] {
  const needsBash = Object.keys(process.env).some(name => !/^[A-Za-z_]\w*$/.test(name))
  return needsBash && existsSync('/bin/bash') ? ['/bin/bash', '--norc', '-p'] : ['/bin/sh']
}

/** Returns a pipe with these bytes. */
function inputPipe(input: Uint8Array): { readonly readFd: number; readonly writer: Socket } {
  const { readFd, writeFd } = openPipe()
  const writer = new Socket({ fd: writeFd, readable: false })
  // The command need not read its input.
  writer.on('error', () => {}).write(input, () => writer.destroy())
  writer.unref()
  return { readFd, writer }
}

/** With `connectionFd`, the command keeps the lock until it exits, even if the wrapper and its guard are killed. */
export async function prepareCommand(
  command: WrappedCommand,
  connectionFd: number | undefined,
  supervisor: ProcessSupervisor,
): Promise<CommandProcess> {
  const [shell, ...flags] = gateShell()
  const input = command.input && inputPipe(command.input)
  const stdio: (number | 'pipe' | 'ignore')[] = [input?.readFd ?? 0, 1, 2, 'pipe']
  while (stdio.length < CONNECTION_FD) stdio.push('ignore')
  const { child, family } = supervisor.spawn(marks =>
    spawn(shell, [...flags, '-c', GATE, SERVICES_PROGRAM, ...command.words], {
      env: { ...process.env, ...command.variables, ...marks },
      stdio: [...stdio, connectionFd ?? 'ignore'],
      detached: true,
    }),
  )
  if (input !== undefined) closeSync(input.readFd)
  if (family === undefined) {
    const [error] = await once(child, 'error')
    throw servicesFailure(`cannot start the command: ${error.message}`)
  }
  killGroupOnExit(family.pid)
  const gate = (child.stdio[3] as Socket).on('error', () => {})
  return {
    family,
    exited: reapChild(child),
    start: () => gate.end('\n'),
    closeInput: () => input?.writer.destroy(),
  }
}

/** Real-time signals have no names, so they become the status that a shell would report. */
export function commandExitOf(child: ReapedChild): CommandExit {
  if ('status' in child) return child.status
  const names = Object.keys(constants.signals) as NodeJS.Signals[]
  return names.find(name => constants.signals[name] === child.signal) ?? SIGNAL_STATUS + child.signal
}

/** Passes this process's signals to the command. Returns a function that restores their default actions. */
export function forwardSignals(family: ProcessFamily, onForward: (signal: NodeJS.Signals) => void): () => void {
  const forward = (signal: NodeJS.Signals): void => {
    onForward(signal)
    family.signal(signal, FOR_ALL.includes(signal) ? 'all' : 'session')
  }
  const suspend = (): void => {
    // The kernel discards SIGTSTP for a group whose parent is in another session.
    forward('SIGSTOP')
    process.kill(process.pid, 'SIGSTOP')
  }
  for (const signal of FORWARDED) process.on(signal, forward)
  process.on('SIGTSTP', suspend)
  return () => {
    for (const signal of FORWARDED) process.off(signal, forward)
    process.off('SIGTSTP', suspend)
  }
}
