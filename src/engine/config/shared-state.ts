// Decides whether a replicated service commits with a majority of its voters or follows the cluster's quorum, and
// describes what each setup can lose (docs/how-to/two-nodes.md). In: the file's node list and quorum section. Out:
// commit rules and messages. The daemon, `corosync -t` and the library all use this module, so they always agree.

import type { ServiceKind } from '../../base/service-traits.js'
import type { MapValue } from './map.js'
import { quorumSplitCause, splitCause } from './quorum-split.js'
import type { Configuration } from './types.js'

export const SHARED_STATE_KEY = 'quorum.shared_state'
export const VSFTYPE_KEY = 'totem.vsftype'
/**
 * The cmap prefix of a legacy file's resolved member list. Keys end in `N.addr` and, if the id is known, `N.nodeid`.
 */
export const MEMBER_LIST = 'runtime.config.member.'

/** The smallest number of voters whose majority survives the loss of one. */
const FAULT_TOLERANT_VOTERS = 3

const PRIMARY_TEXT =
  'It survives a partition, clean stops down to one node, and the failure of fewer than half of its nodes at a time. ' +
  'Exactly half continues only with the lowest node id, so use at least three nodes.'
const ALLOW_SPLIT = 'set "vsftype: none" in the totem section of all nodes'
export const PRIMARY_ADVICE = 'To let only one side continue, set "vsftype: ykd" in the totem section of all nodes.'

export interface SharedStateSetup {
  /**
   * How the file lists nodes: `members` is a legacy member list, and `none` is a legacy multicast or broadcast file.
   */
  readonly list: 'nodelist' | 'members' | 'none'
  /** The number of listed nodes that do not have `shared_state: no`. */
  readonly voters: number
  /** A map that contains the keys of the quorum section and the nodelist, VSFTYPE_KEY and WIRE_KEY. */
  readonly map: { get(key: string): MapValue | undefined }
}

export type CommitRule = 'majority' | 'quorum'

function setting({ map }: SharedStateSetup, key: string): MapValue['value'] | undefined {
  return map.get(key)?.value
}

/** Returns a service's commit rule, or undefined if it cannot run with this file; `refusalText` gives the reason. */
export function commitRule(setup: SharedStateSetup, kind: ServiceKind): CommitRule | undefined {
  switch (splitProtection(setup, kind)) {
    case 'majority':
      return 'majority'
    case 'refusal':
      return undefined
    default:
      return unprotectedRule(setup, kind)
  }
}

/**
 * What keeps an SA Forum data service on one side of a partition, if it would otherwise follow a quorum that both sides
 * can have. Undefined if it needs nothing, or if the file allows the split.
 */
export function splitProtection(
  setup: SharedStateSetup,
  kind: ServiceKind,
): 'primary' | 'majority' | 'refusal' | undefined {
  if (kind !== 'sa data' && kind !== 'sa locks') return undefined
  if (setting(setup, VSFTYPE_KEY) === 'none' || setting(setup, SHARED_STATE_KEY) === 'follow') return undefined
  if (unprotectedRule(setup, kind) !== 'quorum' || quorumSplitCause(setup) === undefined) return undefined
  if (setup.list === 'none') return hasProvider(setup) ? 'refusal' : 'primary'
  return setup.voters > 1 ? 'majority' : undefined
}

function unprotectedRule(setup: SharedStateSetup, kind: ServiceKind): CommitRule | undefined {
  const { list, voters } = setup
  const majority = list === 'none' ? undefined : 'majority'
  const mode = setting(setup, SHARED_STATE_KEY) ?? 'auto'
  if (mode === 'majority') return majority
  if (mode !== 'auto' && mode !== 'follow') return undefined
  if (mode === 'follow') return 'quorum'
  if (kind === 'availability') {
    const oneMayContinue = voters === 2 && (letsOneContinue(setup) || !hasProvider(setup))
    const hasDevice = hasProvider(setup) && Boolean(setting(setup, 'quorum.device.model'))
    return oneMayContinue || hasDevice ? 'quorum' : (majority ?? 'quorum')
  }
  if (kind === 'coordination') return majority
  if (list !== 'nodelist') return listsVoters(setup) ? 'majority' : 'quorum'
  return kind === 'sa data' && voters === 2 && hasProvider(setup) ? 'quorum' : 'majority'
}

