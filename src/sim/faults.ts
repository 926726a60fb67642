// Fault injection. Faults are plain data, so that a schedule can be printed, stored and shrunk. `carryOut` injects a
// fault and reverts it after its duration. Must not depend on the node implementation.

import type { TotemState } from '../engine/totem/types.js'
import { NOTICE_COPIES_MS } from './death-notice.js'
import { type DiskDamage, describeDamage } from './disk.js'
import type { EventSchedule } from './event-schedule.js'
import type { SimHost } from './host.js'
import { KEY_PHASES } from './host-configuration.js'
import type { Network } from './network.js'
import type { PacketFate } from './packet-faults.js'
import type { PacketKind } from './packet-tap.js'

/** A fault. Hosts are identified by index, and the fault is reverted after `forMs`. */
export type Fault =
  | { readonly kind: 'partition'; readonly sides: readonly (readonly number[])[]; readonly forMs: number }
  /** One way: nothing sent by `from` reaches `to`. */
  | { readonly kind: 'cut'; readonly from: number; readonly to: number; readonly forMs: number }
  /** One way: datagrams from `from` to `to` are held, and delivered in order when the fault ends. */
  | { readonly kind: 'freeze'; readonly from: number; readonly to: number; readonly forMs: number }
  /**
   * All datagrams from `from` to `to` are held, including those in flight. When the fault ends, each gets a new delay.
   */
  | { readonly kind: 'clog'; readonly from: number; readonly to: number; readonly forMs: number }
  /** All paths from and to these hosts are clogged, host by host, and unclogged in the order of `back`. */
  | {
      readonly kind: 'swizzle'
      readonly hosts: readonly number[]
      readonly back: readonly number[]
      /** The interval between clogging, or unclogging, one host and the next. */
      readonly everyMs: number
      /** The time from clogging the last host to unclogging the first. */
      readonly forMs: number
    }
  /** Datagrams from `from` to `to` are delayed by an additional `extraMs`. */
  | {
      readonly kind: 'latency'
      readonly from: number
      readonly to: number
      readonly extraMs: number
      readonly forMs: number
    }
  /** These hosts send through a rate-limited link with a queue of `queueBytes`. */
  | {
      readonly kind: 'bandwidth'
      readonly hosts: readonly number[]
      readonly bytesPerMs: number
      readonly queueBytes: number
      readonly forMs: number
    }
  /** Datagrams longer than `bytes` are dropped between two hosts, in both directions. */
  | { readonly kind: 'mtu'; readonly hosts: readonly [number, number]; readonly bytes: number; readonly forMs: number }
  /** The host needs `readMs` to read each datagram, and drops datagrams when its socket buffer is full. */
  | {
      readonly kind: 'overflow'
      readonly host: number
      readonly readMs: number
      readonly bufferBytes: number
      readonly forMs: number
    }
  | { readonly kind: 'pause'; readonly host: number; readonly forMs: number; readonly inputFirst: boolean }
  /** The node crashes. `disk`, if present, is the damage done to its ring-id file. */
  | { readonly kind: 'crash'; readonly host: number; readonly forMs: number; readonly disk?: DiskDamage }
  /**
   * The node crashes, runs for `forMs` with a ring sequence number from the clock, as without its ring-id file, and
   * leaves. It then restarts with the file. The datagrams of the stray run arrive `lateMs` after that.
   */
  | { readonly kind: 'stray'; readonly host: number; readonly forMs: number; readonly lateMs: number }
  /** The host loses power. It sends no refusals or echo replies until it restarts. */
  | { readonly kind: 'poweroff'; readonly host: number; readonly forMs: number }
  /** The host's firewall rejects packets from `senders` on one link. Its node keeps running and can still send. */
  | {
      readonly kind: 'reject'
      readonly host: number
      readonly senders: readonly number[]
      readonly link: number
      readonly forMs: number
    }
  /**
   * The firewalls of these hosts reject packets on `count` links from `link` on: incoming ones, outgoing ones, or both.
   * The sender gets a refusal either way.
   */
  | {
      readonly kind: 'firewall'
      readonly hosts: readonly number[]
      readonly link: number
      readonly count: number
      readonly incoming: boolean
      readonly outgoing: boolean
      readonly forMs: number
    }
  /** Host `to` receives forged ICMP refusals that appear to come from host `from`, on every link. */
  | {
      readonly kind: 'forge'
      readonly from: number
      readonly to: number
      readonly everyMs: number
      readonly forMs: number
    }
  | { readonly kind: 'leave'; readonly host: number; readonly forMs: number }
  | { readonly kind: 'interface'; readonly host: number }
  /** On one link, the fraction `loss` of datagrams is dropped and the rest are delayed by `extraMs`. */
  | {
      readonly kind: 'link'
      readonly link: number
      readonly senders: readonly number[]
      readonly receivers: readonly number[]
      readonly loss: number
      readonly extraMs: number
      readonly forMs: number
    }
  /**
   * On one link between two hosts, datagrams longer than `bytes` are dropped in both directions. If `told` is set, the
   * senders' kernels know the reduced MTU.
   */
  | {
      readonly kind: 'linkmtu'
      readonly link: number
      readonly hosts: readonly [number, number]
      readonly bytes: number
      readonly told: boolean
      readonly forMs: number
    }
  /** A link is removed from every host's configuration and later restored. */
  | { readonly kind: 'relink'; readonly link: number; readonly forMs: number }
  /** All hosts switch to another key in three phases. Key 0 disables encryption. */
  | { readonly kind: 'rekey'; readonly key: number; readonly everyMs: number }
  /**
   * The fraction `share` of one kind of packet is lost, is late by up to `delayMs`, arrives again after up to
   * `delayMs`, or is withheld until its receiver changes state.
   */
  | {
      readonly kind: 'packets'
      readonly packet: PacketKind
      readonly senders: readonly number[]
      readonly receivers: readonly number[]
      readonly share: number
      readonly fate: PacketFate
      readonly delayMs: number
      readonly forMs: number
    }
  /** These hosts switch the fast path to the opposite of their configuration, without a restart. */
  | { readonly kind: 'fastpath'; readonly hosts: readonly number[]; readonly forMs: number }

