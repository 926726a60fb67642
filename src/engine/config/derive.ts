// Computes derived values: token timers, heartbeat timeout and frame size (spec: config 11, totem 4.14 and 6.3). Also
// runs the checks of 12.1 step 13, in the same order as the C engine.

import { removesUnheardNodes } from '../../base/unheard-nodes.js'
import type { TotemParameters } from '../totem/parameters.js'
import { schemaOf } from './keys.js'
import { PARSE_ERROR, type Settings } from './settings.js'
import type { AddressFamily, Transport, ValueOrigin } from './types.js'

/** Parking holds the token after at most this many rotations. A higher `seqno_unchanged_const` asks for more. */
const PARKING_ROTATIONS = 4

/** The effective values that the daemon publishes under `runtime.config.totem.`, all u32. */
export interface TotemTimers {
  readonly tokenTimeoutMs: number
  readonly tokenWarningPercent: number
  readonly tokenRetransmitsBeforeLoss: number
  readonly tokenRetransmitMs: number
  readonly holdMs: number
  readonly joinMs: number
  readonly sendJoinMs: number
  readonly consensusMs: number
  readonly mergeMs: number
  readonly downcheckMs: number
  readonly failRecvConst: number
  readonly seqnoUnchangedConst: number
  readonly parksToken: boolean
  readonly usesFastPath: boolean
  readonly heartbeatFailuresAllowed: number
  readonly maxNetworkDelayMs: number
  readonly windowSize: number
  readonly maxMessages: number
  /** True if the file sets window_size or max_messages. */
  readonly isWindowGiven: boolean
  /** `auto`, `yes` or `no`. */
  readonly ringForwarding: string
  readonly missCountConst: number
  readonly blockUnlistedIps: boolean
  readonly cancelTokenHoldOnRetransmit: boolean
  readonly usesDeathNotices: boolean
  readonly removesDeadDaemons: boolean
  readonly removesSilentHosts: boolean
  readonly removesSlowNodes: boolean
  readonly removesUnheardNodes: boolean
}

const U32_MAX = 0xffffffff
/** The combined size of the IPv6 and UDP headers, in bytes. */
const IPV6_UDP_HEADER = 48
/** The packet size that every host must accept (RFC 791); headers and member lists need part of it. */
const NETMTU_MIN = 576
export const NETMTU_UDP = 1500
/**
 * The default netmtu for a ring on loopback, which does not fragment: the largest value documented for the C engine.
 */
const NETMTU_LOCAL = 8982
export const NETMTU_KNET = 65536

/** Computes the timers. `nodes` is the number of nodes with an address on link 0, or 0 if link 0 is unused. */
export function deriveTimers(settings: Settings, nodes: number): TotemTimers {
  const number = (name: string) => settings.number(`totem.${name}`)
  const given = (name: string) => settings.givenNumber(`totem.${name}`)
  const yes = (name: string) => {
    const word = settings.text(`totem.${name}`)
    return word === 'yes' || (word !== 'no' && settings.default(`totem.${name}`) === 'yes')
  }
  const coefficient = settings.number('totem.token_coefficient')
  const parking = settings.text('totem.token_parking')
  const base = number('token')
  const tokenTimeoutMs = bounded(nodes > 2 ? base + (nodes - 2) * coefficient : base)
  const retransmits = number('token_retransmits_before_loss_const')
  const tokenRetransmitMs = given('token_retransmit') ?? Math.trunc(tokenTimeoutMs / (retransmits + 0.2))
  // The C engine computes the default consensus timeout in single-precision floating point.
  const consensusMs = given('consensus') ?? bounded(Math.trunc(Math.fround(1.2 * tokenTimeoutMs)))
  return {
    tokenTimeoutMs,
    tokenWarningPercent: number('token_warning'),
    tokenRetransmitsBeforeLoss: retransmits,
    tokenRetransmitMs,
    holdMs: given('hold') ?? Math.max(0, Math.trunc(tokenRetransmitMs * 0.8 - 10)),
    joinMs: number('join'),
    sendJoinMs: number('send_join'),
    consensusMs,
    mergeMs: number('merge'),
    downcheckMs: number('downcheck'),
    failRecvConst: number('fail_recv_const'),
    seqnoUnchangedConst: number('seqno_unchanged_const'),
    parksToken: parking === 'yes' || (parking === 'auto' && (given('seqno_unchanged_const') ?? 0) <= PARKING_ROTATIONS),
    usesFastPath: yes('fast_path'),
    heartbeatFailuresAllowed: number('heartbeat_failures_allowed'),
    maxNetworkDelayMs: number('max_network_delay'),
    windowSize: number('window_size'),
    maxMessages: number('max_messages'),
    isWindowGiven: given('window_size') !== undefined || given('max_messages') !== undefined,
    ringForwarding: settings.text('totem.ring_forwarding'),
    missCountConst: number('miss_count_const'),
    blockUnlistedIps: yes('block_unlisted_ips'),
    cancelTokenHoldOnRetransmit: yes('cancel_token_hold_on_retransmit'),
    usesDeathNotices: settings.text('totem.remove_dead_daemons') !== 'no',
    removesDeadDaemons: yes('remove_dead_daemons'),
    removesSilentHosts: yes('remove_silent_hosts'),
    removesSlowNodes: yes('remove_slow_nodes'),
    removesUnheardNodes: removesUnheardNodes(settings.text('totem.remove_slow_nodes'), tokenTimeoutMs + consensusMs),
  }
}

