// Connection errors on the client side.

import { Errno } from '../../base/sys/errno.js'

/** `errno` is the error number that C programs would get. */
export class IpcError extends Error {
  readonly errno: number

  constructor(errno: number, message: string, options?: { readonly cause?: unknown }) {
    super(message, options)
    this.name = 'IpcError'
    this.errno = errno
  }
}

/** Converts any error of a system call or of Node to an IpcError; `what` names the operation. */
export function asIpcError(error: unknown, what: string): IpcError {
  if (error instanceof IpcError) return error
  const message = `${what}: ${error instanceof Error ? error.message : String(error)}`
  const errno = (error as { errno?: unknown }).errno
  // Node.js reports errno as a negative number.
  return new IpcError(typeof errno === 'number' ? Math.abs(errno) : Errno.EIO, message, { cause: error })
}
