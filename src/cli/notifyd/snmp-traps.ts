// Sends events as SNMPv2c traps to one manager (spec: tools 7.4), as defined in conf/COROSYNC-MIB.txt. In: events. Out:
// datagrams, in order.

import { createRequire } from 'node:module'
import { isIP, isIPv4, isIPv6 } from 'node:net'
import { RateLimitedLog } from '../../base/log-rate-limit.js'
import { addressesOfName } from '../../runtime/executive/name-service.js'
import type { ClusterEvent, WayOut } from './events.js'
import type { NotifydLog } from './log.js'

const ENTERPRISE = '1.3.6.1.4.1.35488'
const TRAP_PORT = 162
/** How long `close` waits for a lookup of the manager's name. */
const CLOSE_MS = 2000
/**
 * The most traps about clients in one window. Without a limit, a client that reconnects in a loop, or a trap handler
 * that runs a corosync tool, could make the manager lose the traps about nodes and quorum.
 */
export const CLIENT_TRAPS_MAX = 100
export const CLIENT_TRAPS_WINDOW_MS = 60_000

/** BER type tags. */
const SnmpType = { INTEGER: 0x02, OCTET_STRING: 0x04, GAUGE32: 0x42 } as const

/** Object numbers under the OID ENTERPRISE.1. */
const NODE_NAME = 1
const NODE_ID = 2
const NODE_STATUS = 3
const NODE_ADDRESS = 4
const LOCAL_NODE_ID = 5
const QUORUM_STATUS = 21
const APP_NAME = 40
const APP_STATUS = 41
const LINK_NUMBER = 60
const LINK_STATUS = 61

interface Binding {
  readonly oid: string
  readonly type: (typeof SnmpType)[keyof typeof SnmpType]
  readonly value: string | number
}

export interface Trap {
  readonly oid: string
  readonly bindings: readonly Binding[]
}

export function trapOf(event: ClusterEvent): Trap {
  const { id, name } = event.node
  switch (event.type) {
    case 'member':
      return trap(
        1,
        text(NODE_NAME, name),
        count(NODE_ID, id),
        text(NODE_ADDRESS, event.address),
        text(NODE_STATUS, event.state),
      )
    case 'quorum':
      return trap(2, text(NODE_NAME, name), count(NODE_ID, id), text(QUORUM_STATUS, event.state))
    case 'program':
      return trap(
        3,
        text(NODE_NAME, name),
        count(NODE_ID, id),
        text(APP_NAME, event.program),
        text(APP_STATUS, event.state),
      )
    case 'link':
      return trap(
        4,
        text(NODE_NAME, name),
        count(LOCAL_NODE_ID, id),
        count(NODE_ID, event.peerId),
        { oid: object(LINK_NUMBER), type: SnmpType.INTEGER, value: event.link },
        text(LINK_STATUS, event.state),
      )
  }
}

function trap(number: number, ...bindings: readonly Binding[]): Trap {
  return { oid: `${ENTERPRISE}.0.${number}`, bindings }
}

function object(number: number): string {
  return `${ENTERPRISE}.1.${number}`
}

function text(number: number, value: string): Binding {
  return { oid: object(number), type: SnmpType.OCTET_STRING, value }
}

function count(number: number, value: number): Binding {
  return { oid: object(number), type: SnmpType.GAUGE32, value }
}

export interface Manager {
  readonly host: string
  readonly port: number
}

/**
 * Parses HOST, HOST:PORT or [ADDRESS]:PORT with an optional `udp:` or `udp6:` prefix, as net-snmp does. Returns
 * undefined for anything else.
 */
export function readManager(text: string): Manager | undefined {
  if (isIPv6(text)) return { host: text, port: TRAP_PORT }
  const [, address, name, port = String(TRAP_PORT)] =
    /^(?:udp6?:)?(?:\[([^\]]+)\]|([^:[\]\s]+))(?::(\d+))?$/.exec(text) ?? []
  const host = address ?? name
  return host === undefined || Number(port) < 1 || Number(port) > 65535 ? undefined : { host, port: Number(port) }
}

