// Where `corosync-node`, the client and the tools find the socket of a user's standalone node.

import { homedir } from 'node:os'
import { join } from 'node:path'

/** It is beside the node's default state directory, and outlasts it. */
export function localSocketPath(): string {
  return join(process.env.XDG_STATE_HOME || join(homedir(), '.local', 'state'), 'corosync-ts.sock')
}
