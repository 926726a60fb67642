// The main thread's part of this node's report for `corosync-explain health`. In: a reader of the configuration, and
// the coordination server's socket. Out: what a start would load now, whether the arbiter of the quorum device is
// reachable, and the problems of this host. It logs nothing.

import { connect } from 'node:net'
import { readMarker } from '../coordination/storage/host-marker.js'
import { configuredFolderIn } from '../coordination/storage/service-directories.js'
import type { MapValue } from '../engine/config/map.js'
import type { Configuration } from '../engine/config/types.js'
import type { HostInspection } from '../runtime/executive/node-reporter.js'
import { findUnwritableFolder } from '../runtime/executive/unwritable-folder.js'

/** Less than the time that a report waits for its host, so that a slow name server hides no other problem. */
const FILE_MS = 2000
const ARBITER_MS = 1500
const ARBITER_PORT = 5403

export class HostInspector {
  readonly #readFile: () => Promise<HostInspection['file']>
  readonly #start: Configuration
  /** A read that hangs is not started again. */
  #reading: Promise<HostInspection['file']> | undefined

  constructor(readFile: () => Promise<HostInspection['file']>, start: Configuration) {
    this.#readFile = readFile
    this.#start = start
  }

  /** `given`: the values of the file that was loaded last. */
  async inspect(given: Configuration['given']): Promise<HostInspection> {
    this.#reading ??= this.#readFile()
      .catch(() => undefined)
      .finally(() => {
        this.#reading = undefined
      })
    const late = new Promise<undefined>(resolve => setTimeout(() => resolve(undefined), FILE_MS).unref())
    const [file, problems, reachesArbiter, unwritableFolder] = await Promise.all([
      Promise.race([this.#reading, late]),
      this.#serverProblems(),
      connectsToArbiter(new Map(given)),
      readMarker(configuredFolderIn(this.#start.stateDir, this.#start)).then(marker =>
        findUnwritableFolder(marker?.folders ?? []),
      ),
    ])
    return { file, problems, reachesArbiter, unwritableFolder }
  }

  async #serverProblems(): Promise<readonly string[]> {
    // Imported lazily, because most daemons are never asked.
    const { serverProblems } = await import('../node/health/server-checks.js')
    return serverProblems(this.#start.ipcPrefix)
  }
}

/** corosync-qdevice keeps voting for about 16 s after it has lost corosync-qnetd, so its vote proves little. */
async function connectsToArbiter(values: ReadonlyMap<string, MapValue>): Promise<boolean | undefined> {
  const text = (name: string): string => String(values.get(`quorum.device.${name}`)?.value ?? '')
  if (text('model') !== 'net' || text('net.host') === '') return undefined
  const family = Number(text('net.force_ip_version'))
  return new Promise<boolean>(resolve => {
    const socket = connect({ host: text('net.host'), port: Number(text('net.port') || ARBITER_PORT), family })
    const end = (isConnected: boolean): void => {
      socket.destroy()
      resolve(isConnected)
    }
    socket.on('connect', () => end(true)).on('error', () => end(false))
    socket.setTimeout(ARBITER_MS, () => end(false))
  }).catch(() => false)
}
