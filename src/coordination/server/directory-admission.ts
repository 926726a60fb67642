// Access to a daemon's coordination server without native code, where no client can be identified. A restricted
// directory admits the server's user and one group (spec: stream-socket 2). In: --mode, --group, and the group that the
// daemon admits. Out: the server's options.

import { constants } from 'node:fs'
import type { PeerCredentials } from '../../base/sys/unix-socket.js'
import type { CoordinationServerOptions } from './server.js'
import { AdministratorCheck, type AdministratorCheckOptions } from './server-access.js'

const UNKNOWN_PEER: PeerCredentials = { pid: 0, uid: -1, gid: -1 }

export type SocketAccess = Pick<CoordinationServerOptions, 'mode' | 'gid' | 'admission' | 'authorize' | 'credentialsOf'>

/** Throws if the mode asks for more than a group. */
export function directoryAdmission(
  wanted: { readonly mode: number; readonly gid: number | undefined },
  daemonGid: number | undefined,
  { cmap, log }: AdministratorCheckOptions,
): SocketAccess {
  if ((wanted.mode & constants.S_IWOTH) !== 0)
    throw new Error('without the native binding, --mode cannot admit all users; name a group with --group')
  const gid = (wanted.mode & constants.S_IWGRP) === 0 ? undefined : (wanted.gid ?? daemonGid)
  const group = gid === undefined ? '' : ` and group ${gid}`
  log(`uidgid does not apply without the native binding: the socket admits the server's user${group}.`)
  const access: SocketAccess = { mode: 'directory', gid, credentialsOf: () => UNKNOWN_PEER }
  // The daemon admits each of these clients too, which makes it an administrator.
  if (gid === undefined || gid === daemonGid) return access
  const reason = 'without the native binding, --group must be system.ipc_group of a portable daemon'
  log(`Administrative calls are refused: ${reason}.`)
  const credentialsOf = (): never => {
    throw new Error(reason)
  }
  const check = new AdministratorCheck({ cmap, log, credentialsOf })
  return { ...access, authorize: check.authorize.bind(check) }
}
