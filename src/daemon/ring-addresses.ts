// The addresses of the rings that have a `bindnetaddr`, for as long as the daemon runs. In: the questions of the
// configuration, and the host's addresses. Out: each ring's address, and log lines while one is missing. Must not
// know: what the node does with a new address.

import type { LogSink } from '../base/log-types.js'
import { isPortableEngine } from '../base/sys/engine-choice.js'
import { InterfaceMonitor } from '../base/sys/netlink.js'
import { AddressChoice, type Objection, type WasUsed } from '../engine/config/address-choice.js'
import { LOOPBACK_ADDRESS, NO_ADDRESS, numericAddress } from '../engine/config/addresses.js'
import { formatIp } from '../engine/config/ip.js'
import { bindHelp } from '../engine/config/legacy.js'
import { type HostInfo, type HostInterface, matchInterface } from '../engine/config/localnode.js'
import type { Configuration } from '../engine/config/types.js'
import { hostInterfaces } from '../runtime/executive/host.js'
import type { Wait } from './wait-notice.js'

/** Well below any usual token timeout. */
export const ADDRESS_POLL_MS = 250
/** How often the list is read again in one poll, if addresses change meanwhile. */
const READS_MAX = 5

const OBJECTIONS: Readonly<Record<Objection, string>> = {
  'short-lived': 'it has had a lifetime of seconds, like a floating address',
  label: 'its label suggests a floating address',
  interface: 'it is on another interface than the lost one, so it may be a floating address',
  'no lease': 'unlike the lost one it is no DHCP lease, so it may be a floating address',
  additional: 'the host had it in addition to the lost one, so it may be a floating address',
  unlisted: 'it is not in the member list',
}

export class RingAddresses {
  readonly #log: LogSink
  readonly #wasUsed: WasUsed | undefined
  #choices = new Map<number, AddressChoice>()
  /** By ring: the lines that were logged since its address went missing. */
  readonly #reported = new Map<number, readonly string[]>()
  #monitor: InterfaceMonitor | undefined
  #isStale = true

  constructor(log: LogSink, wasUsed?: WasUsed) {
    this.#wasUsed = wasUsed
    this.#log = log
  }

