// The shared memory and messages between the main thread and the executive's worker. Group events use mailboxes instead
// (mailbox.ts); this channel carries infrequent things such as log lines, ring changes and the exit.

import type { ConfigurationRead, MapEntry } from '../../engine/services/cfg/types.js'
import type { RingIdentity } from '../../engine/totem/types.js'
import type { LogFilterState } from '../log/filter.js'
import type { LogRecord } from '../log/record.js'
import type { MembershipRecord } from '../observe/membership-record.js'
import type { NodeSnapshot } from '../observe/snapshot.js'
import type { PreparedNotice } from './death-notice.js'
import type { LostHost } from './explanations.js'
import type { FromService, ToService } from './local-programs.js'
import type { SharedMemory } from './mailbox.js'
import type { HostInspection } from './node-reporter.js'
import type { FromPeers, ToPeers } from './peers.js'
import type { ExecutiveSetup } from './setup.js'

/** Words of the memory that the two threads share, besides mailboxes. */
export const SharedWord = {
  /** Advances at every turn of the executive's loop. */
  HEARTBEAT: 0,
  /** The main thread's stop request: none, graceful or immediate. */
  STOP: 1,
  /** Set when the executive has stopped; the main thread may be waiting for it. */
  STOPPED: 2,
  /** Set while a wake-up of the executive is pending. */
  TO_EXECUTIVE: 3,
  /** Set while a wake-up of the main thread is pending. */
  TO_MAIN: 4,
  /** Lines of the log that the main thread has not written yet. */
  LINES_WAITING: 5,
  /** Answers and events of services that the main thread has not taken yet. */
  SERVICE_WAITING: 6,
  /** Side datagrams that the main thread has not taken yet. */
  SIDE_WAITING: 7,
} as const
export const SHARED_BYTES = 64
/** The memory from this byte on belongs to pause-record.ts. */
export const PAUSES_OFFSET = 40

/** An in-process client with more unread responses and events than this is disconnected. */
export const SERVICE_WAITING_MAX = 65_536

/** Further side datagrams are dropped while this many wait for the main thread. */
export const SIDE_WAITING_MAX = 1024

export const StopWish = { NONE: 0, LEAVE: 1, AT_ONCE: 2 } as const

export interface WorkerData {
  readonly setup: ExecutiveSetup
  readonly shared: SharedArrayBuffer
  /** Shared memory for the queues of changed mailboxes (mailbox-bell.ts). */
  readonly bells: SharedArrayBuffer
  /** The memory of ring-id-reserve.ts, if the node has a state directory. */
  readonly ringIds?: SharedArrayBuffer | undefined
  /** Shared memory into which the executive writes the data for a recording. */
  readonly recording?: SharedArrayBuffer
  /**
   * The eventfd that wakes the executive. The main thread owns it, and closes it after the worker exits. The portable
   * engine has none, and is woken by messages.
   */
  readonly wakerFd: number | undefined
  /** The pipe that wakes the main thread, with the same owner. Without one, that thread waits on TO_MAIN. */
  readonly mainWakerFd?: number | undefined
}

/** A message from the main thread to the executive. */
export type ToExecutive =
  | { readonly type: 'member'; readonly memory: SharedMemory }
  /** Hands over larger rings for the mailbox with this id. */
  | { readonly type: 'memberGrown'; readonly id: number; readonly memory: SharedMemory }
  /** A message from the in-process client to a service. */
  | { readonly type: 'program'; readonly message: ToService }
  | { readonly type: 'peers'; readonly message: ToPeers }
  /** Replies to the executive's requests. */
  | { readonly type: 'configuration'; readonly read: ConfigurationRead }
  | { readonly type: 'inspection'; readonly inspection: HostInspection }
  | { readonly type: 'logFilesReopened'; readonly worked: boolean }
  | { readonly type: 'logFilter'; readonly filter: LogFilterState }
  /** The nodes whose hosts responded to the probe for this membership record. */
  | { readonly type: 'hostsAnswered'; readonly record: number; readonly nodeIds: readonly number[] }
  | { readonly type: 'hostReport'; readonly text: string }
  /** See `RingTransport.rebind`. */
  | { readonly type: 'rebind'; readonly address: string }
  /** Requests a `snapshot` message. */
  | { readonly type: 'snapshotWanted' }
  | { readonly type: 'wake' }

/** A message from the executive to the main thread. */
export type FromExecutive =
  | { readonly type: 'log'; readonly record: LogRecord }
  | { readonly type: 'ring'; readonly ring: RingIdentity; readonly members: readonly number[] }
  /** The membership has changed, and why. */
  | { readonly type: 'membership'; readonly record: MembershipRecord }
  /** Asks which of these hosts still respond, although their daemons do not. */
  | { readonly type: 'hostsWanted'; readonly record: number; readonly hosts: readonly LostHost[] }
  | { readonly type: 'snapshot'; readonly snapshot: NodeSnapshot }
  /** The notice to send if this process dies; undefined withdraws it. */
  | { readonly type: 'deathNotice'; readonly notice: PreparedNotice | undefined }
  /** A message from a service to the in-process client. */
  | { readonly type: 'service'; readonly message: FromService }
  | { readonly type: 'peers'; readonly message: FromPeers }
  /** Asks for the addresses of a peer's name. */
  | { readonly type: 'lookUp'; readonly name: string }
  /** An administrator has requested a dump of the flight data. */
  | { readonly type: 'flightDataWanted' }
  | { readonly type: 'ringIdUsed' }
  | { readonly type: 'listening' }
  | { readonly type: 'addressTaken'; readonly by: string }
  /** Requests for the main thread; see MainThreadTasks. */
  | { readonly type: 'readConfiguration' }
  | { readonly type: 'inspectHost' }
  | { readonly type: 'reopenLogFiles' }
  | { readonly type: 'loggingChanged'; readonly entries: readonly MapEntry[] }
  | { readonly type: 'leaveWanted'; readonly reason: string }
  | { readonly type: 'killed'; readonly reason: string }
  | { readonly type: 'left'; readonly reason: string | undefined }
  | { readonly type: 'fatal'; readonly code: number; readonly message: string; readonly systemCode?: string }
