// The state of the only link of udp and udpu (spec: totem 7.5): its interface, whether it is up, when to retry. In:
// lists of interface addresses. Out: calls of LinkActions, which open and close sockets and notify the node. Pure.
// A lost address is treated like a lost cable: nothing is sent, and the node's timeouts decide whether the ring ends.
// The link never moves to loopback.

import type { LogLevel } from '../../base/log-types.js'
import type { InterfaceAddress } from '../../base/sys/netlink.js'
import { type IpAddress, ipFromBytes, sameIp, sameNetwork } from '../../engine/config/ip.js'

/** Maximum attempts to bind the sockets, with growing pauses, because an address may not be ready yet. */
export const OPEN_ATTEMPTS_MAX = 10
/** The pause after attempt k is k times this. */
export const OPEN_PAUSE_MS = 100

const LOOPBACK_NET = 127

export interface LinkActions {
  /** Opens the sockets on this address. On failure, cleans up and returns the reason. */
  open(at: InterfaceAddress): string | undefined
  close(): void
  /** Called once, when the node may start. */
  started(now: number): void
  /** The link came up with a new address after the start. */
  changed(now: number): void
  /** The link is unavailable for good. Nothing further is called. */
  fatal(reason: string): void
  log(level: LogLevel, message: string): void
}

export interface LinkOptions {
  readonly bind: IpAddress
  readonly bindExact: boolean
  /**
   * Whether the node may start while its interface is missing. As in the C engine, udp starts alone and udpu does not
   * start.
   */
  readonly mayStartDown: boolean
  readonly downcheckMs: number
}

export type LinkStateName = 'starting' | 'up' | 'down' | 'failed'

/**
 * Selects the interface address to bind. An exact match wins, then the current address if it still matches, then the
 * first whose network contains `bind`. Interfaces that are down are ignored.
 */
export function selectAddress(
  list: readonly InterfaceAddress[],
  bind: IpAddress,
  bindExact: boolean,
  current: InterfaceAddress | undefined,
): InterfaceAddress | undefined {
  let first: InterfaceAddress | undefined
  let kept: InterfaceAddress | undefined
  for (const entry of list) {
    if (!entry.up || entry.family !== bind.family) continue
    if (sameIp(entry.address, bind.bytes)) return entry
    if (!sameNetwork(entry.address, bind.bytes, entry.prefixLength)) continue
    // Every address of 127.0.0.0/8 is this host's own, not just the one that the interface shows.
    if (bindExact && entry.family === 4 && entry.address[0] === LOOPBACK_NET) return { ...entry, address: bind.bytes }
    if (bindExact) continue
    first ??= entry
    if (current !== undefined && sameAddress(entry, current)) kept ??= entry
  }
  return kept ?? first
}

export class LinkState {
  #options: LinkOptions
  #downcheckMs: number
  readonly #actions: LinkActions
  #state: LinkStateName = 'starting'
  #current: InterfaceAddress | undefined
  /** The address with which the link was last up. */
  #lastAddress: Uint8Array | undefined
  #started = false
  #attempts = 0
  #nextCheck = 0

  constructor(options: LinkOptions, actions: LinkActions) {
    this.#options = options
    this.#downcheckMs = options.downcheckMs
    this.#actions = actions
  }

  get state(): LinkStateName {
    return this.#state
  }

  /** The address in use; undefined unless up. */
  get current(): InterfaceAddress | undefined {
    return this.#current
  }

  /** When `update` must be called even if no interface change was reported. */
  nextCheck(): number {
    return this.#nextCheck
  }

  /** Changes the recheck interval, from the next check on. */
  setDowncheck(downcheckMs: number): void {
    this.#downcheckMs = downcheckMs
  }

  /** Changes the address to bind, from the next `update` on, which is due at once. */
  rebind(bind: IpAddress): void {
    this.#options = { ...this.#options, bind }
    this.#attempts = 0
    this.#nextCheck = Number.NEGATIVE_INFINITY
  }

  /** Updates the state from the host's current addresses. */
  update(now: number, list: readonly InterfaceAddress[]): void {
    if (this.#state === 'failed') return
    const { bind, bindExact, mayStartDown } = this.#options
    const chosen = selectAddress(list, bind, bindExact, this.#current)
    if (chosen === undefined) {
      if (this.#state === 'up') this.#goDown(now)
      else if (this.#state === 'starting' && mayStartDown) {
        this.#goDown(now)
        this.#tell(now)
      } else if (this.#state === 'starting') {
        this.#tryLater(
          now,
          `no active network interface has ${bindExact ? 'the address' : 'an address in'} ${bind.text}`,
        )
      } else {
        this.#nextCheck = now + this.#downcheckMs
      }
      return
    }
    if (this.#state === 'up' && this.#current !== undefined) {
      if (sameAddress(chosen, this.#current)) return
      this.#goDown(now)
    }
    this.#open(now, chosen)
  }

  #open(now: number, at: InterfaceAddress): void {
    const problem = this.#actions.open(at)
    if (problem !== undefined) {
      this.#tryLater(now, problem)
      return
    }
    this.#attempts = 0
    this.#nextCheck = Number.POSITIVE_INFINITY
    this.#state = 'up'
    this.#current = at
    this.#actions.log('notice', `The network interface [${ipFromBytes(at.address).text}] is now up.`)
    const isKnown = this.#lastAddress !== undefined && sameIp(this.#lastAddress, at.address)
    this.#lastAddress = at.address
    if (!isKnown) this.#tell(now)
  }

  #goDown(now: number): void {
    if (this.#state === 'up') this.#actions.close()
    this.#state = 'down'
    this.#current = undefined
    this.#attempts = 0
    this.#nextCheck = now + this.#downcheckMs
    this.#actions.log('notice', 'The network interface is down.')
  }

  #tell(now: number): void {
    if (this.#started) this.#actions.changed(now)
    else {
      this.#started = true
      this.#actions.started(now)
    }
  }

  #tryLater(now: number, problem: string): void {
    // An interface change between two scheduled attempts triggers a retry, but does not count as an attempt.
    if (this.#attempts > 0 && now < this.#nextCheck) return
    this.#attempts++
    if (this.#attempts >= OPEN_ATTEMPTS_MAX) {
      this.#state = 'failed'
      this.#nextCheck = Number.POSITIVE_INFINITY
      this.#actions.fatal(problem)
      return
    }
    this.#actions.log('debug', `${problem}; attempt=${this.#attempts} of=${OPEN_ATTEMPTS_MAX}`)
    this.#nextCheck = now + this.#attempts * OPEN_PAUSE_MS
  }
}

function sameAddress(a: InterfaceAddress, b: InterfaceAddress): boolean {
  return a.index === b.index && sameIp(a.address, b.address)
}
