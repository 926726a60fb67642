// Decides which of the host's addresses a ring uses, when `bindnetaddr` names a network and addresses come and go. The
// ring keeps its address while the host has it. It then takes only one that cannot be a floating address, because that
// would take the node's name to another host at the next failover. In: the host's addresses over time. Out: the ring's
// address, and why others were passed over. Pure.

import { sameAddress } from './addresses.js'
import { type HostInterface, matchInterface } from './localnode.js'

/** The availability manager renews its floating addresses with at most this lifetime. A DHCP lease is longer. */
export const FLOATING_LIFETIME_MAX_SECONDS = 5
/** The oldest are forgotten first. Those that the host still has are found again. */
const SUSPECTS_MAX = 4096
/** A DHCP client may assign such an address while it gets no lease. */
const LINK_LOCAL_PREFIX = '169.254.'

/** Why an address in the ring's network is not used. */
export type Objection = 'short-lived' | 'label' | 'interface' | 'no lease' | 'additional' | 'unlisted'

export interface PassedOver {
  readonly address: string
  readonly objection: Objection
}

/** Whether an earlier node on this host has used the address. */
export type WasUsed = (address: string) => boolean

export class AddressChoice {
  readonly bindnetaddr: string
  /** With udpu: the ring's member list. The other nodes send to no other address. */
  members: readonly string[] | undefined
  readonly #wasUsed: WasUsed
  #own: HostInterface | undefined
  #isPresent = false
  #passedOver: readonly PassedOver[] = []
  /** Kept after they vanish: deleting an address deletes its secondaries, and keepalived adds them again. */
  readonly #suspects = new Set<string>()

  constructor(bindnetaddr: string, wasUsed: WasUsed = () => false) {
    this.#wasUsed = wasUsed
    this.bindnetaddr = bindnetaddr
  }

  /** The address that was chosen last, even if it is gone. */
  get own(): HostInterface | undefined {
    return this.#own
  }

  get isPresent(): boolean {
    return this.#isPresent
  }

  /** Empty while the host has `own`. */
  get passedOver(): readonly PassedOver[] {
    return this.#passedOver
  }

  /** Takes one of the changes since the last `update`, whose order the next list no longer shows. */
  changed(address: string, isAdded: boolean): void {
    if (address === this.#own?.address) this.#isPresent = isAdded
    else if (isAdded && this.#isPresent) this.#suspect(address)
  }

  update(interfaces: readonly HostInterface[]): void {
    const matches = interfaces.filter(each => matchInterface(this.bindnetaddr, [each]) !== undefined)
    const chosen =
      matches.find(({ address }) => address === this.#own?.address) ??
      matches.find(({ address }) => sameAddress(address, this.bindnetaddr)) ??
      this.#firstAcceptable(matches, interfaces)
    this.#passedOver =
      chosen === undefined
        ? matches.map(each => ({ address: each.address, objection: this.#objectionTo(each, interfaces)! }))
        : []
    this.#isPresent = chosen !== undefined
    this.#own = chosen ?? this.#own
    for (const each of matches) {
      // In maintenance mode, the availability manager makes its addresses permanent.
      if (each !== chosen && (chosen !== undefined || isShortLived(each))) this.#suspect(each.address)
    }
    if (chosen !== undefined) this.#suspects.delete(chosen.address)
  }

  #firstAcceptable(matches: readonly HostInterface[], interfaces: readonly HostInterface[]): HostInterface | undefined {
    const acceptable = matches.filter(each => this.#objectionTo(each, interfaces) === undefined)
    // An own address that has gone and returned is listed after the floating ones.
    return acceptable.find(({ address }) => this.#wasUsed(address)) ?? acceptable[0]
  }

  #objectionTo(candidate: HostInterface, interfaces: readonly HostInterface[]): Objection | undefined {
    const lost = this.#own
    // rule: never-a-short-lived-address
    if (isShortLived(candidate)) return 'short-lived'
    if (lost === undefined) {
      if (isLoneAlias(candidate, interfaces) && !this.#wasUsed(candidate.address)) return 'label'
      return this.#suspects.has(candidate.address) && !isLease(candidate) ? 'short-lived' : undefined
    }
    if (this.members?.includes(candidate.address) === false) return 'unlisted'
    if (candidate.label !== lost.label) return 'label'
    // A DHCP client may add the next lease before it deletes the last one.
    if (isLease(lost)) return isLease(candidate) ? undefined : 'no lease'
    if (candidate.name !== lost.name) return 'interface'
    // rule: never-an-additional-address
    return this.#suspects.has(candidate.address) ? 'additional' : undefined
  }

  #suspect(address: string): void {
    this.#suspects.add(address)
    if (this.#suspects.size > SUSPECTS_MAX) this.#suspects.delete(this.#suspects.values().next().value!)
  }
}

function isLease({ lifetimeSeconds }: HostInterface): boolean {
  return lifetimeSeconds !== undefined
}

function isShortLived({ lifetimeSeconds = Number.POSITIVE_INFINITY }: HostInterface): boolean {
  return lifetimeSeconds <= FLOATING_LIFETIME_MAX_SECONDS
}

/** A host's own alias, such as eth0:1, puts a second network on an interface that has an address in another one. */
function isLoneAlias(alias: HostInterface, interfaces: readonly HostInterface[]): boolean {
  const isBase = (each: HostInterface): boolean =>
    each.name === alias.name &&
    each.family === 4 &&
    each.label === undefined &&
    !each.address.startsWith(LINK_LOCAL_PREFIX) &&
    matchInterface(alias.address, [each]) === undefined
  return alias.label !== undefined && !interfaces.some(isBase)
}
