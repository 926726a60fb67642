// Sends events as signals on the D-Bus system bus (spec: tools 7.3). After a lost connection, the next event
// reconnects.

import { loadDbus, type Signal, SystemBus } from '../../base/sys/dbus.js'
import type { ClusterEvent, WayOut } from './events.js'
import type { NotifydLog } from './log.js'

/** Polling intervals for the connection: short while output is queued, long when only checking for a disconnect. */
const BUSY_MS = 10
const QUIET_MS = 500

/** Connecting blocks the process, so an attempt slower than SLOW_MS suspends further attempts for PAUSE_MS. */
const SLOW_MS = 1000
const PAUSE_MS = 60_000

/**
 * Link events use the same signal name as quorum events, as in the C tool. Receivers distinguish them by their
 * arguments.
 */
const MEMBERS: Readonly<Record<ClusterEvent['type'], string>> = {
  member: 'NodeStateChange',
  quorum: 'QuorumStateChange',
  program: 'ConnectionStateChange',
  link: 'QuorumStateChange',
}

export function signalOf(event: ClusterEvent): Signal {
  const { id, name } = event.node
  return {
    path: '/org/corosync',
    interface: 'org.corosync',
    member: MEMBERS[event.type],
    values: [name, id, ...subject(event), event.state],
  }
}

function subject(event: ClusterEvent): readonly (string | number)[] {
  switch (event.type) {
    case 'member':
      return [event.address]
    case 'quorum':
      return []
    case 'program':
      return [event.program]
    case 'link':
      return [event.peerId, event.link]
  }
}

export class DbusSignals implements WayOut {
  readonly #log: NotifydLog
  #timer: NodeJS.Timeout | undefined
  #bus: SystemBus | undefined
  #notBefore = 0

  /** Throws if libdbus is not installed. */
  constructor(log: NotifydLog) {
    loadDbus()
    this.#log = log
  }

  send(event: ClusterEvent): void {
    const signal = signalOf(event)
    // Detect a lost connection first, so that it is reopened below.
    this.#look()
    try {
      this.#bus ??= this.#connect()
      this.#bus.send(signal)
      this.#look()
    } catch (error) {
      this.#log.say('error', `Could not send the DBus signal ${signal.member}: ${(error as Error).message}`)
    }
  }

  #connect(): SystemBus {
    const began = performance.now()
    if (began < this.#notBefore) throw new Error('the bus is not responding')
    try {
      return new SystemBus()
    } finally {
      const ended = performance.now()
      if (ended - began > SLOW_MS) this.#notBefore = ended + PAUSE_MS
    }
  }

  async close(): Promise<void> {
    clearTimeout(this.#timer)
    this.#bus?.close()
  }

  #look(): void {
    if (this.#bus?.turn() === false) this.#lost()
    clearTimeout(this.#timer)
    if (this.#bus === undefined) return
    this.#timer = setTimeout(() => this.#look(), this.#bus.waiting > 0 ? BUSY_MS : QUIET_MS).unref()
  }

  #lost(): void {
    this.#log.say('error', 'DBus connection lost')
    this.#bus?.close()
    this.#bus = undefined
  }
}
