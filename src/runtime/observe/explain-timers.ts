// The effective timers of the ring, where each value comes from, and whether they fit the measurements. In: effective
// values, the values in the file, measurements. Out: a sentence, then lines of detail. Changes nothing.

import { LIBRARY_WORDING, type Wording } from '../../base/program-wording.js'
import type { Explanation } from './explain-quorum.js'

export interface TimerFacts {
  /** The effective timers in ms, as published under runtime.config.totem. */
  readonly effective: Readonly<Record<string, number>>
  /** The values under `totem.` in the map, in ms: from the file, or set at run time. */
  readonly given: Readonly<Record<string, number>>
  /** The values in the file when it was last loaded, in ms; undefined if the daemon does not report them. */
  readonly file: Readonly<Record<string, number>> | undefined
  /** The number of nodes that token_coefficient counts. */
  readonly nodes: number
  /** The wire generation, if it is an old one, which has different defaults. */
  readonly wire?: string | undefined
  /**
   * Time of one token rotation, ms; 0 if unknown: an idle ring holds the token, and the C daemon does not report it.
   */
  readonly rotationMs: number
  /** Shortest round trip of a ping on the slowest link, ms; 0 if unknown. */
  readonly latencyMs: number
  /** The longest pause of the daemon in the last hour, ms. */
  readonly standstillMs: number
  /**
   * The kinds of failed node that are removed without waiting for the timers; undefined if the daemon or its wire
   * cannot do that.
   */
  readonly removesEarly?:
    | { readonly deadDaemons: boolean; readonly silentHosts: boolean; readonly refusingHosts?: boolean }
    | undefined
}

const DEFAULT = 'default'
const TOKEN_MS = 3000
const PER_NODE = 'for each node beyond the second'
/** The default token_coefficient: ms added for each node beyond the second. */
const TOKEN_COEFFICIENT = 650
/** How a timer is derived if the file does not set it. */
const FORMULAS: Readonly<Record<string, string>> = {
  token: tokenFormula(TOKEN_MS),
  token_retransmit: 'token / (token_retransmits_before_loss_const + 0.2)',
  hold: 'token_retransmit x 0.8 - 10',
  consensus: 'token x 1.2',
  join: DEFAULT,
  merge: DEFAULT,
  downcheck: DEFAULT,
  send_join: DEFAULT,
}
const OLD_FORMULAS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  '1.4': { ...FORMULAS, token: DEFAULT },
  '2.4': { ...FORMULAS, token: tokenFormula(1000) },
}
/** The token timeout should allow for at least this number of rotations. */
export const ROTATIONS_PER_TIMEOUT = 20
/** Pauses of the host up to this share of the token timeout are harmless. */
export const STALL_SHARE = 0.5
/** The highest recommended token timeout, ms: with a longer one, a dead node would go unnoticed for too long. */
export const TOKEN_ADVISED_MAX = 30_000

export function explainTimers(facts: TimerFacts, { hasConfigKeys }: Wording = LIBRARY_WORDING): Explanation {
  const key = (name: string): string => (hasConfigKeys ? ` (totem.${name})` : '')
  const { effective, rotationMs, latencyMs } = facts
  const token = effective.token ?? 0
  const consensus = effective.consensus ?? 0
  const details: string[] = []
  for (const timer of timersOf(facts)) {
    const { name, effectiveMs } = timer
    details.push(`${name.padEnd(17)}${String(effectiveMs).padStart(6)} ms  ${originOf(timer, facts, hasConfigKeys)}`)
  }
  details.push(
    rotationMs > 0
      ? `the token goes round the ring in ${rotationMs.toFixed(2)} ms`
      : 'the time of one token rotation is unknown: the ring is idle',
  )
  if (latencyMs > 0) details.push(`the slowest link has a round trip of ${latencyMs.toFixed(2)} ms`)
  if (facts.removesEarly?.deadDaemons) {
    details.push(
      `a dead daemon does not wait for these timers: it is removed within 0.3 s, unless quorum depends on it${key('remove_dead_daemons')}`,
    )
  }
  if (facts.removesEarly?.refusingHosts) {
    details.push(
      `a host whose firewall rejects packets is removed within 0.3 s, but may keep its quorum for ${token + consensus} ms${key('remove_dead_daemons: yes')}`,
    )
  }
  if (facts.removesEarly?.silentHosts) {
    details.push(
      `a silent host is removed within 1.5 s, but may still report quorum for ${token + consensus} ms${key('remove_silent_hosts')}`,
    )
  }
  details.push(...advice(facts, hasConfigKeys))
  const summary = `A dead node is detected after ${token} ms, and the others continue after ${token + consensus} ms.`
  return { summary, details }
}