function bounded(value: number): number {
  return Math.min(value, U32_MAX)
}

/** Stops the validation at the first invalid timer. */
export function checkTimers(settings: Settings, timers: TotemTimers): void {
  const atLeast = (name: string, value: number) => {
    const key = `totem.${name}`
    const rule = schemaOf(key).timer
    if (rule === undefined || value >= rule.min) return
    settings.fail(
      key,
      `${PARSE_ERROR}The ${rule.name} parameter (${value} ms) may not be less than (${rule.min} ms).`,
      settings.origins.has(key)
        ? `use at least ${rule.min}, or remove the key to use the default`
        : `it is derived from totem.token: raise that`,
    )
  }
  atLeast('max_network_delay', timers.maxNetworkDelayMs)
  atLeast('token', timers.tokenTimeoutMs)
  if (timers.tokenWarningPercent > 100) {
    settings.fail(
      'totem.token_warning',
      `${PARSE_ERROR}The token warning parameter (${timers.tokenWarningPercent}%) must be between 0 (disabled) and 100.`,
      'use a percentage from 1 to 100, or 0 to disable the warning',
    )
  }
  const retransmitGiven = settings.givenNumber('totem.token_retransmit') !== undefined
  if (!retransmitGiven && timers.tokenRetransmitMs < (schemaOf('totem.token_retransmit').timer?.min ?? 0)) {
    const key = settings.origins.has('totem.token') ? 'totem.token' : 'totem.token_retransmits_before_loss_const'
    settings.fail(
      key,
      `${PARSE_ERROR}Not appropriate token or token_retransmits_before_loss_const value set`,
      `token / (token_retransmits_before_loss_const + 0.2) must be at least 30 ms, but is ${timers.tokenRetransmitMs} ms; ` +
        `raise token to ${Math.ceil(30 * (timers.tokenRetransmitsBeforeLoss + 0.2))} or more`,
    )
  }
  atLeast('token_retransmit', timers.tokenRetransmitMs)
  atLeast('hold', timers.holdMs)
  atLeast('join', timers.joinMs)
  atLeast('consensus', timers.consensusMs)
  if (timers.consensusMs < timers.joinMs) {
    const key = settings.origins.has('totem.consensus') ? 'totem.consensus' : 'totem.join'
    settings.fail(
      key,
      `${PARSE_ERROR}The consensus timeout parameter (${timers.consensusMs} ms) may not be less than join timeout (${timers.joinMs} ms).`,
      `lower totem.join, or raise totem.consensus to at least ${timers.joinMs}`,
    )
  }
  atLeast('merge', timers.mergeMs)
  atLeast('downcheck', timers.downcheckMs)
}

/** Heartbeat timeout in ms; 0 when the mechanism is off or would be slower than the token itself. */
export function heartbeatTimeout(timers: TotemTimers): number {
  if (timers.heartbeatFailuresAllowed === 0) return 0
  const timeout = timers.heartbeatFailuresAllowed * timers.tokenRetransmitMs + timers.maxNetworkDelayMs
  return timeout < timers.tokenTimeoutMs ? timeout : 0
}