/**
 * Whether the file names the voters of a service that follows the cluster's quorum. If not, every node with a replica
 * votes.
 */
export function listsVoters({ list, voters }: SharedStateSetup): boolean {
  return list === 'nodelist' || voters >= FAULT_TOLERANT_VOTERS
}

export function refusalText(setup: SharedStateSetup, kind: ServiceKind): string {
  if (splitProtection(setup, kind) === 'refusal') {
    return `it needs a nodelist or a member list. ${missingVotersText(setup)}`
  }
  const mode = setting(setup, SHARED_STATE_KEY) ?? 'auto'
  // The value can be invalid, because a C daemon does not validate this key.
  if (mode !== 'auto' && mode !== 'majority') return `${SHARED_STATE_KEY} is "${mode}": use auto, majority or follow`
  return 'it needs a configuration with a nodelist or a member list, or "shared_state: follow" in the quorum section'
}

function missingVotersText(setup: SharedStateSetup): string {
  const cause = `${quorumSplitCause(setup)}, both sides of a partition can be quorate, and the file names no voters.`
  return `${cause} To let both sides continue, as with fencing, ${ALLOW_SPLIT}`
}

function hasProvider(setup: SharedStateSetup): boolean {
  return (setting(setup, 'quorum.provider') ?? '') !== ''
}

/** True if `vsftype: ykd` would select a primary component. */
export function allowsPrimaryComponent(setup: SharedStateSetup): boolean {
  return setup.list === 'none' && !hasProvider(setup)
}

/** Whether a service of this kind uses a primary component. Without a kind: whether all services do. */
export function hasPrimaryComponent(setup: SharedStateSetup, kind?: ServiceKind): boolean {
  if (kind !== undefined && splitProtection(setup, kind) === 'primary') return true
  return allowsPrimaryComponent(setup) && setting(setup, VSFTYPE_KEY) === 'ykd'
}

/** Why one of two nodes does not serve alone, and the remedies. Undefined unless `vsftype: none` would change that. */
export function loneNodeAdvice(setup: SharedStateSetup, kind: ServiceKind): string | undefined {
  const protection = splitProtection(setup, kind)
  if (protection !== 'majority' && protection !== 'primary') return undefined
  const waits = `lone node of two waits${protection === 'primary' ? ' unless it has the lower id, or the other has stopped cleanly' : ''}`
  const arbiter = `${setup.list === 'nodelist' ? 'use' : 'write a nodelist with'} a quorum device or auto_tie_breaker`
  return (
    `A ${waits}, because both sides of a partition would otherwise continue, and lose writes. ` +
    `Add a third node, or ${arbiter}. If the nodes fence each other, ${ALLOW_SPLIT}. ` +
    'Apply the change, then restart the coordination servers'
  )
}

/** Whether the quorum section lets one of two nodes keep quorum. */
function letsOneContinue(setup: SharedStateSetup): boolean {
  const hasArbiter = setting(setup, 'quorum.device.model') || setting(setup, 'quorum.auto_tie_breaker')
  return hasProvider(setup) && (Boolean(hasArbiter) || splitCause(setup) !== undefined)
}

/** Describes the risks for services of these kinds when they follow the cluster's quorum. */
export function lossText(setup: SharedStateSetup, kinds: readonly ServiceKind[]): string {
  const cause = kinds.includes('availability') ? splitCause(setup) : quorumSplitCause(setup)
  if (cause === undefined) {
    return 'Only one side of a partition is quorate. Writes that a node acknowledges while it is alone have no second copy.'
  }
  const locks = kinds.some(kind => kind === 'coordination' || kind === 'sa locks')
    ? ' both can grant the same lock,'
    : ''
  if (kinds.includes('availability')) {
    return `${cause}, both sides of a partition can be quorate, so a takeover needs a clean leave, a successful fence or accept_split_brain.`
  }
  return `${cause}, both sides of a partition can continue,${locks} and the writes of one side are discarded and reported when they merge.`
}

