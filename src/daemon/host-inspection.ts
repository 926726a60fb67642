// The main thread's part of this node's report for `corosync-explain health`. In: a reader of the configuration, and
// the coordination server's socket. Out: what a start would load now, whether the arbiter of the quorum device is
// reachable, and the problems of this host. It logs nothing.

import { connect } from 'node:net'
import { readMarker } from '../coordination/storage/host-marker.js'
import { configuredFolderIn } from '../coordination/storage/service-directories.js'
import { isLoopbackAddress } from '../engine/config/ip.js'
import type { MapValue } from '../engine/config/map.js'
import type { Configuration } from '../engine/config/types.js'
import type { HostInspection } from '../runtime/executive/node-reporter.js'
import { isOnHost } from '../runtime/executive/own-address.js'
import { inspectFolders } from '../runtime/executive/state-folders.js'
import type { HostFault } from '../runtime/observe/member-report.js'
import { deadProgramFaults, loopbackFault, modelFileFaults, movedNameFaults } from './host-faults.js'

/** Less than the time that a report waits for its host, so that a slow name server hides no other problem. */
const FILE_MS = 2000
const ARBITER_MS = 1500
const ARBITER_PORT = 5403

type ReadFile = () => Promise<Configuration | 'invalid'>

export class HostInspector {
  readonly #readFile: ReadFile
  readonly #start: Configuration
  /** The values of the last valid file. */
  #given: Configuration['given']
  /** The addresses that the names had when the nodelist was last changed. */
  #members: Configuration['members']
  /** A read that hangs is not started again. */
  #reading: Promise<Configuration | 'invalid' | undefined> | undefined

  constructor(readFile: ReadFile, start: Configuration) {
    this.#readFile = readFile
    this.#start = start
    this.#given = start.given
    this.#members = start.members
  }

  reloaded(given: Configuration['given'], { members }: Configuration): void {
    if (!hasSameNodelist(given, this.#given)) this.#members = members
    this.#given = given
  }

  async inspect(): Promise<HostInspection> {
    this.#reading ??= this.#readFile()
      .catch(() => undefined)
      .finally(() => {
        this.#reading = undefined
      })
    const late = new Promise<undefined>(resolve => setTimeout(() => resolve(undefined), FILE_MS).unref())
    const [loaded, server, arbiter, ofFolders, dead] = await Promise.all([
      Promise.race([this.#reading, late]),
      this.#inspectServer(),
      inspectArbiter(new Map(this.#given)),
      readMarker(configuredFolderIn(this.#start.stateDir, this.#start)).then(marker =>
        inspectFolders(marker?.folders ?? []),
      ),
      deadProgramFaults(this.#start),
    ])
    const found = { ...server, ...arbiter, ...ofFolders }
    const faults = [...dead, ...(server.faults ?? [])]
    if (typeof loaded !== 'object') return { ...found, file: loaded, faults }
    const file = { given: loaded.given, key: loaded.crypto?.key ?? loaded.legacyWire?.security?.key }
    return { ...found, file, faults: [...faults, ...this.#addressFaults(loaded), ...modelFileFaults(loaded)] }
  }

  #addressFaults(loaded: Configuration): readonly HostFault[] {
    const loopback = loopbackFault(this.#start)
    if (loopback !== undefined) return [loopback]
    const isComparable = !loaded.hasLiveNames && hasSameNodelist(loaded.given, this.#given)
    return isComparable ? movedNameFaults({ members: this.#members }, loaded) : []
  }

  async #inspectServer(): Promise<Pick<HostInspection, 'problems' | 'faults' | 'unusedServices'>> {
    // Imported lazily, because most daemons are never asked.
    const { inspectServer } = await import('../node/health/server-checks.js')
    return inspectServer(this.#start.ipcPrefix)
  }
}

function hasSameNodelist(a: Configuration['given'], b: Configuration['given']): boolean {
  const listOf = (given: Configuration['given']): string =>
    `${given.flatMap(([key, { value }]) => (key.startsWith('nodelist.node.') ? `${key}=${value}` : [])).sort()}`
  return listOf(a) === listOf(b)
}

/** corosync-qdevice keeps voting for about 16 s after it has lost corosync-qnetd, so its vote proves little. */
async function inspectArbiter(
  values: ReadonlyMap<string, MapValue>,
): Promise<Pick<HostInspection, 'reachesArbiter' | 'arbiterAddress' | 'hostsArbiter'>> {
  const text = (name: string): string => String(values.get(`quorum.device.${name}`)?.value ?? '')
  if (text('model') !== 'net' || text('net.host') === '') return {}
  const family = Number(text('net.force_ip_version'))
  const address = await new Promise<string | undefined>(resolve => {
    const socket = connect({ host: text('net.host'), port: Number(text('net.port') || ARBITER_PORT), family })
    const end = (reached?: string): void => {
      socket.destroy()
      resolve(reached)
    }
    socket.on('connect', () => end(socket.remoteAddress)).on('error', () => end())
    socket.setTimeout(ARBITER_MS, () => end())
  }).catch(() => undefined)
  if (address === undefined) return { reachesArbiter: false }
  return {
    reachesArbiter: true,
    arbiterAddress: address,
    hostsArbiter: isLoopbackAddress(address) || (await isOnHost(address).catch(() => false)),
  }
}
