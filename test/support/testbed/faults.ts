// Random faults on a running cluster of three peers, from a seed: kill and restart, stop and go on, cut, heal, one-way
// cut, loss; and where there are two links, one of them cut. After each the members that can hear each other must
// agree; at the end the traces of all lives go to the checker.

import { ringText } from '../../../src/engine/totem/types.js'
import type { EngineEvent, MemberEvent } from '../../../src/runtime/recorder/format.js'
import type { MemberLife } from '../../../src/runtime/recorder/reader.js'
import { report, verify, violationsOf } from '../../../src/sim/recordings/check.js'
import { converged, type Peer, type TraceOptions } from './peers.js'
import { pause, type Testbed, until } from './testbed.js'

export interface FaultOptions {
  readonly seed: number
  readonly count: number
  readonly trace: TraceOptions
  /** How long the ring may take to settle after a fault. */
  readonly settleMs: number
  /** The longest time for which a node is frozen or a direction is cut. */
  readonly holdMs: number
  readonly say: (line: string) => void
}

/** A generator of numbers in [0, 1) that gives the same run for the same seed (mulberry32). */
export function randomFrom(seed: number): () => number {
  let state = seed >>> 0
  return () => {
    state = (state + 0x6d2b79f5) >>> 0
    let t = Math.imul(state ^ (state >>> 15), state | 1)
    t = (t + Math.imul(t ^ (t >>> 7), t | 61)) ^ t
    return ((t ^ (t >>> 14)) >>> 0) / 2 ** 32
  }
}

const DELIVERIES_PER_FAULT_MIN = 50
const DELIVERIES_TIMEOUT_MS = 60_000

type Fault = 'kill' | 'stop' | 'cut' | 'one-way cut' | 'loss' | 'cut of one link'
const FAULTS: readonly Fault[] = ['kill', 'stop', 'cut', 'one-way cut', 'loss']
const FAULTS_OF_TWO_LINKS: readonly Fault[] = [...FAULTS, 'cut of one link']
/** At the upper end a token comes through every other time, and rings break. */
const LOSS_PERCENT_MIN = 5
const LOSS_PERCENT_MAX = 40

/** Runs the faults; throws when the ring does not settle, or with every violation that the traces show. */
export async function sufferFaults(testbed: Testbed, peers: readonly Peer[], options: FaultOptions): Promise<void> {
  await causeFaults(testbed, peers, options)
  await checkTraces(peers, options.count * DELIVERIES_PER_FAULT_MIN, options.say).catch(error => {
    throw new Error(`seed ${options.seed}: ${error.message}`)
  })
}

/** Runs the faults; throws when the ring does not settle. The traces still run afterwards. */
export async function causeFaults(testbed: Testbed, peers: readonly Peer[], options: FaultOptions): Promise<void> {
  const random = randomFrom(options.seed)
  const pick = <T>(list: readonly T[]): T => list[Math.floor(random() * list.length)]!
  const all = peers.map(peer => peer.node)
  const links = Array.from({ length: testbed.links }, (_, link) => link)
  for (const peer of peers) await peer.startTrace(options.trace)

  for (let done = 0; done < options.count; ) {
    await pause(200 + random() * 500)
    const fault = pick(links.length > 1 ? FAULTS_OF_TWO_LINKS : FAULTS)
    const victim = pick(peers)
    const others = peers.filter(peer => peer !== victim)
    const rest = others.map(peer => peer.node)
    const settle = (who: readonly Peer[], members: readonly number[]) => converged(who, members, options.settleMs)
    const holdMs = Math.round(50 + random() * (options.holdMs - 50))
    const began = performance.now()
    let what = `${fault} ${victim.node}`
    done++
    switch (fault) {
      case 'kill':
        await victim.kill()
        await settle(others, rest)
        victim.start()
        break
      case 'stop':
        what += ` for ${holdMs} ms`
        victim.engine.signal('SIGSTOP')
        await pause(holdMs)
        victim.engine.signal('SIGCONT')
        break
      case 'cut':
        for (const link of links) testbed.host(victim.node).cut(link)
        await settle(others, rest)
        await settle([victim], [victim.node])
        await pause(holdMs / 4)
        for (const link of links) testbed.host(victim.node).heal(link)
        // Taking the cable out and putting it back are two faults, each with its own convergence.
        done++
        what += ', heal'
        break
      case 'loss': {
        const percent = Math.round(LOSS_PERCENT_MIN + random() * (LOSS_PERCENT_MAX - LOSS_PERCENT_MIN))
        what += ` of ${percent} % for ${holdMs} ms`
        for (const link of links) testbed.host(victim.node).loss(percent, link)
        await pause(holdMs)
        for (const link of links) testbed.host(victim.node).loss(0, link)
        break
      }
      case 'cut of one link': {
        const link = pick(links)
        what = `cut of link ${link} of ${victim.node} for ${holdMs} ms`
        testbed.host(victim.node).cut(link)
        await pause(holdMs)
        await settle(peers, all)
        testbed.host(victim.node).heal(link)
        break
      }
      case 'one-way cut': {
        const deaf = pick(others)
        what = `one-way cut ${victim.node} to ${deaf.node} for ${holdMs} ms`
        for (const link of links) testbed.oneWayCut(victim.node, deaf.node, link)
        await pause(holdMs)
        testbed.clearOneWayCuts()
        break
      }
    }
    try {
      await settle(peers, all)
    } catch (error) {
      throw new Error(`seed ${options.seed}, fault ${done} (${what}): ${error}`)
    }
    for (const peer of peers) if (!peer.tracing) await peer.startTrace(options.trace)
    options.say(`fault ${done}/${options.count}: ${what}; settled after ${Math.round(performance.now() - began)} ms`)
  }
}

