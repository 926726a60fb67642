// Chooses a client's transport: libqb IPC, which C daemons have too, or the stream socket (spec: stream-socket 1.1).
// In: a service, the location of the daemon. Out: a connected client.

import { Errno } from '../../base/sys/errno.js'
import { hasNativeBinding } from '../../base/sys/native.js'
import { IpcClient, type IpcClientListener, type IpcClientOptions } from './client.js'
import type { IpcError } from './errors.js'
import { chosenDirectory, findStreamSocket } from './stream/location.js'

export interface ConnectServiceOptions extends IpcClientOptions {
  /** True if the caller has named libqb's sockets. The stream socket could be another daemon's. */
  readonly isLibqbOnly?: boolean
}

/** Rejects like `IpcClient.connect`. */
export async function connectService(
  service: string,
  options: ConnectServiceOptions,
  listener: IpcClientListener,
): Promise<IpcClient> {
  const overLibqb = (): Promise<IpcClient> => IpcClient.connect(service, options, listener)
  // Loaded on demand, because tools should start fast.
  const overStream = async (): Promise<IpcClient> =>
    (await import('./stream/client-handshake.js')).connectStream(service, options, listener)
  if (options.isLibqbOnly === true) return overLibqb()
  if (chosenDirectory() !== undefined || !hasNativeBinding()) return overStream()
  if (findStreamSocket(options.prefix ?? '')?.isRestricted !== true) return overLibqb()
  // A portable daemon comes first, because any user can bind the abstract names that it leaves free.
  return overStream().catch((error: IpcError) => {
    if (!isAbsent(error) && error.errno !== Errno.EACCES) throw error
    // The directory may be left from a daemon that was killed.
    return overLibqb().catch((other: IpcError) => Promise.reject(isAbsent(other) ? error : other))
  })
}

function isAbsent({ errno }: IpcError): boolean {
  return errno === Errno.ECONNREFUSED || errno === Errno.ENOENT
}
