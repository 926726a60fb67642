// The votequorum part of `corosync -t`. It calls the votequorum service's own validation to decide which settings are
// compatible. In: a configuration. Out: the effective vote settings and their origins.

import { ExitCode } from '../engine/config/exit-codes.js'
import type { Configuration, ConfigWarning, EffectiveValue, ValueOrigin } from '../engine/config/types.js'
import { LiveMap } from '../engine/services/cmap/live-map.js'
import {
  readFeatures,
  readSettings,
  type SettingsContext,
  type SettingsErrorCode,
} from '../engine/services/votequorum/settings.js'

const ADD_DEVICE_VOTES = ['quorum.device.model', 'add "votes: <number>" to the device section'] as const

/** Suggested fixes for startup errors. */
const CORRECTIONS: Readonly<Record<SettingsErrorCode, readonly [key: string, help: string]>> = {
  no_expected_votes: ['quorum.provider', 'add "expected_votes: <number of nodes>" to the quorum section'],
  two_node_with_device: ['quorum.two_node', 'remove two_node: the device decides which of two nodes is quorate'],
  odd_tie_breaker: ['quorum.last_man_standing', 'add "wait_for_all: 1", or remove last_man_standing'],
  device_with_last_man_standing: ['quorum.last_man_standing', 'remove last_man_standing'],
  device_with_tie_breaker: ['quorum.auto_tie_breaker', 'remove auto_tie_breaker'],
  device_with_downscale: ['quorum.allow_downscale', 'remove allow_downscale'],
  device_with_expected_votes: ADD_DEVICE_VOTES,
  device_with_unequal_votes: ADD_DEVICE_VOTES,
  device_votes_too_high: [
    'quorum.device.votes',
    'remove expected_votes and the votes of the device: both are then computed',
  ],
}

/** The warnings and fatal errors that votequorum would report at startup. */
export function votesAtStart(configuration: Configuration): Pick<Configuration, 'warnings' | 'refusals'> {
  const { map, origins, quorumProvider, file } = configuration
  const warnings: ConfigWarning[] = []
  if (quorumProvider !== 'corosync_votequorum') return { warnings, refusals: [] }
  const log: SettingsContext['log'] = (level, message) => {
    if (level !== 'debug') warnings.push({ message })
  }
  const live = new LiveMap(map)
  const features = readFeatures(live, log)
  const result = readSettings(live, { features, running: false, trackingBarrier: 0, deviceRegistered: false, log })
  if (result.ok) return { warnings, refusals: [] }
  const [key, help] = CORRECTIONS[result.code]
  const place = origins.get(key) ?? { file, line: 0, column: 0 }
  const refusal = {
    stage: 'validation',
    ...place,
    key,
    message: result.error,
    help,
    exitCode: ExitCode.SERVICE,
  } as const
  return { warnings, refusals: [refusal] }
}

/** The origin shown for quorum keys that are derived from an old-format file instead of being set in it. */
const PACEMAKER = 'service pacemaker and the member list'

/** The effective quorum settings; empty unless the provider is votequorum. */
export function effectiveVotes({
  map,
  origins,
  quorumProvider,
  wire,
  legacy,
  effective,
}: Configuration): EffectiveValue[] {
  if (quorumProvider !== 'corosync_votequorum') return []
  const values: EffectiveValue[] = []
  /** `why` names the source of a value that the file does not set, or that overrides the file. */
  const note = (name: string, value: string | number | boolean, why?: string, key = `quorum.${name}`) => {
    // Skip a key that already has a row in the table, as keys without effect do.
    if (effective.some(row => row.key === `quorum.${name}`)) return
    const text = typeof value === 'boolean' ? String(Number(value)) : String(value)
    const place = origins.get(key)
    const said = place !== undefined && (why === undefined || String(map.get(key)?.value) === text)
    const other: ValueOrigin = why === undefined ? { kind: 'default' } : { kind: 'derived', from: why }
    values.push({ key: `quorum.${name}`, value: text, origin: said ? { kind: 'file', place } : other })
  }
  const live = new LiveMap(map)
  const log = () => {}
  const features = readFeatures(live, log)
  const context = { features, running: false, trackingBarrier: 0, deviceRegistered: false, log }
  const result = readSettings(live, context)
  if (!result.ok) {
    note('votes', 'none', result.error)
    return values
  }
  const { expected, votes, twoNode, waitForAll, tieBreaker, device } = result.settings
  const position = map.getNumber('nodelist.local_node_pos', 'u32')
  const counted = device === undefined ? 'votes of the nodelist' : 'votes of the nodelist and the device'
  note('expected_votes', expected, legacy ? PACEMAKER : counted)
  note('votes', votes, undefined, position === undefined ? undefined : `nodelist.node.${position}.quorum_votes`)
  const isTwoNodeSet = (map.getNumber('quorum.two_node', 'u8') ?? 0) !== 0
  // With the 1.4 protocol, no quorum key implies or overrides another, and the remaining features do not exist.
  const isOverruled = isTwoNodeSet && !twoNode && wire !== '1.4'
  const waits = wire === '1.4' ? features.waitForAll === true : waitForAll
  if (isOverruled) note('two_node', false, 'quorum.auto_tie_breaker')
  else note('two_node', isTwoNodeSet, isTwoNodeSet ? PACEMAKER : undefined)
  note('wait_for_all', waits, waits ? 'quorum.two_node' : undefined)
  if (wire === '1.4') return values
  note('last_man_standing', features.lastManStanding)
  if (features.lastManStanding) note('last_man_standing_window', `${features.lastManStandingWindowMs} ms`)
  const isSwitchedOff = tieBreaker.kind !== features.tieBreaker.kind
  note(
    'auto_tie_breaker',
    tieBreaker.kind !== 'none',
    isSwitchedOff ? 'odd number of votes without wait_for_all' : undefined,
  )
  if (tieBreaker.kind !== 'none') note('auto_tie_breaker_node', tieBreaker.nodes.join(' ') || tieBreaker.kind)
  note('allow_downscale', features.allowDownscale)
  note('expected_votes_tracking', features.tracking, features.allowDownscale ? 'quorum.allow_downscale' : undefined)
  if (device === undefined) return values
  note('device.votes', device.votes, 'one less than nodes')
  note('device.timeout', `${device.timeoutMs} ms`)
  note('device.sync_timeout', `${device.syncTimeoutMs} ms`)
  return values
}
