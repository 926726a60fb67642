// Starts the guard process (command-guard-program.ts), which acts for a wrapper that is killed or stopped. In: the
// connection that owns the lock, the command's family, and the end of the lease. Out: the guard's readiness and exit.

import { type ChildProcess, spawn } from 'node:child_process'
import { inheritedNodeFlags } from '../../base/sys/jit.js'
import { packageFile } from '../../base/sys/package-files.js'
import type { FamilyIdentity } from '../../failover/agent/processes/process-family.js'
import type { ShellBackend } from './shell-backend.js'

export interface CommandWatch {
  /** Undefined once the remaining processes may outlive the lock. */
  readonly family: FamilyIdentity | undefined
  /** A time of `hostClock`. */
  readonly leaseEnd: number
}

export class CommandGuard {
  /** Stays pending if the guard fails to start. */
  readonly ready: Promise<unknown>
  /** Resolves with the reason if the guard fails. After a normal exit, the connection or the lease ends. */
  readonly failed: Promise<string>
  readonly child: ChildProcess
  #leavesProcesses = false

  constructor(lifeline: ShellBackend['lifeline']) {
    const program = packageFile('bin/command-guard-program.cjs')
    // In its own session, the guard gets no signals that are meant for the wrapper's group.
    const child = spawn(process.execPath, [...inheritedNodeFlags(), '--no-warnings', program, lifeline?.path ?? ''], {
      env: { ...process.env, NODE_OPTIONS: undefined },
      stdio: ['pipe', 'pipe', 'inherit', lifeline?.fd ?? 'ignore'],
      detached: true,
    })
    this.child = child
    child.stdin?.on('error', () => {})
    this.ready = new Promise(resolve => child.stdout?.once('data', resolve))
    this.failed = new Promise(resolve => {
      child.on('error', error => resolve(`cannot start the guard process: ${error.message}`))
      child.on('exit', (code, signal) => {
        if (code !== 0) resolve(`the guard process exited with ${signal ?? `status ${code}`}`)
      })
    })
  }

  watch(watch: CommandWatch): void {
    this.#leavesProcesses = watch.family === undefined
    this.child.stdin?.write(`${JSON.stringify(watch)}\n`)
  }

  /** Call this only when no watched process is left. */
  stop(): void {
    // Remaining processes keep the connection open. The guard can shut it down even if this process has closed it.
    if (this.#leavesProcesses) this.child.stdin?.end()
    else this.child.kill('SIGKILL')
  }
}
