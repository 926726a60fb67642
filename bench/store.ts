// What the comparisons with etcd share: their prerequisites, and the handle of a store-process.ts.
//
//   npm install --prefix DIR etcd3     the Node.js client of etcd; COROSYNC_BENCH_CLIENTS=DIR

import { type ChildProcess, fork } from 'node:child_process'
import { existsSync, statfsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { refuse } from './command-line.js'
import { missingCommand } from './etcd.js'
import type { StoreReading, StoreRequest } from './store-process.js'

export const clients = process.env.COROSYNC_BENCH_CLIENTS ?? ''
const STORE = fileURLToPath(new URL('./store-process.js', import.meta.url))
/** Unlike /tmp, this is on a disk on most systems. */
export const DISK = '/var/tmp'
const TMPFS_MAGIC = 0x01021994

/** Returns the reason why a peer, by default etcd, cannot be measured with its Node.js client, if there is one. */
export function peerBlocker(commands?: readonly string[]): string | undefined {
  if (clients === '') return 'COROSYNC_BENCH_CLIENTS is not set'
  const missing = missingCommand(commands)
  return missing && `${missing} is not installed`
}

export class Store {
  readonly process = fork(STORE)

  call(request: StoreRequest): Promise<StoreReading> {
    return new Promise((resolve, reject) => {
      const ended = () => reject(new Error('the program has exited'))
      this.process.once('exit', ended)
      this.process.once('message', (answer: { result?: StoreReading; error?: string }) => {
        this.process.off('exit', ended)
        if (answer.result !== undefined) resolve(answer.result)
        else reject(new Error(answer.error))
      })
      this.process.send(request)
    })
  }
}

export async function end(child: ChildProcess, signal: 'SIGTERM' | 'SIGKILL' = 'SIGKILL'): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return
  const ended = new Promise(resolve => child.once('exit', resolve))
  child.kill(signal)
  await ended
}

export function checkDirectory(directory: string): void {
  if (!existsSync(directory)) refuse(`--directory: ${directory} does not exist`)
  if (statfsSync(directory).type === TMPFS_MAGIC) {
    refuse(`--directory: ${directory} is in memory, where a sync costs nothing`)
  }
}
