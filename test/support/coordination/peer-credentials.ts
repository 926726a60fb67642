// Lets the coordination servers of tests run without the native binding, which reads the credentials of their clients.

import { hasNativeBinding } from '../../../src/base/sys/native.js'
import type { CoordinationServerOptions } from '../../../src/library/coordination/server/server.js'

/** Options for a server. Without the binding, its clients are unknown, as they are to corosync-services. */
export function peerCredentials(): Pick<CoordinationServerOptions, 'credentialsOf'> {
  return hasNativeBinding() ? {} : { credentialsOf: () => ({ pid: 0, uid: -1, gid: -1 }) }
}
