// Proposes totem.token and totem.token_coefficient. Measurements bound the token timeout from below, and a watchdog
// bounds it from above. In: the facts about the timers, the size of the ring, the watchdog's time. Out: the proposal as
// data, and as lines of text. Changes nothing.

import { ROTATIONS_PER_TIMEOUT, STALL_SHARE, type TimerFacts, TOKEN_ADVISED_MAX } from './explain-timers.js'

export interface Watchdog {
  readonly timeoutMs: number
  readonly source: '--watchdog' | 'resources.watchdog_timeout'
}

export interface ProposalFacts extends TimerFacts {
  /** The number of nodes on the ring. It exceeds `nodes` if token_coefficient does not count all of them. */
  readonly ringNodes: number
  readonly watchdog: Watchdog | undefined
}

/** A limit of the effective token timeout. */
export interface Bound {
  readonly name: 'minimum' | 'rotation' | 'latency' | 'pause' | 'settings' | 'watchdog'
  readonly kind: 'at least' | 'at most'
  readonly tokenMs: number
  readonly reason: string
}

/** Keys of the totem section. */
export interface TotemSettings {
  readonly token: number
  readonly token_coefficient?: number
  readonly consensus?: number
}

export interface ProposedSettings {
  readonly totem: TotemSettings
  /** The proposed settings as lines of corosync.conf. */
  readonly lines: readonly string[]
  /** The effective timeouts with these settings. */
  readonly tokenMs: number
  readonly consensusMs: number
}

export interface TimerProposal {
  readonly bounds: readonly Bound[]
  /** The present settings are outside a bound. */
  readonly isChangeNeeded: boolean
  /** Warnings about the risks of the current settings with the watchdog. */
  readonly warnings: readonly string[]
  /** Missing if the bounds contradict each other. */
  readonly settings?: ProposedSettings
  /** Why no settings could be proposed, and what would resolve the conflict. */
  readonly conflict?: string
  readonly notes: readonly string[]
}

const CONSENSUS_PER_TOKEN = 1.2
/**
 * Token and consensus may take this share of the watchdog's time. The rest is for forming the ring, for clients to
 * recover, and for the time since the watchdog was last fed.
 */
const WATCHDOG_SHARE = 0.75
/**
 * The values proposed for a healthy network: corosync 3's default token timeout, and the coefficient of new Proxmox VE
 * clusters.
 */
const USUAL = { tokenMs: 3000, coefficientMs: 125 }
/**
 * The lowest values proposed to satisfy a watchdog: corosync 2's default token timeout, plus 20 rotations at 1 ms per
 * node.
 */
const MINIMUM = { tokenMs: 1000, coefficientMs: 20 }
/** The daemon refuses a shorter totem.token_retransmit. */
const RETRANSMIT_MIN_MS = 30
/** Both daemons record a pause only if it exceeds this share of the token timeout. */
const RECORDED_PAUSE_SHARE = 0.8
const TOKEN_STEP_MS = 100
const COEFFICIENT_STEP_MS = 5

const REMEDIES: Readonly<Record<Bound['name'], string>> = {
  minimum: '',
  rotation: ', or find the host or link that slows the token',
  latency: ', or use a faster network or fewer nodes',
  pause: ', or remove the cause of the pause (corosync-cmapctl -C schedmiss then clears its record)',
  settings: ', or lower that setting',
  watchdog: '',
}

export function proposeTimers(facts: ProposalFacts): TimerProposal {
  const { watchdog, effective } = facts
  const lower = lowerBounds(facts)
  const highest = lower.reduce((a, b) => (b.tokenMs > a.tokenMs ? b : a))
  const upper = watchdog === undefined ? undefined : upperBound(watchdog)
  const warnings = watchdogWarnings(facts)
  const common = {
    bounds: upper === undefined ? lower : [...lower, upper],
    // The minimum limits proposals only: an administrator may choose a shorter timeout.
    isChangeNeeded:
      warnings.length > 0 ||
      isPauseTooLong(facts) ||
      lower.some(({ name, tokenMs }) => name !== 'minimum' && name !== 'settings' && tokenMs > (effective.token ?? 0)),
    warnings,
  }
  if (upper !== undefined && upper.tokenMs < highest.tokenMs) {
    return { ...common, conflict: conflictOf(highest, upper), notes: [] }
  }
  const settings = settingsWithin(facts, highest.tokenMs, upper?.tokenMs ?? Number.POSITIVE_INFINITY)
  return { ...common, settings, notes: notesOn(settings, facts) }
}