export function warnAboutHeartbeat(settings: Settings, timers: TotemTimers): void {
  if (timers.heartbeatFailuresAllowed === 0 || heartbeatTimeout(timers) > 0) return
  const total = timers.heartbeatFailuresAllowed * timers.tokenRetransmitMs + timers.maxNetworkDelayMs
  settings.warn(
    `total heartbeat_timeout (${total} ms) is not less than token timeout (${timers.tokenTimeoutMs} ms): ` +
      'heartbeat_timeout = heartbeat_failures_allowed * token_retransmit_timeout + max_network_delay. Heartbeat is disabled!!',
    'totem.heartbeat_failures_allowed',
  )
}

const SLOW_NODES_WARNING =
  'totem.remove_slow_nodes removes a node that pauses for 0.3 s. Do not use it with Pacemaker, DLM, sbd or Proxmox, ' +
  'which would fence that host.'

export function warnAboutSlowNodes(settings: Settings, timers: TotemTimers): void {
  if (timers.removesSlowNodes)
    settings.warn(SLOW_NODES_WARNING, 'totem.remove_slow_nodes', { isForResourceManagers: true })
}

/** Returns the netmtu. `isLocal` means that the ring uses loopback addresses, so all its nodes are on this host. */
export function netMtuOf(settings: Settings, transport: Transport, isLocal: boolean): number {
  const given = settings.givenNumber('totem.netmtu')
  if (given !== undefined && (given < NETMTU_MIN || given > NETMTU_KNET)) {
    const wrong = `${PARSE_ERROR}The netmtu parameter (${given}) must be from ${NETMTU_MIN} to ${NETMTU_KNET}.`
    settings.fail('totem.netmtu', wrong, 'remove the key, unless the MTU of the network is below 1500 bytes')
  }
  if (given !== undefined) return given
  if (transport === 'knet') return NETMTU_KNET
  return isLocal ? NETMTU_LOCAL : NETMTU_UDP
}

/**
 * Returns the part of the netmtu available to frames. A full frame fits in an IPv4 packet of netmtu bytes. IPv6 headers
 * are longer and would fragment every full frame, so IPv6 frames are shortened by the header size.
 */
export function frameMtu(netMtu: number, transport: Transport, family: AddressFamily): number {
  return transport !== 'knet' && family === 6 ? netMtu - IPV6_UDP_HEADER : netMtu
}

/**
 * The flow control window (messages per token rotation) that a node offers to a ring of corosync-ts nodes, by maximum
 * frame size. With 1500-byte frames, doubling the window gains nothing, and halving it slows large messages by a fifth.
 */
const WINDOW_OFFERS = [
  { frameMax: 4500, window: 300 },
  { frameMax: 16_000, window: 150 },
]

/** Builds the Totem parameters. `netMtu` is the part of the netmtu available to frames. */
export function totemParameters(timers: TotemTimers, netMtu: number, transport: Transport): TotemParameters {
  return {
    tokenTimeoutMs: timers.tokenTimeoutMs,
    tokenWarningMs: Math.trunc((timers.tokenTimeoutMs * timers.tokenWarningPercent) / 100),
    tokenRetransmitMs: timers.tokenRetransmitMs,
    repeatsEarly: true,
    delaysReadmission: true,
    holdMs: timers.holdMs,
    joinMs: timers.joinMs,
    consensusMs: timers.consensusMs,
    mergeMs: timers.mergeMs,
    downcheckMs: timers.downcheckMs,
    sendJoinMs: timers.sendJoinMs,
    heartbeatMs: heartbeatTimeout(timers),
    failRecvConst: timers.failRecvConst,
    seqnoUnchangedConst: timers.seqnoUnchangedConst,
    parksToken: timers.parksToken,
    usesFastPath: timers.usesFastPath,
    windowSize: timers.windowSize,
    maxMessages: timers.maxMessages,
    windowOffer: timers.isWindowGiven ? 0 : windowOffer(timers.windowSize, netMtu),
    forwardsBulk:
      transport !== 'udp' &&
      (timers.ringForwarding === 'yes' || (timers.ringForwarding === 'auto' && !timers.isWindowGiven)),
    missCountConst: timers.missCountConst,
    cancelTokenHoldOnRetransmit: timers.cancelTokenHoldOnRetransmit,
    usesDeathNotices: timers.usesDeathNotices,
    removesDeadDaemons: timers.removesDeadDaemons,
    removesSilentHosts: timers.removesSilentHosts,
    removesSlowNodes: timers.removesSlowNodes,
    removesUnheardNodes: timers.removesUnheardNodes,
    netMtu,
  }
}

/**
 * Returns the flow control window to offer to the ring, or 0 for none. With very large frames, the configured window
 * already holds enough bytes.
 */
