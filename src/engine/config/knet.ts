// Reads the knet settings that are not per link: policy, path MTU and compression (spec: knet 11.1). In: values from
// the file, or from cmap at run time. Out: values that knet accepts, and a warning in the C engine's wording for each
// invalid one. As in the C engine, an invalid value does not prevent startup.

import { linkKey, portOf } from './links.js'
import type { Settings } from './settings.js'
import type { ConfiguredMember, KnetConfiguration, KnetLinkConfiguration, LinkConfiguration } from './types.js'

const PMTUD_INTERVAL_MAX_S = 86400
/** The interval that libknet uses if the configured one is invalid. */
const PMTUD_INTERVAL_FALLBACK_S = 60
const MTU_MAX = 65535
const THRESHOLD_MAX = 65536
/** A link's pong counter is a single byte. */
const PONG_COUNT_MAX = 255
/** The timer resolution of libknet. It refuses a shorter ping timeout, which is fatal since corosync 3.1.8. */
const C_PING_TIMEOUT_MIN_MS = 200
/** The ping timers that libknet uses if the configured ones are invalid. */
const PING_TIMERS_FALLBACK = { pingIntervalMs: 1000, pingTimeoutMs: 2000 }

export function readKnet(settings: Settings): KnetConfiguration {
  const compression = readCompression(settings)
  return {
    linkMode: settings.text('totem.link_mode') as KnetConfiguration['linkMode'],
    pmtudIntervalMs: readPmtudInterval(settings) * 1000,
    mtu: readMtu(settings),
    ...(compression === undefined ? {} : { compression }),
  }
}

interface RejectedValue {
  /** The function of libknet that fails in the C daemon. */
  readonly call: string
  readonly rejection: string
  /** Continues the sentence of `rejection`. */
  readonly fallback: string
}

function warnRejected(settings: Settings, key: string, { call, rejection, fallback }: RejectedValue): void {
  settings.warn(`${call} failed: Invalid argument (22). ${rejection}${fallback}.`, key, { rejection })
}

function readPmtudInterval(settings: Settings): number {
  const seconds = settings.number('totem.knet_pmtud_interval')
  if (seconds <= PMTUD_INTERVAL_MAX_S) return seconds
  warnRejected(settings, 'totem.knet_pmtud_interval', {
    call: 'knet_handle_pmtud_setfreq',
    rejection: `totem.knet_pmtud_interval is ${seconds}; the range is 1 to ${PMTUD_INTERVAL_MAX_S} s`,
    fallback: `. ${PMTUD_INTERVAL_FALLBACK_S} s is used instead`,
  })
  return PMTUD_INTERVAL_FALLBACK_S
}

function readMtu(settings: Settings): number {
  const mtu = settings.number('totem.knet_mtu')
  if (mtu <= MTU_MAX) return mtu
  warnRejected(settings, 'totem.knet_mtu', {
    call: 'knet_handle_pmtud_set',
    rejection: `totem.knet_mtu is ${mtu}; the maximum is ${MTU_MAX}`,
    fallback: '. The MTU is measured instead',
  })
  return 0
}

function readCompression(settings: Settings): KnetConfiguration['compression'] {
  const model = settings.text('totem.knet_compression_model')
  if (model === 'none') return undefined
  const threshold = settings.number('totem.knet_compression_threshold')
  if (threshold > THRESHOLD_MAX) {
    warnRejected(settings, 'totem.knet_compression_threshold', {
      call: 'knet_handle_compress',
      rejection: `totem.knet_compression_threshold is ${threshold}; the maximum is ${THRESHOLD_MAX}`,
      fallback: '. Packets are not compressed',
    })
    return undefined
  }
  return { model, threshold, level: settings.number('totem.knet_compression_level') }
}

/** Returns the effective knet settings of one link, and publishes its port in cmap, as corosync 3.1.10 does. */
export function runnableLink(settings: Settings, link: number, knet: KnetLinkConfiguration): KnetLinkConfiguration {
  const { pongCount, pingIntervalMs, pingTimeoutMs } = knet
  settings.write(`runtime.config.${linkKey(link, 'mcastport')}`, { type: 'u16', value: portOf(settings, link) })
  if (pongCount > PONG_COUNT_MAX) {
    warnRejected(settings, linkKey(link, 'knet_pong_count'), {
      call: 'knet_link_set_pong_count',
      rejection: `${linkKey(link, 'knet_pong_count')} is ${pongCount}; the maximum is ${PONG_COUNT_MAX}`,
      fallback: ', which is used instead',
    })
  }
  const timed = pingIntervalMs > 0 && pingTimeoutMs > 0
  if (!timed) {
    const { pingIntervalMs: interval, pingTimeoutMs: timeout } = PING_TIMERS_FALLBACK
    warnRejected(settings, linkKey(link, 'knet_pong_count'), {
      call: 'knet_link_set_ping_timers',
      rejection: `The token timeout is too short for ${pongCount} pings on link ${link}`,
      fallback: `. A ping interval of ${interval} ms and a ping timeout of ${timeout} ms are used instead`,
    })
  } else if (pingIntervalMs >= pingTimeoutMs) {
    settings.warn(
      `Link ${link} will rarely come up: knet_ping_interval (${pingIntervalMs} ms) is not shorter than knet_ping_timeout (${pingTimeoutMs} ms). ` +
        'Set knet_ping_timeout to at least twice knet_ping_interval.',
      linkKey(link, 'knet_ping_interval'),
    )
  }
  if (timed && pingTimeoutMs < C_PING_TIMEOUT_MIN_MS) warnAboutPingTimeout(settings, link, pingTimeoutMs)
  return { ...knet, ...(timed ? {} : PING_TIMERS_FALLBACK), pongCount: Math.min(pongCount, PONG_COUNT_MAX) }
}

function warnAboutPingTimeout(settings: Settings, link: number, timeoutMs: number): void {
  const key = linkKey(link, 'knet_ping_timeout')
  const isGiven = settings.givenNumber(key, 'totem.interface.knet_ping_timeout') !== undefined
  settings.warn(
    `Link ${link} has a knet_ping_timeout of ${timeoutMs} ms${isGiven ? '' : ' (token timeout / knet_pong_count)'}. ` +
      `C nodes since corosync 3.1.8 do not start with less than ${C_PING_TIMEOUT_MIN_MS} ms. ` +
      `For them, raise ${isGiven ? 'it' : 'totem.token or set knet_ping_timeout'}.`,
    key,
  )
}

/** Ignores links over SCTP, like a C daemon on a kernel without SCTP. */
export function runnableLinks(settings: Settings, links: readonly LinkConfiguration[]): LinkConfiguration[] {
  const runnable = links.map(link => ({ ...link, knet: runnableLink(settings, link.number, link.knet) }))
  return runnable.filter(({ number, knet }) => {
    if (knet.transport === 'udp') return true
    settings.warn(
      'knet_link_set_config failed: Protocol not supported (93). ' +
        `Link ${number} is not used: knet_transport: sctp is not supported. Use udp.`,
      linkKey(number, 'knet_transport'),
    )
    return false
  })
}

/** Returns the members with their addresses restricted to the given links. */
export function membersOn(
  links: readonly LinkConfiguration[],
  members: readonly ConfiguredMember[],
): ConfiguredMember[] {
  const numbers = links.map(link => link.number)
  return members.map(member => ({
    ...member,
    addresses: member.addresses.map((address, link) => (numbers.includes(link) ? address : '')),
  }))
}