/** The lines that follow those of `explainTimers`. */
export function proposalLines(proposal: TimerProposal): string[] {
  const { bounds, isChangeNeeded, warnings, settings, conflict, notes } = proposal
  const lines = warnings.map(warning => `warning: ${warning}`)
  lines.push('bounds of the token timeout:')
  for (const { kind, tokenMs, reason } of bounds) {
    lines.push(`  ${kind.padEnd(8)}${String(tokenMs).padStart(7)} ms  ${reason}`)
  }
  if (settings === undefined) return [...lines, `no proposal: ${conflict}`]
  const { tokenMs, consensusMs } = settings
  const title = isChangeNeeded ? 'proposal' : 'proposal (optional, the present settings need no change)'
  return [
    ...lines,
    `${title}: set these keys in the totem section on every node, then run corosync-cfgtool -R`,
    ...settings.lines.map(line => `  ${line}`),
    `result: token ${tokenMs} ms + consensus ${consensusMs} ms = ${tokenMs + consensusMs} ms`,
    ...notes.map(note => `note: ${note}`),
  ]
}

// ---- bounds ------------------------------------------------------------------------------------------------------

function lowerBounds(facts: ProposalFacts): Bound[] {
  const { rotationMs, latencyMs, standstillMs, ringNodes } = facts
  const bounds: Bound[] = []
  const add = (name: Bound['name'], tokenMs: number, reason: string): void => {
    if (tokenMs > 0) bounds.push({ name, kind: 'at least', tokenMs: Math.ceil(tokenMs), reason })
  }
  const nodes = ringNodes === 1 ? '1 node' : `${ringNodes} nodes`
  const minimumMs = MINIMUM.tokenMs + beyondSecond(ringNodes) * MINIMUM.coefficientMs
  const rotations = `${ROTATIONS_PER_TIMEOUT} rotations`
  add('minimum', minimumMs, `the minimum for ${nodes}, regardless of the measured load`)
  add('rotation', ROTATIONS_PER_TIMEOUT * rotationMs, `${rotations} of ${rotationMs.toFixed(2)} ms`)
  add(
    'latency',
    ROTATIONS_PER_TIMEOUT * ringNodes * latencyMs,
    `${rotations} through ${nodes}, with a round trip of ${latencyMs.toFixed(2)} ms for each`,
  )
  if (!isPauseTooLong(facts)) {
    add('pause', standstillMs / STALL_SHARE, `twice the longest pause of this host, ${Math.round(standstillMs)} ms`)
  }
  for (const [key, tokenMs] of Object.entries(tokensForSettings(facts))) {
    if (tokenMs > minimumMs) add('settings', tokenMs, `totem.${key} is set and needs this time`)
  }
  return bounds
}

/**
 * Whether a measured pause is too long to size the timeout by, as after a suspended host. Always false with a watchdog,
 * where such a pause is reported as a conflict.
 */
function isPauseTooLong({ standstillMs, watchdog }: ProposalFacts): boolean {
  return watchdog === undefined && standstillMs / STALL_SHARE > TOKEN_ADVISED_MAX
}

/** The token timeout that each of the other settings needs. The proposal leaves these settings as they are. */
function tokensForSettings(facts: ProposalFacts): Record<string, number> {
  const value = (name: string): number => configured(facts, name) ?? 0
  return {
    join: value('join'),
    hold: 2 * value('hold'),
    token_retransmit: 2 * value('token_retransmit'),
    token_retransmits_before_loss_const: RETRANSMIT_MIN_MS * (value('token_retransmits_before_loss_const') + 1),
  }
}

/**
 * A setting's value in the file, if known. The file is preferred because a proposal takes effect with a reload, which
 * discards values set at run time.
 */
function configured({ file, given }: ProposalFacts, name: string): number | undefined {
  return (file ?? given)[name]
}

function upperBound({ timeoutMs, source }: Watchdog): Bound {
  return {
    name: 'watchdog',
    kind: 'at most',
    tokenMs: Math.floor((timeoutMs * WATCHDOG_SHARE) / (1 + CONSENSUS_PER_TOKEN)),
    reason: `token + consensus may take ${WATCHDOG_SHARE * 100}% of the watchdog's ${timeoutMs / 1000} s (${source})`,
  }
}

function conflictOf(lower: Bound, upper: Bound): string {
  const seconds = Math.ceil((lower.tokenMs * (1 + CONSENSUS_PER_TOKEN)) / WATCHDOG_SHARE / 1000)
  return (
    `no token timeout is both at least ${lower.tokenMs} ms and at most ${upper.tokenMs} ms; ` +
    `give the watchdog ${seconds} s or more${REMEDIES[lower.name]}`
  )
}

