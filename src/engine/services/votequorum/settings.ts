// Reads the votequorum settings (spec: services 4.3). In: the configuration map. Out: settings, or an error. At startup
// an error stops the daemon; at run time the old settings stay in effect. Conflicting features are disabled.

import type { LogLevel } from '../../../base/log-types.js'
import type { LiveMap } from '../cmap/live-map.js'

export type TieBreakerKind = 'none' | 'lowest' | 'highest' | 'list'

/** The tie-breaker: which node decides if exactly half of the votes are present. */
export interface TieBreaker {
  readonly kind: TieBreakerKind
  /** For kind `list`, the node ids in order of preference. */
  readonly nodes: readonly number[]
}

/** The settings that are read only at startup. Clients cannot write these keys while the daemon runs. */
export interface Features {
  /** The wait_for_all setting. If undefined, it defaults to the value of two_node. */
  readonly waitForAll: boolean | undefined
  readonly lastManStanding: boolean
  readonly lastManStandingWindowMs: number
  readonly tieBreaker: TieBreaker
  readonly allowDownscale: boolean
  readonly tracking: boolean
}

export interface DeviceSettings {
  readonly votes: number
  readonly timeoutMs: number
  readonly syncTimeoutMs: number
  /** False if other settings conflict with a quorum device, in which case clients cannot register one. */
  readonly canOperate: boolean
}

export interface VoteSettings {
  /** This node's votes. */
  readonly votes: number
  /** The expected votes of the whole cluster, according to this node's configuration. */
  readonly expected: number
  readonly twoNode: boolean
  readonly waitForAll: boolean
  readonly tieBreaker: TieBreaker
  readonly device: DeviceSettings | undefined
}

/** The C daemon's wording for each invalid combination of settings. */
const SETTINGS_ERRORS = {
  no_expected_votes: 'nodelist or quorum.expected_votes must be configured!',
  two_node_with_device: 'two_node and quorum device cannot be configured at the same time!',
  odd_tie_breaker: 'auto_tie_breaker & last_man_standing not available in odd sized cluster',
  device_with_last_man_standing: 'quorum.device is not compatible with last_man_standing',
  device_with_tie_breaker: 'quorum.device is not compatible with auto_tie_breaker',
  device_with_downscale: 'quorum.device is not compatible with allow_downscale',
  device_with_expected_votes: 'quorum.device.votes must be specified when quorum.expected_votes is set',
  device_with_unequal_votes: 'quorum.device.votes must be specified when not all nodes votes 1',
  device_votes_too_high: 'quorum.device.votes is too high or expected_votes is too low',
} as const

export type SettingsErrorCode = keyof typeof SETTINGS_ERRORS

export type SettingsResult =
  | { readonly ok: true; readonly settings: VoteSettings }
  /** The settings are invalid. `error` gives the reason in the C daemon's wording. */
  | { readonly ok: false; readonly code: SettingsErrorCode; readonly error: string }

function settingsError(code: SettingsErrorCode): SettingsResult & { readonly ok: false } {
  return { ok: false, code, error: `configuration error: ${SETTINGS_ERRORS[code]}` }
}

/** The inputs to `readSettings` besides the map. */
export interface SettingsContext {
  readonly features: Features
  /** True if the daemon is already running, so conflicts are logged instead of being fatal. */
  readonly running: boolean
  /** The highest expected votes ever seen, or 0 if they are not tracked. */
  readonly trackingBarrier: number
  /** True if a client has registered a quorum device. */
  readonly deviceRegistered: boolean
  /** The device's present votes. It keeps them if new settings leave them open, so that the quorum does not drop. */
  readonly deviceVotes?: number
  readonly log: (level: LogLevel, message: string) => void
}

/** Keys that are read at start only. */
export const START_KEYS = [
  'quorum.wait_for_all',
  'quorum.last_man_standing',
  'quorum.last_man_standing_window',
  'quorum.auto_tie_breaker',
  'quorum.auto_tie_breaker_node',
  'quorum.allow_downscale',
  'quorum.expected_votes_tracking',
] as const

const LAST_MAN_STANDING_WINDOW_MS = 10_000
const DEVICE_TIMEOUT_MS = 10_000
const DEVICE_SYNC_TIMEOUT_MS = 30_000
const NODE_VOTES = 1
/** The minimum number of expected votes that must come from nodes rather than the quorum device. */
const VOTES_BESIDE_DEVICE_MIN = 2
const NO_TIE_BREAKER: TieBreaker = { kind: 'none', nodes: [] }