/** Waits for that many deliveries, then ends the recordings and checks them. Throws with every violation. */
export async function checkTraces(
  peers: readonly Peer[],
  deliveriesMin: number,
  say: (line: string) => void,
): Promise<void> {
  const eventsSoFar = () => peers.flatMap(peer => peer.traces()).flatMap<EngineEvent | MemberEvent>(life => life.events)
  const deliveries = () => eventsSoFar().filter(({ event }) => event === 'message').length
  // Empty recordings would pass every check.
  await until(
    `${deliveriesMin} recorded deliveries`,
    DELIVERIES_TIMEOUT_MS,
    () => deliveries() >= deliveriesMin || undefined,
    () => `${deliveries()} were recorded`,
    500,
  )
  await endTraces(peers)
  const lives = peers.flatMap(peer => peer.traces())
  const rings = new Set(eventsSoFar().flatMap(ringOf))
  say(`${lives.length} traces, ${rings.size} rings, ${deliveries()} deliveries judged`)
  const verdicts = verify(lives)
  if (violationsOf(verdicts).length > 0) throw new Error(report(verdicts).join('\n'))
}

function ringOf(event: EngineEvent | MemberEvent): string[] {
  return event.event === 'ring' ? [ringText(event.ring)] : []
}

/**
 * Stops the senders and waits until everything that was accepted has come back to its sender, then ends the recordings.
 */
export async function endTraces(peers: readonly Peer[]): Promise<void> {
  for (const peer of peers) peer.quiet()
  let last = ''
  await until(
    'everything that was sent to be delivered',
    20_000,
    () => {
      const living = peers.filter(peer => peer.engine.running).flatMap(peer => lastMember(peer) ?? [])
      const counts = living.map(countsOf)
      const now = counts
        .map(({ name, sent, own, all }) => `${name} sent ${sent} has ${own} of them and ${all} in all`)
        .join('; ')
      // Settled when nothing moves any more between two looks.
      const settled = now === last && counts.every(({ sent, own }) => own === sent)
      last = now
      return settled ? true : undefined
    },
    () => last,
    500,
  )
  for (const peer of peers) await peer.endTrace()
}

/** The newest recording of a member on this node, as far as it is written. */
export function lastMember(peer: Peer): MemberLife | undefined {
  return peer.traces().findLast((life): life is MemberLife => life.header.recorder === 'member')
}

function countsOf({ header, events }: MemberLife) {
  const name = `${header.node}:${header.pid}`
  const messages = events.filter(event => event.event === 'message')
  return {
    name,
    sent: events.filter(({ event }) => event === 'sent').length,
    own: messages.filter(({ sender }) => sender === name).length,
    all: messages.length,
  }
}
