// The interface between the daemon's main thread and its executive (the worker thread that runs the ring): the
// executive's reports and the commands that it accepts. The embedded library uses the same executive. Its lifecycle is
// described in docs/internals/runtime.md.

import type { ConfigurationRead, MapEntry } from '../../engine/services/cfg/types.js'
import type { RingIdentity } from '../../engine/totem/types.js'
import type { LogFilterState } from '../log/filter.js'
import type { LogRecord } from '../log/record.js'
import type { ServiceReport } from '../observe/member-report.js'
import type { MembershipRecord } from '../observe/membership-record.js'
import type { NodeSnapshot } from '../observe/snapshot.js'
import type { NoticeRoute } from './death-notice.js'
import type { HostInspection } from './node-reporter.js'

/** How the executive exited. Reported once, as the last message. */
export type ExecutiveEnd =
  /** The node left the ring and closed everything, on request or for a reason of its own, which has been logged. */
  | { readonly kind: 'left'; readonly reason?: string | undefined }
  /**
   * An administrator killed the node, locally or remotely. It exited at once, without notifying other nodes. This has
   * been logged.
   */
  | { readonly kind: 'killed'; readonly reason: string }
  /** The executive stopped on a fatal error; `code` is that condition's exit code (spec: config 15.2). */
  | { readonly kind: 'fatal'; readonly code: number; readonly message: string; readonly systemCode?: string }
  /** The worker exited without a report: an uncaught exception, or the thread was terminated. */
  | { readonly kind: 'died'; readonly error: Error | undefined; readonly exitCode: number }

/** Tasks that the executive delegates because it never blocks. Called on the main thread. */
export interface MainThreadTasks {
  /**
   * The node must shut down gracefully, for a reason that has been logged. Call `leave` when everything else is ready.
   */
  leaveWanted(reason: string): void
  readConfiguration(): Promise<ConfigurationRead>
  /** Gathers the host's facts for this node's report. */
  inspectHost?(): Promise<HostInspection>
  /** Reopens the log files. Returns whether that succeeded. */
  reopenLogFiles(): boolean
  /** Called with all keys below `logging.` after a change. Returns the new log filter; undefined if it is unchanged. */
  loggingChanged(entries: readonly MapEntry[]): LogFilterState | undefined
}

/** Receives the executive's reports. Called on the main thread. */
export interface ExecutiveListener {
  /**
   * The tasks that the executive delegates. An application that embeds the engine omits them; the engine then uses no
   * configuration or log files, and leaves the ring without waiting for the main thread.
   */
  readonly tasks?: MainThreadTasks
  /** The services of an embedded node, for a health check. */
  reportServices?(): ServiceReport | undefined
  log(record: LogRecord): void
  /** Called just before `synchronized`. */
  ringChanged?(ring: RingIdentity, members: readonly number[]): void
  /** Called once per membership, when the services have synchronised and are available. */
  synchronized(): void
  /** The membership has changed, and why. */
  membershipExplained?(record: MembershipRecord): void
  /** Called when an administrator requests a dump of the flight data. */
  flightDataWanted?(): void
  /** Called when the sockets for clients exist. They refuse with TRY_AGAIN until the first synchronisation. */
  listening?(): void
  /** Called when ring 0 is down, and a host joins with this node's address there. `by`: its address on ring 1. */
  addressTaken?(by: string): void
  /** Called when the routes of this node's death notice may have changed. Empty if it sends none. */
  noticeRoutes?(routes: readonly NoticeRoute[]): void
  /** Called with a stop notice from any host, at a limited rate. */
  stopNotice?(datagram: Uint8Array): void
  ended(end: ExecutiveEnd): void
}

export interface ExecutiveHandle {
  /** A counter in shared memory that the executive increments at every turn. If it stops, the executive has stalled. */
  readonly heartbeat: Int32Array
  readonly ringId?: { readonly problem: string | undefined } | undefined
  /** Takes a snapshot of the node's state. Does not resolve while the executive is stalled. */
  snapshot(): Promise<NodeSnapshot>
  /** Replaces this node's host report. */
  reportHost?(text: string): void
  /** Moves ring 1 of wires 1.4 and 2.4, or the link of udp on wire 3, to another address of this host. */
  rebind?(address: string): void
  /** Asks the executive to leave the ring gracefully; `ended` follows. Idempotent. */
  leave(): void
  /**
   * Stops the executive synchronously, for `exit` handlers. Blocks for at most `timeoutMs`, and returns true if it has
   * stopped.
   */
  stopNow(timeoutMs: number): boolean
}