const NODE_PREFIX = 'nodelist.node.'

export function readFeatures(map: LiveMap, log: SettingsContext['log']): Features {
  const allowDownscale = flag(map, 'quorum.allow_downscale')
  const waitForAll = map.getNumber('quorum.wait_for_all', 'u8')
  return {
    waitForAll: waitForAll === undefined ? undefined : waitForAll !== 0,
    lastManStanding: flag(map, 'quorum.last_man_standing'),
    lastManStandingWindowMs: map.getNumber('quorum.last_man_standing_window', 'u32') ?? LAST_MAN_STANDING_WINDOW_MS,
    tieBreaker: readTieBreaker(map, log),
    allowDownscale,
    tracking: allowDownscale || flag(map, 'quorum.expected_votes_tracking'),
  }
}

/** Reads the current settings from the map, evaluating them in the same order as the C daemon. */
export function readSettings(map: LiveMap, context: SettingsContext): SettingsResult {
  const { features, running, log } = context
  const nodes = readNodeList(map)
  const expectedGiven = map.getNumber('quorum.expected_votes', 'u32') ?? 0
  if (nodes === undefined && expectedGiven === 0) {
    return settingsError('no_expected_votes')
  }
  const objections: SettingsErrorCode[] = []
  const deviceConfigured = (map.getString('quorum.device.model') ?? '') !== ''
  let canOperate = true

  let twoNode = flag(map, 'quorum.two_node')
  if (twoNode && deviceConfigured) {
    const failure = settingsError('two_node_with_device')
    if (!running) return failure
    log('crit', failure.error)
    if (context.deviceRegistered) {
      log('crit', 'quorum device is registered, disabling two_node')
      twoNode = false
    } else {
      log('crit', 'quorum device is not registered, allowing two_node')
      canOperate = false
    }
  }

  const waitForAll = features.waitForAll ?? twoNode
  let { tieBreaker } = features
  if (twoNode && tieBreaker.kind !== 'none') {
    log('crit', 'two_node and auto_tie_breaker are both specified but are not compatible.')
    log('crit', 'two_node has been disabled, please fix your corosync.conf')
    twoNode = false
  }
  if (tieBreaker.kind !== 'none' && (nodes?.sum ?? 0) % 2 === 1 && !waitForAll) {
    if (features.lastManStanding) {
      for (const line of TIE_BREAKER_REFUSED) log('crit', line)
      if (!running) return settingsError('odd_tie_breaker')
    } else {
      for (const line of TIE_BREAKER_DISABLED) log('crit', line)
    }
    tieBreaker = NO_TIE_BREAKER
  }

  const deviceVotesGiven = map.getNumber('quorum.device.votes', 'u32')
  const equalVotes = nodes?.equal ?? false
  if (deviceConfigured) {
    if (features.lastManStanding) objections.push('device_with_last_man_standing')
    if (tieBreaker.kind !== 'none') objections.push('device_with_tie_breaker')
    if (features.allowDownscale) objections.push('device_with_downscale')
    if (deviceVotesGiven === undefined) {
      if (expectedGiven > 0) {
        objections.push('device_with_expected_votes')
      } else if (!equalVotes) {
        objections.push('device_with_unequal_votes')
      }
    } else if (
      deviceVotesGiven > 0 &&
      expectedGiven > 0 &&
      expectedGiven - deviceVotesGiven < VOTES_BESIDE_DEVICE_MIN
    ) {
      objections.push('device_votes_too_high')
    }
  }
  for (const objection of objections) {
    const failure = settingsError(objection)
    if (!running) return failure
    log('crit', failure.error)
    log('crit', 'disabling quorum device operations')
    canOperate = false
  }

  let expected = expectedGiven > 0 ? expectedGiven : (nodes?.sum ?? 0)
  let deviceVotes = deviceConfigured ? (deviceVotesGiven ?? context.deviceVotes ?? 0) : 0
  if (deviceConfigured && deviceVotesGiven === undefined && expectedGiven === 0 && nodes !== undefined && equalVotes) {
    deviceVotes = nodes.count - 1
    expected = nodes.count + deviceVotes
  }
  // Use the stored highest expected votes as a minimum, as the C daemon's manual describes. That daemon actually
  // replaces the configured value with the stored one.
  if (features.tracking) expected = Math.max(expected, context.trackingBarrier)
  log(
    'debug',
    `ev_tracking=${features.tracking ? 1 : 0}, ev_tracking_barrier = ${context.trackingBarrier}: expected_votes = ${expected}`,
  )

  const device: DeviceSettings | undefined = deviceConfigured
    ? {
        votes: deviceVotes,
        timeoutMs: map.getNumber('quorum.device.timeout', 'u32') ?? DEVICE_TIMEOUT_MS,
        syncTimeoutMs: map.getNumber('quorum.device.sync_timeout', 'u32') ?? DEVICE_SYNC_TIMEOUT_MS,
        canOperate,
      }
    : undefined
  const votes = nodes === undefined ? (map.getNumber('quorum.votes', 'u32') ?? NODE_VOTES) : nodes.own
  return { ok: true, settings: { votes, expected, twoNode, waitForAll, tieBreaker, device } }
}

