// The state that the library keeps for one cluster handle, hidden from applications. Features reach it through
// `cluster.context`, so the handle does not have to know them.

import type { LogLevel } from '../../base/log-types.js'
import { escapeControls } from '../../base/printable.js'
import { LIBRARY_WORDING, type Wording } from '../../base/program-wording.js'
import type { LogRecord } from '../../runtime/log/record.js'
import type { AvailabilityReading } from '../../runtime/observe/availability-reading.js'
import { ReplicaDeparture } from './departure.js'
import type { NodePauses } from './engine-connection.js'
import type { Reconnector } from './reconnect/reconnector.js'
import { SYSTEM_TIMERS, type Timers } from './timers.js'

/** Identifies a feature and its type. The module that owns the feature declares it as a constant. */
export class FeatureKey<Feature extends object> {
  readonly instances = new WeakMap<ClusterContext, Feature>()
}

export class ClusterContext {
  /** The `log` option of `startNode` or `connect`. */
  logger: ((record: LogRecord) => void) | undefined
  /** Set while the coordination server logs the SA Forum calls of its clients. A call starts without `rc`. */
  logSaCall: ((name: string, pid: number, rc?: number) => void) | undefined
  wording: Wording = LIBRARY_WORDING
  /** The `strict` option of `startNode` or `connect`. */
  isStrict = true
  readonly hasStrictOption = true
  /** True if the user has asked for memory, so that writes need no disk. Set it before any service starts. */
  isMemoryOnly = false
  /** Set if this node must not hold locks or leaderships: the reason and the remedy. */
  lockRefusal: string | undefined
  /** False for a client of a daemon without a nodelist, which knows only its own node. */
  hasNodelist = true
  /**
   * The socket of the coordination server on this host, which may not be running. Undefined if the node is embedded,
   * if this process is the server, and after the cluster has closed.
   */
  serverSocket: string | undefined
  /** True for the result of `connect`, which can find the marker in the daemon's state directory. */
  sharesHostWithDaemon = false
  /** True beside a daemon, and for a node from a corosync.conf, unless its program has passed `encryption: false`. */
  mayHaveOpenRing = false
  /** Set with the `reconnect` option of `connect`. */
  reconnector: Reconnector | undefined
  /** True once a reconnecting client has used the coordination server. It then waits for a server that has exited. */
  awaitsServer = false
  /** Controls whether the connections to a daemon keep the process alive. Initially they do. */
  loopHold: { hold(isHeld: boolean): void } | undefined
  /** The groups to hide from listings: those of built-in services that an embedded node runs but no node uses. */
  unlistedGroups: () => readonly string[] = () => []
  /** Set once this handle uses the availability manager. */
  availabilityReading: (() => AvailabilityReading | undefined) | undefined
  /** True for an embedded node whose ring runs while this thread is blocked. */
  hasRingThread = false
  /** Set for an embedded node. */
  nodePauses: NodePauses | undefined
  /** A test cluster replaces these timers before any feature starts. */
  timers: Timers = SYSTEM_TIMERS
  readonly departure = new ReplicaDeparture()

  log(level: LogLevel, message: string, code?: LogRecord['code']): void {
    const { logger } = this
    logger?.({
      timeMs: this.timers.timeOfDay(),
      level,
      subsystem: 'CPG',
      message: escapeControls(message),
      ...(code && { code }),
    })
  }

  /** Logs an important message. If there is no logger, it emits a process warning instead. */
  alert(level: LogLevel, message: string, code?: LogRecord['code']): void {
    if (this.logger === undefined) process.emitWarning(escapeControls(message))
    else this.log(level, message, code)
  }

  /** The only instance of a feature, created at its first use. A process can join each group only once. */
  feature<Feature extends object>({ instances }: FeatureKey<Feature>, create: () => NoInfer<Feature>): Feature {
    let feature = instances.get(this)
    if (feature === undefined) {
      feature = create()
      instances.set(this, feature)
    }
    return feature
  }
}
