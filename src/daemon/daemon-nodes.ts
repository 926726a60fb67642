// Builds the parts of the daemon that depend on the node's address and id: once, and again after each change of them.
// In: a configuration. Out: the node's programs, and a function that starts its executive and watches the host for it.

import { type FSWatcher, watch } from 'node:fs'
import { basename, dirname, resolve } from 'node:path'
import { hostReportOf, readMarker } from '../coordination/storage/host-marker.js'
import { configuredFolderIn } from '../coordination/storage/service-directories.js'
import type { Configuration } from '../engine/config/types.js'
import type { StopVerdict } from '../node/health/check/service-findings.js'
import type { startExecutive } from '../runtime/executive/handle.js'
import { type ExecutiveSetup, executiveSetup } from '../runtime/executive/setup.js'
import type { ExecutiveListener } from '../runtime/executive/types.js'
import type { LogFilterState } from '../runtime/log/filter.js'
import type { Logger } from '../runtime/log/logger.js'
import type { AvailabilityReading } from '../runtime/observe/availability-reading.js'
import type { ServiceReport } from '../runtime/observe/member-report.js'
import { sentence } from '../runtime/observe/words.js'
import type { EngineRecording } from '../runtime/recorder/engine-recording.js'
import { AddressFollower } from './address-follower.js'
import { AvailabilityAgent } from './availability-agent.js'
import type { NodeParts } from './daemon.js'
import { loopbackFault } from './host-faults.js'
import { LiveConfiguration } from './live-configuration.js'
import { ADDRESS_POLL_MS, type RingAddresses } from './ring-addresses.js'
import { ServerProcess } from './server-process.js'
import { type DaemonPrograms, programPath, ServicePrograms, together } from './service-programs.js'

export interface DaemonNodesOptions {
  /** The absolute path of the main configuration file. */
  readonly configFile: string
  /** The directory where the daemon was started. */
  readonly directory: string
  readonly environment: Readonly<Record<string, string | undefined>>
  readonly logger: Logger
  readonly addresses: RingAddresses
  /** Also run the coordination server, as a child process. */
  readonly withServer: boolean
  readonly startThread: typeof startExecutive
}

export class DaemonNodes {
  readonly #options: DaemonNodesOptions
  #agent: AvailabilityAgent | undefined
  /** Each address has a ring id file of its own, but the ring ids of this host must keep rising. */
  #ringSequence = 0

  constructor(options: DaemonNodesOptions) {
    this.#options = options
  }

  availabilityReport(): Promise<{ readonly metrics?: AvailabilityReading }> {
    return this.#agent?.report() ?? Promise.reject(new Error('the availability manager is no longer enabled'))
  }

  /** Empty without an agent that replies. */
  async agentStopVerdicts(nodeId: number): Promise<readonly StopVerdict[]> {
    return (await this.#agent?.stopVerdicts(nodeId).catch(() => undefined)) ?? []
  }

  async prepare(configuration: Configuration, recording?: EngineRecording): Promise<NodeParts> {
    const { configFile: path, directory, environment, logger, addresses, startThread } = this.#options
    const loopback = loopbackFault(configuration)
    if (loopback !== undefined)
      logger.log('warning', 'MAIN', `${sentence(loopback.summary)} ${sentence(loopback.remedy)}`)
    const servicesFolder = configuredFolderIn(configuration.stateDir, configuration)
    const hostReport = hostReportOf(await readMarker(servicesFolder))
    return {
      live: new LiveConfiguration({ start: configuration, path, directory, environment, logger, addresses }),
      tokenTimeoutMs: configuration.totem.tokenTimeoutMs,
      programs: this.#programsOf(configuration),
      inspectFailover: () => this.#inspectFailover(),
      startExecutive: (listener, restart) => {
        const node = { rebind: (address: string) => executive.rebind?.(address), restart }
        const follower = new AddressFollower(configuration, addresses, node, (...line) => logger.log(...line))
        const review = (): void => {
          addresses.poll()
          follower.review()
        }
        const following: ExecutiveListener = {
          ...listener,
          ringChanged: (ring, members) => {
            this.#ringSequence = ring.seq
            follower.ringFormed(members.length)
          },
          addressTaken: by => {
            addresses.poll()
            follower.addressTaken(by)
          },
          noticeRoutes: routes => this.#agent?.setNoticeRoutes(routes),
          stopNotice: datagram => this.#agent?.passStopNotice(datagram),
          ended: end => {
            clearInterval(timer)
            stopWatching()
            listener.ended(end)
          },
        }
        const setup = {
          ...setupOf(configuration, logger.filter.state),
          hostReport,
          ringSequenceMin: this.#ringSequence,
        }
        const executive = startThread(setup, following, recording)
        const stopWatching = watchMarker(servicesFolder, text => executive.reportHost?.(text))
        const timer = addresses.rings.length > 0 ? setInterval(review, ADDRESS_POLL_MS).unref() : undefined
        review()
        return executive
      },
    }
  }

  async #inspectFailover(): Promise<ServiceReport> {
    try {
      return (await this.#agent?.serviceReport()) ?? { soleServices: [] }
    } catch (error) {
      const summary = `services cannot fail over: ${(error as Error).message}`
      return { faults: [{ status: 'warning', kind: 'failover', summary, remedy: "read the daemon's log there" }] }
    }
  }

  #programsOf({ services, availability, ipcPrefix }: Configuration): DaemonPrograms {
    const { directory, environment, logger, withServer } = this.#options
    const unit = environment.COROSYNC_AMF_SYSTEMD_UNIT
    const programs = new ServicePrograms({ services, unit, path: programPath(environment.PATH), logger })
    this.#agent =
      availability && new AvailabilityAgent({ logger, ipcPrefix, file: resolve(directory, availability.file) })
    const clients = this.#agent === undefined ? programs : together(this.#agent, programs)
    return withServer ? new ServerProcess({ logger, ipcPrefix, environment, clients }) : clients
  }
}

/** The executive's setup. Unlike an embedded node, the daemon uses realtime scheduling and serves local clients. */
function setupOf(configuration: Configuration, filter: LogFilterState): ExecutiveSetup {
  const { stateDir, scheduling, ipcPrefix: prefix, ipcGid: gid } = configuration
  const transport = configuration.ipcType === 'socket' ? 'socket' : 'shm'
  return executiveSetup(configuration, filter, { stateDir, scheduling, ipc: { transport, prefix, gid } })
}

// Follows the marker of this host, which a coordination server or a restore may write while the daemon runs. In: the
// daemon's state directory. Out: the host report that the daemon sends to the ring.

/** The polling interval if the directory cannot be watched, for example at the limit of inotify instances. */
const POLL_MS = 500

/**
 * Calls `report` once at the start, and after each possible change, until the returned function is called. It does not
 * keep the process alive.
 */
function watchMarker(defaultFolder: string, report: (text: string) => void): () => void {
  let isReading = false
  let isStale = false
  const read = async (): Promise<void> => {
    isStale = true
    if (isReading) return
    isReading = true
    while (isStale) {
      isStale = false
      report(hostReportOf(await readMarker(defaultFolder)))
    }
    isReading = false
  }
  let timer: NodeJS.Timeout | undefined
  let watcher: FSWatcher | undefined
  const poll = (): void => {
    timer = setInterval(read, POLL_MS).unref()
  }
  try {
    watcher = watch(dirname(defaultFolder), { persistent: false }, (_event, name) => {
      if (name?.endsWith(basename(defaultFolder)) ?? true) read()
    }).once('error', poll)
  } catch {
    poll()
  }
  read()
  return () => {
    watcher?.close()
    clearInterval(timer)
  }
}