export function sharedStateSetup({ legacy, members, legacyWire, map }: Configuration): SharedStateSetup {
  if (legacy) {
    const voters = legacyWire?.memberAddresses[0]?.length ?? members.length
    return { list: voters > 0 ? 'members' : 'none', voters, map }
  }
  const nonVoters = map
    .keys('nodelist.node.')
    .filter(key => key.endsWith('.shared_state') && map.getString(key) === 'no')
  return { list: 'nodelist', voters: members.length - nonVoters.length, map }
}

/** Returns a notice of which services follow the cluster's quorum and what they can lose, or undefined if none does. */
export function followingNotice(setup: SharedStateSetup): string | undefined {
  const kinds = (['coordination', 'sa locks', 'sa data'] as const).filter(kind => commitRule(setup, kind) === 'quorum')
  const [widest] = kinds
  if (widest === undefined) return undefined
  const subject = {
    coordination: 'Locks, elections, maps, queues and the SA Forum data services',
    'sa locks': 'SA Forum checkpoints, events, messages and locks',
    'sa data': 'SA Forum checkpoints, events and messages',
  }[widest]
  if (hasPrimaryComponent(setup, widest))
    return `${subject}, if used, serve only in the primary component. ${PRIMARY_TEXT}`
  const advice = allowsPrimaryComponent(setup) ? ` Any surviving node serves. ${PRIMARY_ADVICE}` : ''
  return `${subject}, if used, follow the cluster's quorum. ${lossText(setup, kinds)}${advice}`
}

/** Returns a notice of the SA Forum services that wait or are refused, so that they cannot split. */
export function protectionNotice(setup: SharedStateSetup): string | undefined {
  const services = splitProtection(setup, 'sa locks') ? 'events, messages and locks' : 'events and messages'
  const subject = `SA Forum checkpoints, ${services}`
  switch (splitProtection(setup, 'sa data')) {
    case 'refusal':
      return `${subject} are refused: they need a nodelist or a member list. ${missingVotersText(setup)}.`
    case 'majority':
      return `${subject}, if used, need both nodes. ${loneNodeAdvice(setup, 'sa data')}.`
    case 'primary':
      return `${loneNodeAdvice(setup, 'sa data')}.`
    case undefined:
      return undefined
  }
}

export function ignoredFilterNotice(setup: SharedStateSetup): string | undefined {
  if (setting(setup, VSFTYPE_KEY) !== 'ykd' || allowsPrimaryComponent(setup)) return undefined
  return `${VSFTYPE_KEY}: ykd has no effect, because this file has a ${setup.list === 'none' ? 'quorum provider' : 'list of nodes'}.`
}

/** Suggests `shared_state: follow` if locks and maps would tolerate a node failure only with that setting. */
export function sharedStateAdvice(setup: SharedStateSetup): string | undefined {
  const { list, voters } = setup
  const fits = list === 'none' || (voters === 2 && (list === 'members' || letsOneContinue(setup)))
  if (!fits || setting(setup, SHARED_STATE_KEY) !== undefined) return undefined
  const subject = 'Locks, elections, maps and queues of the Node.js library'
  const key = '"shared_state: follow" in the quorum section'
  const risk =
    quorumSplitCause(setup) === undefined || hasPrimaryComponent(setup) ? '' : ` ${lossText(setup, ['coordination'])}`
  return list === 'none'
    ? `${subject} need a nodelist, or ${key}.${risk}${risk && allowsPrimaryComponent(setup) ? ` ${PRIMARY_ADVICE}` : ''}`
    : `${subject} stop while one of the two nodes is down. With ${key}, a node that has quorum continues.${risk}`
}

/**
 * Returns the cmap entries under MEMBER_LIST. The list in `totem.interface` cannot be used instead: it may contain host
 * names, and a reload deletes it.
 */
export function memberListEntries(configuration: Configuration): [string, MapValue][] {
  const { legacy, legacyWire, members, localAddress, nodeId } = configuration
  if (!legacy) return []
  const addresses = legacyWire?.memberAddresses[0] ?? members.map(member => member.addresses[0] ?? '')
  return addresses.flatMap((address, i) => {
    const id = address === localAddress ? nodeId : members.find(member => member.addresses[0] === address)?.nodeId
    const entries: [string, MapValue][] = [[`${MEMBER_LIST}${i}.addr`, { type: 'str', value: address }]]
    if (id !== undefined) entries.push([`${MEMBER_LIST}${i}.nodeid`, { type: 'u32', value: id }])
    return entries
  })
}
