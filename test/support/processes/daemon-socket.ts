// Removes the stream sockets of killed daemons. Each test picks a new prefix, so their directories would pile up.

import { rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { streamSocketPath } from '../../../src/runtime/ipc/stream/location.js'

/** It belongs to a daemon that this process has not started. */
const INHERITED_PREFIX = process.env.COROSYNC_IPC_PREFIX
const directories = new Set<string>()

process.on('exit', () => {
  for (const directory of directories) rmSync(directory, { recursive: true, force: true })
})

export function removeSocketAtExit(prefix: string | undefined, uid?: number): void {
  if (prefix && prefix !== INHERITED_PREFIX) directories.add(dirname(streamSocketPath(prefix, uid)))
}