/** The part of net-snmp's session that is used. */
interface Session {
  community: string
  trap(
    oid: string,
    bindings: readonly Binding[],
    options: { upTime: number },
    done: (error: Error | null) => void,
  ): void
  on(event: 'error', listener: () => void): void
  close(): void
}

interface NetSnmp {
  readonly Version2c: number
  createSession(
    address: string,
    community: string,
    options: { version: number; transport: 'udp4' | 'udp6'; trapPort: number },
  ): Session
}

export class SnmpTraps implements WayOut {
  readonly #manager: Manager
  readonly #community: string
  readonly #log: NotifydLog
  readonly #lookUp: typeof addressesOfName
  readonly #closed = new AbortController()
  readonly #dropLog: RateLimitedLog
  #windowEndMs = 0
  #clientTraps = 0
  #session: Promise<Session> | undefined
  #last = Promise.resolve()

  constructor(manager: Manager, community: string, log: NotifydLog, lookUp: typeof addressesOfName = addressesOfName) {
    this.#manager = manager
    this.#community = community
    this.#log = log
    this.#lookUp = lookUp
    this.#dropLog = new RateLimitedLog(
      (level, _, line) => log.say(level, line),
      'warning',
      'MAIN',
      CLIENT_TRAPS_WINDOW_MS,
    )
  }

  send(event: ClusterEvent): void {
    if (event.type === 'program' && (event.pid === process.pid || !this.#admitClientTrap())) return
    const trap = trapOf(event)
    // Like the C tool, send seconds since 1970 instead of the standard hundredths of a second since startup.
    const upTime = Math.floor(Date.now() / 1000) >>> 0
    const session = this.#connect()
    this.#last = this.#last.then(async () => {
      try {
        await deliver(await session, trap, upTime)
      } catch (error) {
        this.#log.say('error', `Could not send SNMP trap to ${this.#manager.host}: ${(error as Error).message}`)
      }
    })
  }

  async close(): Promise<void> {
    const timer = setTimeout(() => this.#closed.abort(), CLOSE_MS)
    await this.#last
    clearTimeout(timer)
    await this.#session?.then(session => session.close())
  }

  #admitClientTrap(): boolean {
    const now = performance.now()
    if (now >= this.#windowEndMs) {
      this.#windowEndMs = now + CLIENT_TRAPS_WINDOW_MS
      this.#clientTraps = 0
    }
    if (++this.#clientTraps <= CLIENT_TRAPS_MAX) return true
    if (this.#dropLog.ready(now)) {
      const limit = `${CLIENT_TRAPS_MAX} in ${CLIENT_TRAPS_WINDOW_MS / 1000} s`
      this.#dropLog.write(now, `Dropped an SNMP trap about a client connection: the limit is ${limit}.`)
    }
    return false
  }

  /** Opens the session once, so that traps sent during the lookup of the manager's name share that lookup. */
  #connect(): Promise<Session> {
    if (this.#session === undefined) {
      const session = this.#open()
      this.#session = session
      // Forget a session that failed to open, so that the next trap retries.
      session.catch(() => {
        this.#session = undefined
      })
    }
    return this.#session
  }

  /** Rejects while the manager's name does not resolve. */
  async #open(): Promise<Session> {
    const { host, port } = this.#manager
    const { found, failure } = isIP(host)
      ? { found: [host] }
      : await this.#lookUp(host, { signal: this.#closed.signal })
    const address = found.find(isIPv4) ?? found[0]
    if (address === undefined) throw new Error(failure ?? 'the name does not resolve')
    const snmp = createRequire(import.meta.url)('net-snmp') as NetSnmp
    const options = { version: snmp.Version2c, transport: isIPv6(address) ? 'udp6' : 'udp4', trapPort: port } as const
    const session = snmp.createSession(address, this.#community, options)
    // The library would replace an empty community with 'public'.
    session.community = this.#community
    // Ignore errors caused by incoming datagrams. Send errors go to the callback of `trap`.
    session.on('error', () => {})
    return session
  }
}

async function deliver(session: Session, { oid, bindings }: Trap, upTime: number): Promise<void> {
  await new Promise<void>((resolve, reject) => {
    session.trap(oid, bindings, { upTime }, error => (error === null ? resolve() : reject(error)))
  })
}
