// Events as signals on the system's message bus (spec: tools 7.3). A bus that has gone is looked for again at the next
// event.

import { loadDbus, type Signal, SystemBus } from '../../base/sys/dbus.js'
import type { ClusterEvent, WayOut } from './events.js'
import type { NotifydLog } from './log.js'

/**
 * How often the connection is looked after: while a slow bus has not taken everything, and to see whether it is still
 * there.
 */
const BUSY_MS = 10
const QUIET_MS = 500

/** A bus that took so long to say no, or nothing, is left alone for a while: everything else waits for it. */
const SLOW_MS = 1000
const PAUSE_MS = 60_000

/** Links share a name with quorum, as they always have: receivers tell them apart by their arguments. */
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

  /** Throws where libdbus is missing. */
  constructor(log: NotifydLog) {
    loadDbus()
    this.#log = log
  }

  send(event: ClusterEvent): void {
    const signal = signalOf(event)
    // One that has gone in the meantime is replaced.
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
    if (began < this.#notBefore) throw new Error('the bus does not answer')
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