  /** The numbers of the rings in the last configuration that was loaded for a start. */
  get rings(): number[] {
    return [...this.#choices.keys()]
  }

  /** The ring's latest address, even if it is gone; undefined if it has had none. */
  addressOf(ring: number): string | undefined {
    return this.#choices.get(ring)?.own?.address
  }

  isPresent(ring: number): boolean {
    return this.#choices.get(ring)?.isPresent ?? true
  }

  /** The host for a configuration with which a node starts. A ring without an address gets a placeholder. */
  forStart(host: HostInfo): HostInfo {
    const earlier = this.#choices
    this.#choices = new Map()
    const interfaceFor: HostInfo['interfaceFor'] = (ring, bindnetaddr) => {
      let choice = this.#choices.get(ring) ?? earlier.get(ring)
      if (choice?.bindnetaddr !== bindnetaddr) {
        choice = new AddressChoice(bindnetaddr, this.#wasUsed)
        choice.update(host.interfaces)
      }
      this.#choices.set(ring, choice)
      return choice.own ?? placeholder(ring, bindnetaddr)
    }
    return { ...host, interfaceFor }
  }

  /** The host for a reload, which must not depend on the addresses that the host has just then. */
  forReload(host: HostInfo): HostInfo {
    const interfaceFor: HostInfo['interfaceFor'] = (ring, bindnetaddr) => {
      const choice = this.#choices.get(ring)
      if (choice?.bindnetaddr !== bindnetaddr) return matchInterface(bindnetaddr, host.interfaces)
      return choice.own ?? placeholder(ring, bindnetaddr)
    }
    return { ...host, interfaceFor }
  }

  /** Call it with the configuration that was loaded with `forStart`. */
  loaded({ transport, legacyWire, members }: Configuration): void {
    for (const [ring, choice] of this.#choices) {
      const listed = legacyWire?.memberAddresses[ring] ?? members.flatMap(({ addresses }) => addresses)
      choice.members = transport === 'udpu' ? listed : undefined
    }
    this.#isStale = true
  }

  /** Updates the addresses. Call it every ADDRESS_POLL_MS. */
  poll(): void {
    if (this.#choices.size === 0) return
    try {
      const interfaces = this.#read()
      if (interfaces === undefined) return
      for (const [ring, choice] of this.#choices) {
        choice.update(interfaces)
        this.#report(ring, choice, interfaces)
      }
    } catch {
      // Listing needs a free file descriptor. The next poll tries again.
      this.#isStale = true
    }
  }

  /** The awaited address of a ring, as text. */
  describe(ring: number): string {
    return `an address that matches bindnetaddr ${this.#choices.get(ring)?.bindnetaddr} on ring ${ring}`
  }

  /** The missing address of a ring, with the advice from the log. */
  waitFor(ring: number): Wait {
    return { awaited: this.describe(ring), details: this.#reported.get(ring) ?? [] }
  }

  /** Returns undefined if nothing has changed. */
  #read(): HostInterface[] | undefined {
    this.#monitor ??= openMonitor()
    if (this.#monitor === undefined) return hostInterfaces()
    if (!this.#takeChanges(this.#monitor) && !this.#isStale) return undefined
    // The list must not be ahead of the changes, or an address would seem to have come after the own one went.
    for (let reads = 1; ; reads++) {
      const interfaces = hostInterfaces()
      this.#isStale = this.#takeChanges(this.#monitor)
      if (!this.#isStale || reads === READS_MAX) return interfaces
    }
  }

  #takeChanges(monitor: InterfaceMonitor): boolean {
    return monitor.drain((address, isAdded) => {
      for (const choice of this.#choices.values()) choice.changed(formatIp(address), isAdded)
    })
  }

  #report(ring: number, { own, isPresent, passedOver, bindnetaddr }: AddressChoice, all: HostInterface[]): void {
    const reported = this.#reported.get(ring)
    if (isPresent) {
      if (this.#reported.delete(ring)) this.#log('notice', 'MAIN', `Ring ${ring} has the address ${own?.address}.`)
      return
    }
    const waiting = `Waiting for ${this.describe(ring)}.`
    const cause =
      own === undefined
        ? `If bindnetaddr is wrong, correct it and restart the daemon: ${bindHelp(numericAddress(bindnetaddr)!, all)}`
        : `The address ${own.address} is gone.`
    if (reported === undefined)
      this.#log('warning', 'MAIN', own === undefined ? `${waiting} ${cause}` : `${cause} ${waiting}`)
    const lines = passedOver.map(
      ({ address, objection }) =>
        `Ring ${ring} does not use ${address}: ${OBJECTIONS[objection]}. ` +
        "If it is this host's own, set bindnetaddr to that address, and restart the daemon.",
    )
    for (const line of lines) if (!reported?.includes(line)) this.#log('warning', 'MAIN', line)
    this.#reported.set(ring, [cause, ...lines])
  }
}

function openMonitor(): InterfaceMonitor | undefined {
  try {
    return isPortableEngine() ? undefined : new InterfaceMonitor()
  } catch {
    // A sandbox may forbid netlink. Lists alone miss only what happens between two polls.
    return undefined
  }
}

/** An IPv6 address is known in advance. Ring 0 needs one that gives a node id, although no node starts with it. */
function placeholder(ring: number, bindnetaddr: string): HostInterface {
  const { family } = numericAddress(bindnetaddr)!
  const address = family === 6 ? bindnetaddr : ring === 0 ? LOOPBACK_ADDRESS : NO_ADDRESS
  return { name: '', family, address, prefix: 0, isPlaceholder: true }
}