function tokenFormula(defaultMs: number): string {
  return `totem.token (${defaultMs}) + totem.token_coefficient (${TOKEN_COEFFICIENT}) ${PER_NODE}`
}

function formulasOf({ wire = '' }: TimerFacts): Readonly<Record<string, string>> {
  return OLD_FORMULAS[wire] ?? FORMULAS
}

/** The timers in machine-readable form. */
export function timerData(facts: TimerFacts): object {
  const { rotationMs, latencyMs, standstillMs, removesEarly } = facts
  return { values: timersOf(facts), rotationMs, latencyMs, standstillMs, ...(removesEarly && { removesEarly }) }
}

interface Timer {
  readonly name: string
  readonly effectiveMs: number
  /**
   * Where the timer's value comes from. 'map' means that it is set, but the daemon does not report whether in the file
   * or at run time.
   */
  readonly source: 'file' | 'run time' | 'map' | 'derived' | 'default'
  /** The value in the map. */
  readonly configuredMs?: number | undefined
  readonly fileMs?: number | undefined
}

function timersOf(facts: TimerFacts): Timer[] {
  const { effective, given, file } = facts
  return Object.entries(formulasOf(facts)).flatMap(([name, formula]) => {
    const effectiveMs = effective[name]
    if (effectiveMs === undefined) return []
    const configuredMs = given[name]
    const fileMs = file?.[name]
    let source: Timer['source'] = formula === DEFAULT ? 'default' : 'derived'
    if (file !== undefined && configuredMs !== fileMs) source = 'run time'
    else if (configuredMs !== undefined) source = file === undefined ? 'map' : 'file'
    return [{ name, effectiveMs, source, configuredMs, fileMs }]
  })
}

const SET = { file: 'set in the file', 'run time': 'set at run time', map: 'set', derived: '', default: '' } as const

function originOf(timer: Timer, facts: TimerFacts, hasConfigKeys: boolean): string {
  const { given, nodes, wire } = facts
  const { name, effectiveMs, source, configuredMs, fileMs } = timer
  let origin = formulasOf(facts)[name] ?? DEFAULT
  if (name === 'token' && !hasConfigKeys) origin = `${TOKEN_MS} + ${TOKEN_COEFFICIENT} ${PER_NODE}`
  if (configuredMs !== undefined) {
    const coefficient = given.token_coefficient ?? (wire === '1.4' ? 0 : TOKEN_COEFFICIENT)
    const more = name === 'token' ? Math.max(0, nodes - 2) * coefficient : 0
    origin = source === 'file' && !hasConfigKeys ? 'set by corosync-node' : SET[source]
    if (effectiveMs !== configuredMs + more) origin = `${configuredMs} ${origin}, but not in use: see the log`
    else if (more > 0) origin = `${configuredMs} ${origin}, plus token_coefficient for ${nodes} nodes`
  }
  if (source !== 'run time') return origin
  return `${origin}; lost at the next reload or restart${fileMs === undefined ? '' : ` (the file had ${fileMs})`}`
}

function advice(
  { effective, rotationMs, standstillMs, latencyMs, nodes }: TimerFacts,
  hasConfigKeys: boolean,
): string[] {
  const token = effective.token ?? 0
  const lines: string[] = []
  if (rotationMs * ROTATIONS_PER_TIMEOUT > token) {
    const better = Math.ceil((rotationMs * ROTATIONS_PER_TIMEOUT) / 100) * 100
    lines.push(
      `advice: the token timeout is short for this rotation${hasConfigKeys ? `: totem { token: ${better} }` : ''}`,
    )
  }
  if (standstillMs > token * STALL_SHARE) {
    const better = Math.ceil(standstillMs / STALL_SHARE / 100) * 100
    const orElse = better > TOKEN_ADVISED_MAX || !hasConfigKeys ? '' : `, or set totem { token: ${better} }`
    lines.push(`advice: this host was paused for ${Math.round(standstillMs)} ms; find out why${orElse}`)
  }
  const roundTrip = latencyMs * Math.max(nodes, 1)
  if (roundTrip * ROTATIONS_PER_TIMEOUT > token) {
    lines.push(
      `advice: with ${nodes} nodes and this latency, one token rotation takes at least ${roundTrip.toFixed(0)} ms; ${hasConfigKeys ? 'raise totem.token' : 'use a faster network'}`,
    )
  }
  if (lines.length === 0) lines.push('advice: none, the timers fit the measurements')
  return lines
}