export type FaultKind = Fault['kind']

/** A trigger fires the nth time in the run that any node enters a state, or sends a kind of packet. */
export type Trigger =
  | { readonly state: TotemState; readonly nth: number }
  | { readonly packet: PacketKind; readonly nth: number }

export interface ScheduledFault {
  /** The virtual time of the fault, relative to the trigger if `after` is set. */
  readonly atMs: number
  readonly after?: Trigger
  readonly fault: Fault
}

/**
 * The fault names from which campaigns choose. The first three are network conditions, 'clock' and 'misconfigured' are
 * host conditions, and the rest are single faults. Append new names, so that existing selections keep generating the
 * same scenarios.
 */
export const FAULT_NAMES = [
  'loss',
  'duplicate',
  'reorder',
  'partition',
  'oneway',
  'freeze',
  'pause',
  'crash',
  'leave',
  'interface',
  'bandwidth',
  'mtu',
  'overflow',
  'clog',
  'swizzle',
  'disk',
  'clock',
  'misconfigured',
  'poweroff',
  'reject',
  'forge',
] as const

/** The fault names for a transport with several links. The link faults come last. */
export const LINK_FAULT_NAMES = [...FAULT_NAMES, 'link', 'linkmtu', 'rekey', 'relink'] as const
export type FaultName = (typeof LINK_FAULT_NAMES)[number]

/** The fault names that each transport supports. */
export const KNOWN_FAULTS = {
  udpu: FAULT_NAMES,
  knet: LINK_FAULT_NAMES,
  rings: [...FAULT_NAMES, 'link'],
} as const satisfies Record<string, readonly FaultName[]>

/** Named sets of faults. */
export const FAULT_SETS: Readonly<Record<string, readonly FaultName[]>> = {
  none: [],
  network: ['loss', 'duplicate', 'reorder', 'partition', 'oneway', 'freeze', 'bandwidth', 'mtu', 'clog', 'swizzle'],
  process: ['pause', 'crash', 'leave', 'overflow', 'disk', 'clock'],
  evidence: ['crash', 'overflow', 'poweroff', 'reject', 'forge'],
  all: FAULT_NAMES,
}

