// Lets a worker thread wake the main thread through a pipe. A message and Atomics.notify cost more, and both signal
// while they hold a mutex that the woken thread needs: on a busy core it preempts the sender, and then has to wait.

import { closeSync } from 'node:fs'
import { Socket } from 'node:net'
import { isMainThread } from 'node:worker_threads'
import { isNativeLoaded } from './native.js'
import { openPipe } from './pipe.js'
import { isNodeJs } from './runtime.js'

const READ_BYTES = 64

export interface WakeUpPipe {
  /** A write blocks if the pipe is full, so write only when no wake-up is pending. */
  readonly writeFd: number
  /** Call this once the writing thread has exited. */
  close(): void
}

/**
 * The pipe does not keep the process alive. Returns undefined where the caller must use a slower way: in other
 * runtimes, in a worker, which may be terminated without closing it, and without the native module or free descriptors.
 */
export function openWakeUpPipe(onWakeUp: () => void): WakeUpPipe | undefined {
  if (!isMainThread || !isNativeLoaded() || !isNodeJs()) return undefined
  // The permission model may refuse sockets on descriptors.
  if (process.permission !== undefined) return undefined
  const pipe = tryOpenPipe()
  if (pipe === undefined) return undefined
  const callback = (): boolean => {
    onWakeUp()
    return true
  }
  const options = { fd: pipe.readFd, writable: false, onread: { buffer: new Uint8Array(READ_BYTES), callback } }
  const socket = new Socket(options).resume().unref()
  return {
    writeFd: pipe.writeFd,
    close: () => {
      socket.destroy()
      closeSync(pipe.writeFd)
    },
  }
}

function tryOpenPipe(): ReturnType<typeof openPipe> | undefined {
  try {
    return openPipe()
  } catch {
    return undefined
  }
}
