// Lets the coordination servers of tests run without the native binding, which reads the credentials of their clients.

import { hasNativeBinding } from '../../../src/base/sys/native.js'
import type { CoordinationServerOptions } from '../../../src/coordination/server/server.js'

/** Options for a server. Without the binding, every client counts as this process. */
export function peerCredentials(): Pick<CoordinationServerOptions, 'credentialsOf'> {
  const own = { pid: process.pid, uid: process.geteuid?.() ?? 0, gid: process.getegid?.() ?? 0 }
  return hasNativeBinding() ? {} : { credentialsOf: () => own }
}
