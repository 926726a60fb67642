// Decides which cluster a tool addresses: the servers that the user names, else this host's daemon, else the user's
// standalone node. In: --server, --credential-file and the environment. Out: options for the client.

import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { readLimitedFileSync } from '../../base/sys/limited-file.js'
import { localSocketPath } from '../../client/local-socket.js'
import { ArgumentError } from '../../connection/core/validation/arguments.js'
import { daemonStreamSocket } from '../../connection/daemon-ipc/daemon-access.js'
import { DEFAULT_STATE_DIR } from '../../coordination/storage/service-directories.js'
import { configurationModulePath } from '../../engine/config/default-files.js'

export const TARGET_USAGE = `options that select a standalone or embedded node, instead of this host's daemon:
  --server ADDRESS,...     HOST[:PORT] or the path of a socket (COROSYNC_SERVERS, or those in the credential file)
  --credential-file FILE   such as admin.json of init (COROSYNC_CREDENTIAL_FILE)
  --no-learn-servers       use only these servers, and none that the cluster reports (COROSYNC_LEARN_SERVERS=false)
  On a host without a daemon, the default is this user's corosync-node.`

export const OTHER_NODE_ADVICE = 'name a node with --credential-file FILE or --server ADDRESS'
export const NO_SERVER = `no server found: neither corosync nor this user's corosync-node is running; start one, or ${OTHER_NODE_ADVICE}`

export interface Target {
  readonly servers?: readonly string[]
  readonly credentialFile?: string
  readonly learnServers?: false
  readonly leaseMs?: number
}

/** These options precede getopt and have no abbreviations, so that `--s` still means `--shared`. */
export function splitTargetOptions(all: readonly string[]): { args: readonly string[]; given: Target | undefined } {
  const args: string[] = []
  const rest = [...all]
  let given: Target | undefined
  while (rest.length > 0 && rest[0] !== '--') {
    const arg = rest.shift()!
    if (arg === '--no-learn-servers') {
      given = { ...given, learnServers: false }
      continue
    }
    const [, name, attached] = /^--(server|credential-file)(?:=(.*))?$/s.exec(arg) ?? []
    if (name === undefined) {
      args.push(arg)
      continue
    }
    const value = attached ?? (rest[0]?.startsWith('-') === false ? rest.shift()! : '')
    if (name === 'server') given = { ...given, servers: [...(given?.servers ?? []), ...value.split(',')] }
    else given = { ...given, credentialFile: value }
  }
  return { args: [...args, ...rest], given }
}

/** Undefined stands for the daemon. */
export function chooseTarget(given: Target | undefined, hasDaemon = hostHasDaemon): Target | undefined {
  const { env } = process
  if (given?.servers?.includes('')) throw new ArgumentError('--server needs an address')
  if (given?.credentialFile === '') throw new ArgumentError('--credential-file needs the name of a file')
  const isNamed = given?.servers !== undefined || given?.credentialFile !== undefined
  if (isNamed || env.COROSYNC_SERVERS || env.COROSYNC_CREDENTIAL_FILE) return given ?? {}
  const socket = standaloneSocket()
  return socket === undefined || meansDaemon(hasDaemon) ? undefined : { servers: [socket] }
}

/** True if the environment names a daemon, or this host has one. */
export function meansDaemon(hasDaemon = hostHasDaemon): boolean {
  const { COROSYNC_SERVICES_SOCKET, COROSYNC_IPC_PREFIX, COROSYNC_IPC_DIR } = process.env
  return COROSYNC_SERVICES_SOCKET !== undefined || Boolean(COROSYNC_IPC_PREFIX || COROSYNC_IPC_DIR) || hasDaemon()
}

export function standaloneSocket(): string | undefined {
  try {
    return existsSync(localSocketPath()) ? localSocketPath() : undefined
  } catch {
    // This user has no home directory.
    return undefined
  }
}

/** A stopped daemon with stored state counts too: during its restart, a lock must not come from another cluster. */
function hostHasDaemon(): boolean {
  const signs = [
    () => /[@/](cmap|corosync-services\.sock)@*$/m.test(readFileSync('/proc/net/unix', 'latin1')),
    () => daemonStreamSocket() !== undefined,
    () => readdirSync(DEFAULT_STATE_DIR).some(name => /^(marker-)?services-/.test(name)),
    // Its state may be elsewhere.
    () => Boolean(process.env.COROSYNC_RUN_DIR || process.env.COROSYNC_MAIN_CONFIG_FILE),
    () => configurationModulePath(process.env) !== undefined,
    () => /^\s*state_dir\s*:/m.test(readLimitedFileSync('/etc/corosync/corosync.conf').toString('latin1')),
  ]
  return signs.some(isPresent => {
    try {
      return isPresent()
    } catch (error) {
      return (error as NodeJS.ErrnoException).code !== 'ENOENT'
    }
  })
}