function watchdogWarnings({ effective, watchdog }: ProposalFacts): string[] {
  if (watchdog === undefined) return []
  const { timeoutMs } = watchdog
  const totalMs = (effective.token ?? 0) + (effective.consensus ?? 0)
  if (totalMs <= timeoutMs * WATCHDOG_SHARE) return []
  const gap = `after a host fails, the others have no ring for ${totalMs} ms (token + consensus)`
  const time = `the watchdog's ${timeoutMs / 1000} s`
  return [
    totalMs < timeoutMs
      ? `${gap}; only ${timeoutMs - totalMs} ms of ${time} remain, so healthy hosts may be rebooted`
      : `${gap}; that uses up ${time}, so healthy hosts can be rebooted`,
    `a partitioned node reports its old quorum for as long, so its watchdog may fire only ${totalMs + timeoutMs} ms after the cut`,
  ]
}

// ---- settings ----------------------------------------------------------------------------------------------------

/** The usual settings, made longer to reach `leastMs` or shorter to stay within `mostMs`. */
function settingsWithin(facts: ProposalFacts, leastMs: number, mostMs: number): ProposedSettings {
  const { ringNodes, rotationMs, latencyMs } = facts
  const more = beyondSecond(ringNodes)
  const perNodeMs = ROTATIONS_PER_TIMEOUT * Math.max(latencyMs, rotationMs / ringNodes)
  let coefficient = Math.max(USUAL.coefficientMs, roundUp(perNodeMs, COEFFICIENT_STEP_MS))
  let tokenMs = Math.max(USUAL.tokenMs, roundUp(leastMs - more * coefficient, TOKEN_STEP_MS)) + more * coefficient
  if (tokenMs > mostMs) {
    const shortened = Math.max(leastMs, mostMs - (mostMs % TOKEN_STEP_MS))
    // Both keys shrink in proportion. totem.token keeps its minimum, because the cluster may lose nodes later.
    const room = (shortened - MINIMUM.tokenMs) / Math.max(more, 1)
    coefficient = Math.floor(Math.min((coefficient * shortened) / tokenMs, room))
    tokenMs = shortened
  }
  // The daemons compute the default in single precision.
  const consensusMs = Math.trunc(Math.fround(CONSENSUS_PER_TOKEN * tokenMs))
  const totem: TotemSettings = {
    ...tokenKeys(facts, tokenMs, coefficient),
    ...(configured(facts, 'consensus') ? { consensus: consensusMs } : {}),
  }
  return { totem, lines: Object.entries(totem).map(([key, value]) => `${key}: ${value}`), tokenMs, consensusMs }
}

/**
 * Splits the timeout into totem.token and totem.token_coefficient. If the coefficient does not count the nodes,
 * totem.token holds the whole timeout.
 */
function tokenKeys(facts: ProposalFacts, tokenMs: number, coefficient: number): TotemSettings {
  const { wire, nodes, ringNodes } = facts
  if (wire === '1.4' && !configured(facts, 'token_coefficient')) return { token: tokenMs }
  if (wire === '1.4' || nodes < ringNodes) return { token: tokenMs, token_coefficient: 0 }
  return { token: tokenMs - beyondSecond(nodes) * coefficient, token_coefficient: coefficient }
}

function notesOn({ totem, tokenMs }: ProposedSettings, facts: ProposalFacts): string[] {
  const { watchdog, effective, rotationMs, latencyMs, standstillMs } = facts
  const notes: string[] = []
  if (rotationMs === 0 && latencyMs === 0) {
    notes.push('neither a rotation nor a round trip was measured, so the proposal assumes a local network')
  }
  if (isPauseTooLong(facts)) {
    notes.push(`the proposal does not cover the pause of ${Math.round(standstillMs)} ms: no advisable timeout does`)
  }
  const unrecordedMs = Math.round((effective.token ?? 0) * RECORDED_PAUSE_SHARE)
  if (unrecordedMs > tokenMs) {
    notes.push(`pauses below ${unrecordedMs} ms are not recorded at present; run this command again after the change`)
  }
  if (totem.consensus !== undefined) {
    notes.push('consensus is listed because it is set now; remove the key instead, and it follows the token timeout')
  }
  if (watchdog === undefined) {
    notes.push('no watchdog is known; if one reboots hosts without quorum, give its time with --watchdog SECONDS')
  } else if (totem.token_coefficient) {
    const nodes = 2 + Math.floor((upperBound(watchdog).tokenMs - totem.token) / totem.token_coefficient)
    notes.push(`these settings fit the watchdog with up to ${nodes} nodes`)
  }
  return notes
}

function beyondSecond(nodes: number): number {
  return Math.max(0, nodes - 2)
}

function roundUp(value: number, step: number): number {
  return Math.ceil(value / step) * step
}