/** Reads a list such as 'loss,crash' or 'network,pause'; undefined when a name is not among `known`. */
export function parseFaultNames(text: string, known: readonly FaultName[] = FAULT_NAMES): FaultName[] | undefined {
  const names = new Set<FaultName>()
  for (const word of text.split(',').map(part => part.trim())) {
    const set = word === 'all' ? known : FAULT_SETS[word]
    if (set !== undefined) for (const name of set) names.add(name)
    else if ((known as readonly string[]).includes(word)) names.add(word as FaultName)
    else return undefined
  }
  return known.filter(name => names.has(name))
}

export interface FaultTarget {
  readonly hosts: readonly SimHost[]
  readonly network: Network
  readonly queue: EventSchedule
  tell(now: number, text: string): void
  /** Reports that a host's disk lost the node's latest writes. */
  diskDamaged(host: SimHost): void
  /** False once all faults have been reverted, so that scheduled reverts are skipped. */
  readonly faulty: boolean
}

export function carryOut(target: FaultTarget, now: number, fault: Fault): void {
  const { network, queue } = target
  const later = (afterMs: number, action: (now: number) => void) =>
    queue.pushAction(now + afterMs, at => {
      if (target.faulty) action(at)
    })
  const ends = (action: (now: number) => void, forMs: number) =>
    later(forMs, at => {
      target.tell(at, `ends: ${describeFault(target.hosts, fault)}`)
      action(at)
    })
  target.tell(now, describeFault(target.hosts, fault))
  switch (fault.kind) {
    case 'partition': {
      const pairs: [number, number][] = []
      for (const side of fault.sides) {
        for (const other of fault.sides) {
          if (side !== other) for (const a of side) for (const b of other) pairs.push([a, b])
        }
      }
      for (const [a, b] of pairs) network.cut(a, b)
      ends(() => {
        for (const [a, b] of pairs) network.uncut(a, b)
      }, fault.forMs)
      break
    }
    case 'cut':
      network.cut(fault.from, fault.to)
      ends(() => network.uncut(fault.from, fault.to), fault.forMs)
      break
    case 'freeze':
      network.freeze(fault.from, fault.to)
      ends(at => network.thaw(at, fault.from, fault.to), fault.forMs)
      break
    case 'clog':
      network.clog(fault.from, fault.to)
      ends(at => network.unclog(at, fault.from, fault.to), fault.forMs)
      break
    case 'swizzle': {
      const { hosts, back, everyMs, forMs } = fault
      const others = (host: number) => target.hosts.filter(({ index }) => index !== host)
      hosts.forEach((host, turn) => {
        later(turn * everyMs, at => {
          target.tell(at, `node ${target.hosts[host]!.nodeId} is clogged`)
          for (const { index } of others(host)) {
            network.clog(host, index)
            network.clog(index, host)
          }
        })
      })
      const fromMs = (hosts.length - 1) * everyMs + forMs
      back.forEach((host, turn) => {
        later(fromMs + turn * everyMs, at => {
          target.tell(at, `node ${target.hosts[host]!.nodeId} is unclogged`)
          for (const { index } of others(host)) {
            network.unclog(at, host, index)
            network.unclog(at, index, host)
          }
        })
      })
      break
    }
    case 'latency': {
      const ways = network.ways(fault.from, fault.to)
      for (const way of ways) network.extraDelayMs.begin(way, fault.extraMs)
      ends(() => {
        for (const way of ways) network.extraDelayMs.end(way, fault.extraMs)
      }, fault.forMs)
      break
    }
    case 'bandwidth': {
      const { hosts, bytesPerMs, queueBytes } = fault
      for (const host of hosts) network.links.begin(host, bytesPerMs, queueBytes)
      ends(() => {
        for (const host of hosts) network.links.end(host, bytesPerMs, queueBytes)
      }, fault.forMs)
      break
    }
    case 'mtu': {
      const [a, b] = fault.hosts
      const ways = [...network.ways(a, b), ...network.ways(b, a)]
      for (const way of ways) network.mtu.begin(way, fault.bytes)
      ends(() => {
        for (const way of ways) network.mtu.end(way, fault.bytes)
      }, fault.forMs)
      break
    }
    case 'overflow': {
      const host = target.hosts[fault.host]!
      host.beginOverflow(fault.readMs, fault.bufferBytes)
      ends(at => host.endOverflow(at, fault.readMs, fault.bufferBytes), fault.forMs)
      break
    }
    case 'pause': {
      const host = target.hosts[fault.host]!
      const incarnation = host.incarnation
      host.pause()
      later(fault.forMs, at => {
        if (host.incarnation !== incarnation) return
        target.tell(at, `node ${host.nodeId} resumes`)
        host.resume(at, fault.inputFirst)
      })
      break
    }
    case 'crash': {
      const host = target.hosts[fault.host]!
      if (host.state === 'down') break
      host.crash()
      const notice = host.deathNotice
      if (notice !== undefined) {
        for (const afterMs of NOTICE_COPIES_MS) queue.pushAction(now + afterMs, at => host.sendDeathNotice(at, notice))
      }
      if (fault.disk !== undefined) {
        host.disk.damage(fault.disk)
        target.diskDamaged(host)
      }
      startAgain(target, now + fault.forMs, host)
      break
    }
    case 'stray': {
      const host = target.hosts[fault.host]!
      if (host.state === 'down') break
      host.crash()
      const stored = host.disk.read()
      host.disk.write(stored + CLOCK_LEAD)
      const deliver = network.divert(fault.host)
      host.start(now)
      later(fault.forMs, at => {
        host.leave(at)
        network.endDiversion(fault.host)
        host.disk.write(stored)
        target.diskDamaged(host)
        startAgain(target, at, host)
        later(fault.lateMs, deliver)
      })
      break
    }
    case 'poweroff': {
      const host = target.hosts[fault.host]!
      if (host.state === 'down') break
      host.crash()
      host.hasPower = false
      startAgain(target, now + fault.forMs, host)
      break
    }
    case 'reject':
    case 'firewall': {
      const ways =
        fault.kind === 'reject'
          ? fault.senders.map(from => network.way(from, fault.host, fault.link))
          : waysThroughFirewalls(target, fault)
      for (const way of ways) network.rejected.begin(way, 1)
      ends(() => {
        for (const way of ways) network.rejected.end(way, 1)
      }, fault.forMs)
      break
    }
    case 'forge': {
      const forge = (at: number): void => {
        for (let link = 0; link < network.linksPerPair; link++) network.icmp(at, fault.from, fault.to, link, 'refusal')
        const next = at - now + Math.max(FORGERY_MS, fault.everyMs)
        if (next < fault.forMs) later(next, forge)
      }
      forge(now)
      break
    }
    case 'leave': {
      const host = target.hosts[fault.host]!
      if (host.state === 'down' || host.isLeaving) break
      host.prepareToLeave(now)
      leaveOnceDrained(target, now, now + LAST_WORDS_MS, fault.forMs, host)
      break
    }
    case 'interface':
      target.hosts[fault.host]!.interfaceChanged(now)
      break
    case 'link': {
      const { link, loss, extraMs } = fault
      const ways = fault.senders.flatMap(from =>
        fault.receivers.filter(to => to !== from).map(to => network.way(from, to, link)),
      )
      for (const way of ways) {
        network.extraLoss.begin(way, loss)
        network.extraDelayMs.begin(way, extraMs)
      }
      ends(() => {
        for (const way of ways) {
          network.extraLoss.end(way, loss)
          network.extraDelayMs.end(way, extraMs)
        }
      }, fault.forMs)
      break
    }
    case 'linkmtu': {
      const { link, bytes, told } = fault
      const [a, b] = fault.hosts
      const changed = told ? [network.mtu, network.knownMtu] : [network.mtu]
      const ways = [network.way(a, b, link), network.way(b, a, link)]
      for (const mtu of changed) for (const way of ways) mtu.begin(way, bytes)
      ends(() => {
        for (const mtu of changed) for (const way of ways) mtu.end(way, bytes)
      }, fault.forMs)
      break
    }
    case 'relink':
      target.hosts.forEach((host, place) => {
        const spreadMs = place * RELOAD_SPREAD_MS
        later(spreadMs, at => {
          host.configuration.removeLink(fault.link)
          host.reload(at)
        })
        later(fault.forMs + spreadMs, at => {
          host.configuration.restoreLink(fault.link)
          host.reload(at)
        })
      })
      break
    case 'rekey':
      for (const { configuration } of target.hosts) configuration.changeKey(fault.key)
      KEY_PHASES.forEach((_, phase) => {
        target.hosts.forEach((host, place) => {
          later(phase * fault.everyMs + place * RELOAD_SPREAD_MS, at => {
            host.configuration.stepKey()
            host.reload(at)
          })
        })
      })
      break
    case 'packets':
      network.packetFaults?.active.add(fault)
      ends(() => network.packetFaults?.active.delete(fault), fault.forMs)
      break
    case 'fastpath': {
      const invert = (at: number, isInverted: boolean): void => {
        for (const index of fault.hosts) {
          target.hosts[index]!.configuration.invertFastPath(isInverted)
          target.hosts[index]!.reload(at)
        }
      }
      invert(now, true)
      ends(at => invert(at, false), fault.forMs)
      break
    }
  }
}