function windowOffer(windowSize: number, netMtu: number): number {
  const { window } = WINDOW_OFFERS.find(({ frameMax }) => netMtu <= frameMax) ?? { window: 0 }
  return window > windowSize ? window : 0
}

/** Publishes the effective values, and lists them for `-t -v`. */
export function publishTimers(settings: Settings, timers: TotemTimers, nodes: number): void {
  const u32 = (name: string, value: number) =>
    settings.write(`runtime.config.totem.${name}`, { type: 'u32', value: bounded(value) })
  const note = (name: string, value: number, unit: string, derived?: string) => {
    u32(name, value)
    const key = `totem.${name}`
    const own = settings.numberOrigin(key)
    const origin: ValueOrigin =
      own.kind === 'default' && derived !== undefined ? { kind: 'derived', from: derived } : own
    settings.note(key, unit === '' ? value : `${value} ${unit}`, origin)
  }
  const coefficient = settings.number('totem.token_coefficient')
  const base = settings.number('totem.token')
  u32('token', timers.tokenTimeoutMs)
  if (nodes > 2 && coefficient > 0) {
    const from = `totem.token ${base} + ${nodes - 2} x totem.token_coefficient ${coefficient}`
    settings.note('totem.token', `${timers.tokenTimeoutMs} ms`, { kind: 'derived', from })
  } else settings.note('totem.token', `${timers.tokenTimeoutMs} ms`, settings.numberOrigin('totem.token'))
  note('token_warning', timers.tokenWarningPercent, '% of token')
  note('token_retransmits_before_loss_const', timers.tokenRetransmitsBeforeLoss, '')
  note(
    'token_retransmit',
    timers.tokenRetransmitMs,
    'ms',
    `totem.token ${timers.tokenTimeoutMs} / (token_retransmits_before_loss_const ${timers.tokenRetransmitsBeforeLoss} + 0.2)`,
  )
  note('hold', timers.holdMs, 'ms', `totem.token_retransmit ${timers.tokenRetransmitMs} x 0.8 - 10`)
  note('join', timers.joinMs, 'ms')
  note('send_join', timers.sendJoinMs, 'ms')
  note('consensus', timers.consensusMs, 'ms', `totem.token ${timers.tokenTimeoutMs} x 1.2`)
  note('merge', timers.mergeMs, 'ms')
  note('downcheck', timers.downcheckMs, 'ms')
  note('fail_recv_const', timers.failRecvConst, '')
  note('seqno_unchanged_const', timers.seqnoUnchangedConst, '')
  note('heartbeat_failures_allowed', timers.heartbeatFailuresAllowed, '')
  note('max_network_delay', timers.maxNetworkDelayMs, 'ms')
  note('window_size', timers.windowSize, 'messages')
  note('max_messages', timers.maxMessages, 'messages')
  note('miss_count_const', timers.missCountConst, '')
  const flag = (name: string, value: boolean) => {
    u32(name, value ? 1 : 0)
    settings.note(`totem.${name}`, value ? 'yes' : 'no')
  }
  flag('block_unlisted_ips', timers.blockUnlistedIps)
  flag('cancel_token_hold_on_retransmit', timers.cancelTokenHoldOnRetransmit)
  settings.note(
    'totem.remove_dead_daemons',
    timers.removesDeadDaemons ? 'yes' : timers.usesDeathNotices ? 'auto' : 'no',
  )
  settings.note('totem.token_parking', settings.text('totem.token_parking'))
  settings.note('totem.fast_path', timers.usesFastPath ? 'yes' : 'no')
  settings.note('totem.ring_forwarding', timers.ringForwarding)
  settings.note('totem.remove_silent_hosts', timers.removesSilentHosts ? 'yes' : 'no')
  settings.note('totem.remove_slow_nodes', timers.removesSlowNodes ? 'yes' : 'no')
  u32('knet_pmtud_interval', settings.number('totem.knet_pmtud_interval'))
  u32('knet_mtu', settings.number('totem.knet_mtu'))
  u32('knet_compression_threshold', settings.number('totem.knet_compression_threshold'))
  const level = settings.number('totem.knet_compression_level')
  settings.write('runtime.config.totem.knet_compression_level', { type: 'i32', value: level })
  const model = settings.text('totem.knet_compression_model')
  settings.write('runtime.config.totem.knet_compression_model', { type: 'str', value: model })
}
