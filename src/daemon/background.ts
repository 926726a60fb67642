// Starts the same program again, detached from terminal and session. `args` is its command line without the Node
// executable.

import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process'

/** Set for a daemon whose parent waits for it. The channel of any other parent is left alone. */
const PARENT_WAITS = 'COROSYNC_PARENT_WAITS'
/** A daemon that hangs at its start must not hang the boot of the host. */
export const LISTEN_TIMEOUT_MS = 30_000

type BackgroundStart = 'listening' | 'slow' | 'failed' | { readonly exitCode: number }

function detach(args: readonly string[], options: SpawnOptions): ChildProcess {
  return spawn(process.execPath, [...process.execArgv, ...args], { ...options, detached: true })
}

/** Returns false on failure; the reason would be known only after this process has exited. */
export function startInBackground(args: readonly string[], directory: string): boolean {
  const child = detach(args, { cwd: directory, stdio: 'ignore' }).on('error', () => {})
  child.unref()
  return child.pid !== undefined
}

/** Waits until the daemon listens for clients. The caller must exit afterwards. */
export function startDaemonInBackground(args: readonly string[], directory: string): Promise<BackgroundStart> {
  const env = { ...process.env, [PARENT_WAITS]: '1' }
  return new Promise(resolve => {
    setTimeout(resolve, LISTEN_TIMEOUT_MS, 'slow')
    detach(args, { cwd: directory, env, stdio: ['ignore', 'ignore', 'ignore', 'ipc'] })
      .on('message', () => resolve('listening'))
      .on('error', () => resolve('failed'))
      .on('exit', exitCode => resolve(exitCode === null ? 'failed' : { exitCode }))
  })
}

/** Lets a waiting parent exit. */
export function reportListening(): void {
  if (process.env[PARENT_WAITS] === undefined) return
  delete process.env[PARENT_WAITS]
  // The callback takes the error if the parent has exited.
  process.send?.('listening', () => {})
}