function waysThroughFirewalls({ hosts, network }: FaultTarget, fault: Extract<Fault, { kind: 'firewall' }>): number[] {
  const ways = fault.hosts.flatMap(host =>
    hosts.flatMap(({ index }) => [
      ...(fault.incoming && index !== host ? [network.ways(index, host)] : []),
      ...(fault.outgoing && index !== host ? [network.ways(host, index)] : []),
    ]),
  )
  return ways.flatMap(links => [...links, ...links].slice(fault.link, fault.link + Math.min(fault.count, links.length)))
}

/** How far a ring sequence number from the clock is ahead of the stored one. */
const CLOCK_LEAD = 1 << 20

/** The minimum interval between two forged refusals. */
const FORGERY_MS = 1

/** The delay between successive hosts applying the same configuration change. */
const RELOAD_SPREAD_MS = 0.5

/** How long a leaving node waits for its services' final messages to be delivered, and how often it checks. */
const LAST_WORDS_MS = 500
const LAST_WORDS_POLL_MS = 2

function leaveOnceDrained(target: FaultTarget, now: number, deadline: number, forMs: number, host: SimHost): void {
  if (host.drained || now >= deadline) {
    host.leave(now)
    startAgain(target, now + forMs, host)
    return
  }
  const { incarnation } = host
  target.queue.pushAction(now + LAST_WORDS_POLL_MS, at => {
    if (host.state !== 'down' && host.incarnation === incarnation) leaveOnceDrained(target, at, deadline, forMs, host)
  })
}

