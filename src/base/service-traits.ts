// How the built-in replicated services differ. Code that serves several of them asks for a trait, and compares no
// names. The names are part of group names and paths, so they cannot change.

/**
 * The kinds of replicated service. `coordination` covers locks, elections, maps, queues and channels; `sa data` covers
 * checkpoints, events and messages.
 */
export type ServiceKind = 'coordination' | 'sa data' | 'sa locks' | 'availability'

interface ServiceTraits {
  /** Selects the commit rule. */
  readonly kind: ServiceKind
  /**
   * The state belongs to running processes, and ends with them. Commits wait for no disk, and its loss loses no data.
   */
  readonly isTransient: boolean
  /** A holder must have stopped before another node may take its place. */
  readonly isExclusive: boolean
  /** The source of renewals of the lease under which owners act: their `replica`, or each `owner` by commands. */
  readonly leaseRenewal: 'none' | 'replica' | 'owner'
  /** An owner without a grant has only requests and open handles, which it submits again after an eviction. */
  readonly repeatsRequests: boolean
  /** Clients use it by calls and sessions, without a copy of the state. Only these are served over the network. */
  readonly hasSessions: boolean
  /** It runs commands on hosts and stores passwords, so only a local administrator may back it up or recover it. */
  readonly isPrivileged: boolean
  /** Its replica keeps the disk reserve of all services, and logs their quota. */
  readonly managesSpace: boolean
  /** The numbers that it issues, which must not repeat after a restore. */
  readonly counter: 'versions' | 'job ids' | 'fencing tokens'
}

const DEFAULTS: ServiceTraits = {
  kind: 'coordination',
  isTransient: false,
  isExclusive: false,
  leaseRenewal: 'none',
  repeatsRequests: false,
  hasSessions: false,
  isPrivileged: false,
  managesSpace: false,
  counter: 'versions',
}
const LOCKS = {
  ...DEFAULTS,
  isTransient: true,
  isExclusive: true,
  leaseRenewal: 'replica',
  repeatsRequests: true,
} as const

const TRAITS = {
  locks: { ...LOCKS, hasSessions: true, counter: 'fencing tokens' },
  maps: { ...DEFAULTS, hasSessions: true, managesSpace: true },
  queues: { ...DEFAULTS, hasSessions: true, leaseRenewal: 'replica', counter: 'job ids' },
  events: { ...DEFAULTS, hasSessions: true },
  amf: { ...DEFAULTS, kind: 'availability', isExclusive: true, leaseRenewal: 'owner', isPrivileged: true },
  'sa checkpoints': { ...DEFAULTS, kind: 'sa data' },
  'sa events': { ...DEFAULTS, kind: 'sa data' },
  'sa locks': { ...LOCKS, kind: 'sa locks' },
  'sa messages': { ...DEFAULTS, kind: 'sa data' },
} satisfies Record<string, ServiceTraits>

export type ReplicatedService = keyof typeof TRAITS
export const REPLICATED_SERVICES = Object.keys(TRAITS) as readonly ReplicatedService[]
export const SESSION_SERVICES: readonly string[] = REPLICATED_SERVICES.filter(name => TRAITS[name].hasSessions)

/** An unknown name has the defaults, which give clients no access. */
export function traitsOf(service: string): ServiceTraits {
  return Object.hasOwn(TRAITS, service) ? TRAITS[service as ReplicatedService] : DEFAULTS
}