const TIE_BREAKER_DISABLED = [
  'auto_tie_breaker is set and the cluster has an odd number of nodes.',
  'wait_for_all needs to be set for this configuration but it is missing',
  'Therefore auto_tie_breaker has been disabled. Please fix your corosync.conf',
]
const TIE_BREAKER_REFUSED = [
  'auto_tie_breaker is set, the cluster has an odd number of nodes',
  'and last_man_standing is also set. With this situation a better',
  'solution would be to disable LMS, leave ATB enabled, and also',
  'enable wait_for_all (mandatory for ATB in odd-numbered clusters).',
]

interface NodeListVotes {
  readonly count: number
  readonly sum: number
  readonly own: number
  /** True if every node has exactly one vote. */
  readonly equal: boolean
}

/** Sums the votes in the nodelist. Returns undefined if there is no nodelist that contains this node. */
function readNodeList(map: LiveMap): NodeListVotes | undefined {
  const position = map.getNumber('nodelist.local_node_pos', 'u32')
  if (position === undefined) return undefined
  const positions = nodePositions(map)
  let sum = 0
  let own = NODE_VOTES
  let equal = true
  for (const name of positions) {
    const votes = map.getNumber(`${NODE_PREFIX}${name}.quorum_votes`, 'u32') ?? NODE_VOTES
    sum += votes
    if (votes !== 1) equal = false
    if (Number(name) === position) own = votes
  }
  return { count: positions.size, sum, own, equal }
}

/** Returns the node ids in the nodelist, or undefined if it is empty or any node lacks an id. */
export function listedNodeIds(map: LiveMap): number[] | undefined {
  const ids = [...nodePositions(map)].map(name => map.getNumber(`${NODE_PREFIX}${name}.nodeid`, 'u32') ?? 0)
  return ids.length === 0 || ids.includes(0) ? undefined : ids
}

/** Returns a node's configured votes, which default to 1. */
export function listedVotes(map: LiveMap, nodeId: number): number {
  for (const name of nodePositions(map)) {
    if (map.getNumber(`${NODE_PREFIX}${name}.nodeid`, 'u32') !== nodeId) continue
    return map.getNumber(`${NODE_PREFIX}${name}.quorum_votes`, 'u32') ?? NODE_VOTES
  }
  return NODE_VOTES
}

function nodePositions(map: LiveMap): ReadonlySet<string> {
  const positions = new Set<string>()
  for (const key of map.keys(NODE_PREFIX)) {
    const end = key.indexOf('.', NODE_PREFIX.length)
    if (end > 0) positions.add(key.slice(NODE_PREFIX.length, end))
  }
  return positions
}

function readTieBreaker(map: LiveMap, log: SettingsContext['log']): TieBreaker {
  const text = map.getString('quorum.auto_tie_breaker_node')
  if (!flag(map, 'quorum.auto_tie_breaker')) {
    if (text !== undefined) log('warning', 'auto_tie_breaker_node: is meaningless if auto_tie_breaker is set to 0')
    return NO_TIE_BREAKER
  }
  const wish = text?.trim() ?? 'lowest'
  if (wish === 'lowest' || wish === 'highest') return { kind: wish, nodes: [] }
  const nodes = wish.split(/\s+/).map(id => (/^\d+$/.test(id) ? Number(id) : 0))
  if (nodes.every(isNodeId)) return { kind: 'list', nodes }
  log(
    'warning',
    "auto_tie_breaker_nodes is not valid. It must be 'lowest', 'highest' or a space-separated list of node IDs. auto_tie_breaker is disabled",
  )
  return NO_TIE_BREAKER
}

function isNodeId(id: number): boolean {
  return Number.isInteger(id) && id > 0 && id <= 0xffff_ffff
}

function flag(map: LiveMap, key: string): boolean {
  return (map.getNumber(key, 'u8') ?? 0) !== 0
}