function startAgain(target: FaultTarget, when: number, host: SimHost): void {
  const { incarnation } = host
  target.queue.pushAction(when, at => {
    if (!target.faulty || host.state !== 'down' || host.incarnation !== incarnation) return
    target.tell(at, `node ${host.nodeId} starts`)
    host.start(at)
  })
}

export function describeFault(hosts: readonly { readonly nodeId: number }[], fault: Fault): string {
  const id = (index: number) => hosts[index]?.nodeId ?? '?'
  const named = (indexes: readonly number[]) => `node${indexes.length > 1 ? 's' : ''} ${indexes.map(id).join(', ')}`
  switch (fault.kind) {
    case 'partition':
      return `partition ${fault.sides.map(side => `{${side.map(id).join(' ')}}`).join(' | ')} for ${ms(fault.forMs)}`
    case 'cut':
      return `${id(fault.to)} receives nothing from ${id(fault.from)} for ${ms(fault.forMs)}`
    case 'freeze':
      return `the path from ${id(fault.from)} to ${id(fault.to)} is frozen for ${ms(fault.forMs)}`
    case 'clog':
      return `the path from ${id(fault.from)} to ${id(fault.to)} is clogged for ${ms(fault.forMs)}`
    case 'swizzle':
      return (
        `${named(fault.hosts)} clogged one by one every ${ms(fault.everyMs)}, ` +
        `and after ${ms(fault.forMs)} unclogged: ${fault.back.map(id).join(', ')}`
      )
    case 'latency':
      return `${ms(fault.extraMs)} more delay from ${id(fault.from)} to ${id(fault.to)} for ${ms(fault.forMs)}`
    case 'bandwidth':
      return (
        `${fault.bytesPerMs.toFixed(0)} bytes/ms at most leave ${named(fault.hosts)}, ` +
        `the queue holds ${fault.queueBytes} bytes, for ${ms(fault.forMs)}`
      )
    case 'mtu':
      return `no datagram over ${fault.bytes} bytes passes between ${fault.hosts.map(id).join(' and ')} for ${ms(fault.forMs)}`
    case 'overflow':
      return (
        `node ${id(fault.host)} takes ${fault.readMs.toFixed(2)} ms to read a datagram, ` +
        `its socket holds ${fault.bufferBytes} bytes, for ${ms(fault.forMs)}`
      )
    case 'pause':
      return `node ${id(fault.host)} is stopped for ${ms(fault.forMs)}`
    case 'crash':
      return `node ${id(fault.host)} crashes${fault.disk === undefined ? '' : `, ${describeDamage(fault.disk)}`}, down for ${ms(fault.forMs)}`
    case 'stray':
      return `node ${id(fault.host)} runs for ${ms(fault.forMs)} without its ring-id file, and those datagrams arrive ${ms(fault.lateMs)} after its restart`
    case 'poweroff':
      return `the host of node ${id(fault.host)} loses its power for ${ms(fault.forMs)}`
    case 'reject':
      return `a firewall of node ${id(fault.host)} rejects ${named(fault.senders)} on link ${fault.link} for ${ms(fault.forMs)}`
    case 'firewall': {
      const directions = [fault.incoming && 'incoming', fault.outgoing && 'outgoing'].filter(Boolean).join(' and ')
      const links = fault.count === 1 ? `link ${fault.link}` : `${fault.count} links from link ${fault.link} on`
      return `firewalls of ${named(fault.hosts)} reject ${directions || 'no'} packets on ${links} for ${ms(fault.forMs)}`
    }
    case 'forge':
      return `node ${id(fault.to)} gets a forged refusal of ${id(fault.from)} every ${ms(fault.everyMs)} for ${ms(fault.forMs)}`
    case 'leave':
      return `node ${id(fault.host)} leaves, down for ${ms(fault.forMs)}`
    case 'interface':
      return `the interface of node ${id(fault.host)} changes`
    case 'link': {
      const loss = fault.loss === 1 ? 'nothing' : `${(100 * (1 - fault.loss)).toFixed(0)} %`
      return (
        `${loss} passes on link ${fault.link} from ${named(fault.senders)} to ${named(fault.receivers)}, ` +
        `${ms(fault.extraMs)} later than usual, for ${ms(fault.forMs)}`
      )
    }
    case 'linkmtu':
      return (
        `no datagram over ${fault.bytes} bytes passes on link ${fault.link} between ${fault.hosts.map(id).join(' and ')}, ` +
        `which their kernels ${fault.told ? 'know' : 'do not know'}, for ${ms(fault.forMs)}`
      )
    case 'relink':
      return `all configurations lose link ${fault.link} for ${ms(fault.forMs)}`
    case 'rekey': {
      const what = fault.key === 0 ? 'packets in the clear' : `key ${fault.key}`
      return `all nodes change to ${what}, a phase every ${ms(fault.everyMs)}`
    }
    case 'packets': {
      const delay = fault.fate === 'late' || fault.fate === 'duplicated' ? ` (up to ${ms(fault.delayMs)})` : ''
      return (
        `${(100 * fault.share).toFixed(0)} % of the ${fault.packet} packets from ${named(fault.senders)} ` +
        `to ${named(fault.receivers)} are ${fault.fate}${delay}, for ${ms(fault.forMs)}`
      )
    }
    case 'fastpath':
      return `the switch of the fast path is inverted on ${named(fault.hosts)} for ${ms(fault.forMs)}`
  }
}

function ms(value: number): string {
  return `${value.toFixed(1)} ms`
}
