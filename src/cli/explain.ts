// corosync-explain: why the membership changed, why there is quorum or not, which timers are in use, why a node does
// not join. It prints a sentence and the evidence for it. In: data of this host's daemon. With a C daemon only some
// topics are available.

import { readFileSync } from 'node:fs'
import { printableJson } from '../base/printable.js'
import { type FlightData, readFlightData } from '../base/wire/flight-data.js'
import { whyClearText } from '../engine/config/clear-text.js'
import { transportInForce } from '../engine/config/transport-in-force.js'
import { ConfigurationMap } from '../library/core/cmap.js'
import { ClusterError } from '../library/core/errors.js'
import { Quorum } from '../library/core/quorum.js'
import { VoteQuorum } from '../library/core/votequorum.js'
import { daemonAccess, daemonOptions } from '../library/remote/daemon-access.js'
import { hostAnswers } from '../runtime/executive/host-answers.js'
import { recordedObjects } from '../runtime/log/flight-text.js'
import { departureOf, refusalOf } from '../runtime/observe/departure.js'
import { explainAbsence, type JoiningFacts } from '../runtime/observe/explain-joining.js'
import { explainLinks } from '../runtime/observe/explain-links.js'
import {
  cutLines,
  formingSentence,
  groundLine,
  membershipEvidence,
  membershipSentence,
} from '../runtime/observe/explain-membership.js'
import { explainMtu, type MtuReport } from '../runtime/observe/explain-mtu.js'
import { type Explanation, explainQuorum, type QuorumFacts, quorumData } from '../runtime/observe/explain-quorum.js'
import { explainRings } from '../runtime/observe/explain-rings.js'
import { explainTimers, type TimerFacts, timerData } from '../runtime/observe/explain-timers.js'
import {
  EXPLAIN_FILE_TOTEM,
  EXPLAIN_FORMING,
  EXPLAIN_MEMBERSHIP,
  EXPLAIN_MTU,
  EXPLAIN_REFUSALS,
  EXPLAIN_ROTATION,
} from '../runtime/observe/keys.js'
import {
  type FormingRing,
  MEMBERSHIP_SCHEMA,
  type MembershipRecord,
  type Refusal,
} from '../runtime/observe/membership-record.js'
import { type ProposalFacts, proposalLines, proposeTimers, type Watchdog } from '../runtime/observe/propose-timers.js'
import { explainStrangers, refusalsOf } from '../runtime/observe/refused-packets.js'
import { sentence } from '../runtime/observe/words.js'
import { wireOf } from './cfgtool-state.js'
import { currentMembership } from './current-membership.js'
import { DaemonClient } from './daemon-client.js'
import { getopt, wholeNumber } from './getopt.js'
import { type ListedNode, listedNodes } from './listed-nodes.js'
import { errorOf, Failure, type Terminal } from './tool.js'
import { voteFacts } from './vote-facts.js'

const PROGRAM = 'corosync-explain'
const CHANGES = 3
const NODE_ID_MAX = 0xffffffff
/** How long to wait for a response from the quorum service. */
const PATIENCE_MS = 5000
/** The maximum of --watchdog in seconds. A larger value was probably given in milliseconds by mistake. */
const WATCHDOG_MAX_S = 3600
/** The default of resources.watchdog_timeout. */
const WATCHDOG_DEFAULT_S = 6

const USAGE = `usage: corosync-explain [--json] [WHAT]

  membership [-n N]        the last N membership changes, newest first (default ${CHANGES}), each with its reason and the
                           evidence; also what currently prevents configured nodes from joining
  quorum                   why this partition has quorum or not, and what would change that
  timers [--watchdog SECONDS]
                           the timers in use, where each value comes from, advice, and proposed settings; SECONDS is
                           the time after which a watchdog reboots a host without quorum (default:
                           resources.watchdog_timeout, if resources.watchdog_device is set)
  why-not-joining [NODE]   why configured nodes, or only NODE, are not members

Without WHAT: the last membership change, quorum, and whether encryption is off by mistake.
Exit status: 0, or 1 if the daemon cannot be queried or the arguments are invalid.`

interface Session {
  readonly terminal: Terminal
  readonly daemon: DaemonClient
  readonly stats: ConfigurationMap
  readonly quorum: Quorum
  readonly votes: VoteQuorum
  /** The nodes in the nodelist. */
  readonly nodes: () => Promise<readonly ListedNode[]>
  /** Membership changes, newest first. Empty with a C daemon. */
  readonly records: () => Promise<readonly MembershipRecord[]>
}

/** Caches a read, so that data which several topics need is fetched once, on first use. */
function once<T>(read: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | undefined
  return () => {
    result ??= read()
    return result
  }
}

interface Answer {
  readonly json: object
  readonly text: string
}

export async function explain(args: readonly string[], terminal: Terminal): Promise<number> {
  const long = { json: 'json', help: 'h', number: 'n' }
  const { options, operands } = getopt(PROGRAM, args, { short: 'n:h', long, longWithArgument: ['watchdog'] })
  let count = CHANGES
  let watchdogSeconds: number | undefined
  let json = false
  for (const { name, value } of options) {
    if (name === '?') {
      terminal.err(value)
      terminal.err(USAGE)
      return 1
    }
    if (name === 'h') {
      terminal.out(USAGE)
      return 0
    }
    if (name === 'json') json = true
    if (name === 'n') {
      const wanted = wholeNumber(value, 1, Number.MAX_SAFE_INTEGER)
      if (wanted === undefined) {
        terminal.err(`${PROGRAM}: '${value}' is not a number of changes`)
        return 1
      }
      count = wanted
    }
    if (name === 'watchdog') {
      watchdogSeconds = wholeNumber(value, 1, WATCHDOG_MAX_S)
      if (watchdogSeconds === undefined) {
        terminal.err(`${PROGRAM}: --watchdog takes whole seconds from 1 to ${WATCHDOG_MAX_S}, not '${value}'`)
        return 1
      }
    }
  }
  if (watchdogSeconds !== undefined && operands[0] !== 'timers') {
    terminal.err(`${PROGRAM}: --watchdog applies only to the topic 'timers'`)
    return 1
  }
  const daemon = new DaemonClient()
  const stats = new ConfigurationMap('stats', daemon.access)
  const session: Session = {
    terminal,
    daemon,
    stats,
    quorum: new Quorum(daemonAccess(daemonOptions({ timeoutMs: PATIENCE_MS }))),
    votes: new VoteQuorum(daemon.access),
    nodes: once(() => listedNodes(daemon)),
    records: once(() => recordsOf(stats)),
  }
  try {
    const answer = await answerTo(session, operands, { count, watchdogSeconds })
    terminal.out(json ? printableJson({ schema: 'corosync-explain/1', ...answer.json }, 2) : answer.text)
    return 0
  } catch (error) {
    if (error instanceof Failure) terminal.err(error.message)
    else terminal.err(`${PROGRAM}: cannot query the daemon: ${errorOf(error).name}`)
    return 1
  } finally {
    session.stats.close()
    session.quorum.close()
    session.votes.close()
    daemon.close()
  }
}

interface Choices {
  /** The number of membership changes to show. */
  readonly count: number
  readonly watchdogSeconds: number | undefined
}

async function answerTo(session: Session, operands: readonly string[], choices: Choices): Promise<Answer> {
  const { count, watchdogSeconds } = choices
  const [what, about] = operands
  const surplus = operands[what === 'why-not-joining' ? 2 : 1]
  if (surplus !== undefined) throw new Failure(`${PROGRAM}: unexpected argument: '${surplus}'`)
  switch (what) {
    case undefined:
      return orLeftBehind(session, 1, async () =>
        joined(
          await orWhyNot(explainMembership(session, 1)),
          await orWhyNot(explainVotes(session)),
          ...(await explainClearText(session)),
        ),
      )
    case 'membership':
      return orLeftBehind(session, count, () => explainMembership(session, count))
    case 'quorum':
      return explainVotes(session)
    case 'timers':
      return explainTimersInForce(session, watchdogSeconds)
    case 'why-not-joining': {
      const nodeId = about === undefined ? undefined : wholeNumber(about, 1, NODE_ID_MAX)
      if (about !== undefined && nodeId === undefined) throw new Failure(`${PROGRAM}: '${about}' is not a node id`)
      const mtu = await explainLargePackets(session)
      // The quorum service does not answer while large packets stall the ring.
      const present = mtu.length === 0 ? await presentNodes(session) : await lastMembers(session)
      return joined(...mtu, await explainAbsences(session, nodeId, present))
    }
    default:
      throw new Failure(`${PROGRAM}: unknown topic '${what}'\n${USAGE}`)
  }
}

/** Turns a Failure into the text of that topic, so that the other topics are still printed. */
async function orWhyNot(answer: Promise<Answer>): Promise<Answer> {
  try {
    return await answer
  } catch (error) {
    if (!(error instanceof Failure)) throw error
    return { json: {}, text: error.message }
  }
}

/** If the daemon does not respond, falls back to the last membership changes in its flight data file. */
async function orLeftBehind({ terminal }: Session, count: number, ask: () => Promise<Answer>): Promise<Answer> {
  try {
    return await ask()
  } catch (error) {
    const left = error instanceof ClusterError ? await leftChanges(terminal, count) : []
    if (left.length === 0) throw error
    return explainRecords(left)
  }
}

function joined(...answers: readonly Answer[]): Answer {
  return {
    json: Object.assign({}, ...answers.map(answer => answer.json)),
    text: answers.map(answer => answer.text).join('\n\n'),
  }
}

function explained(name: string, explanation: Explanation, data: object = {}): Answer {
  return { json: { [name]: { ...explanation, ...data } }, text: textOf(explanation) }
}

function textOf({ summary, details }: Explanation): string {
  return [summary, ...details.map(line => `  ${line}`)].join('\n')
}

interface Absences extends Answer {
  /** `strangers` lists the rejected packets from senders that are not in the nodelist. */
  readonly json: { readonly absent: readonly Explanation[]; readonly strangers?: readonly Refusal[] }
}

// ---- membership --------------------------------------------------------------------------------------------------

async function readJson<T>(stats: ConfigurationMap, key: string): Promise<T | undefined> {
  const value = await stats.get(key)
  return value?.type === 'str' ? (JSON.parse(value.value) as T) : undefined
}

/**
 * Explains the latest membership changes and any current problems: a ring that fails to form, failing links, and nodes
 * that cannot join.
 */
async function explainMembership(session: Session, count: number): Promise<Answer> {
  const stalls = [...(await explainLargePackets(session)), ...(await explainForming(session))]
  const records = await session.records()
  if (records.length === 0 && stalls.length > 0) return joined(...stalls)
  if (records.length === 0) throw new Failure(`${PROGRAM}: this daemon keeps no record of membership changes`)
  // Take the members from the record, because the quorum service does not respond while a new ring forms.
  const { after, localNodeId } = records[0]!
  const { members } = after
  const others = members.filter(nodeId => nodeId !== localNodeId)
  // The cfg service, which reports ring status, does not respond during a stall.
  const rings = stalls.length === 0 ? await explainFaultyRings(session) : []
  const links = [...rings, ...(await explainTroubledLinks(session, others))]
  const absences = await explainAbsences(session, undefined, members)
  const { absent, strangers = [] } = absences.json
  const trouble = [...links, ...(absent.length + strangers.length === 0 ? [] : [absences])]
  return joined(...stalls, explainRecords(records.slice(0, count)), ...trouble)
}

async function explainLargePackets({ stats }: Session): Promise<Answer[]> {
  const report = await readJson<MtuReport>(stats, EXPLAIN_MTU)
  const explanation = report && explainMtu(report)
  return explanation === undefined ? [] : [explained('mtu', explanation, report)]
}

/** Reports faulty redundant rings, which only 1.4 and 2.4 have. */
async function explainFaultyRings({ daemon }: Session): Promise<Answer[]> {
  if ((await wireOf(daemon)) === undefined) return []
  const rings = (await daemon.cfg.ringStatus()).map(({ name: address, status }, number) => ({
    number,
    address,
    faulty: status.includes('FAULTY'),
    status,
  }))
  const explanation = explainRings(rings)
  return explanation === undefined ? [] : [explained('rings', explanation)]
}

async function explainTroubledLinks(session: Session, others: readonly number[]): Promise<Answer[]> {
  const listed = await session.nodes()
  const linked = await Promise.all(
    listed
      .filter(({ nodeId }) => others.includes(nodeId))
      .map(async ({ nodeId, name = '' }) => ({ nodeId, name, links: await linksTo(session, nodeId) })),
  )
  const explanation = explainLinks(linked)
  return explanation === undefined ? [] : [explained('links', explanation)]
}

async function explainForming({ stats }: Session): Promise<Answer[]> {
  const ring = await readJson<FormingRing | null>(stats, EXPLAIN_FORMING)
  if (ring === undefined || ring === null) return []
  const summary = formingSentence(ring)
  const text = textOf({ summary: sentence(summary), details: ring.grounds.map(groundLine) })
  return [{ json: { forming: { summary, ...ring } }, text }]
}

async function recordsOf(stats: ConfigurationMap): Promise<MembershipRecord[]> {
  const records: MembershipRecord[] = []
  for (let i = 0; ; i++) {
    const record = await readJson<MembershipRecord>(stats, `${EXPLAIN_MEMBERSHIP}${i}`)
    if (record === undefined) return records
    records.push(record)
  }
}

/** The membership changes in the flight data file of a dead daemon, newest first. Empty if the file is unreadable. */
async function leftChanges(terminal: Terminal, count: number): Promise<MembershipRecord[]> {
  // Imported lazily: it loads the whole configuration parser, which queries to a running daemon do not need.
  const { flightDataFile, leftBehind } = await import('./blackbox.js')
  let data: FlightData
  try {
    data = readFlightData(readFileSync(flightDataFile()))
  } catch {
    return []
  }
  const records = recordedObjects(data.records, MEMBERSHIP_SCHEMA) as MembershipRecord[]
  if (records.length > 0) terminal.err(`${PROGRAM}: ${leftBehind(data)}`)
  return records.slice(-count).reverse()
}

function explainRecords(records: readonly MembershipRecord[]): Answer {
  const texts = records.map(record => {
    const when = new Date(record.time).toLocaleString('sv-SE')
    return textOf({ summary: `${when}  ${sentence(membershipSentence(record))}`, details: membershipEvidence(record) })
  })
  const json = records.map(record => ({ summary: membershipSentence(record), ...record }))
  return { json: { membership: json }, text: texts.join('\n\n') }
}

// ---- quorum ------------------------------------------------------------------------------------------------------

/**
 * Applies a timeout to a quorum request. All services except cmap block while a ring forms, and a ring may never form.
 */
async function promptly<T>(answer: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined
  const said = 'Quorum is unknown while a new ring forms: corosync-explain membership says why it forms.'
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Failure(said)), PATIENCE_MS)
  })
  try {
    return await Promise.race([answer, late])
  } catch (error) {
    // A daemon that has never synchronised refuses the connection.
    throw errorOf(error).name === 'CS_ERR_TRY_AGAIN' ? new Failure(said) : error
  } finally {
    clearTimeout(timer)
  }
}

async function presentNodes({ quorum }: Session): Promise<readonly number[]> {
  return (await promptly(currentMembership(quorum)))?.members ?? []
}

/** The members of the last ring that formed; only this node if none has. */
async function lastMembers({ records, daemon }: Session): Promise<readonly number[]> {
  const [latest] = await records()
  if (latest !== undefined) return latest.after.members
  const place = await daemon.map.get('nodelist.local_node_pos')
  const own = await daemon.map.get(`nodelist.node.${place?.value}.nodeid`)
  return own?.type === 'u32' ? [own.value] : []
}

async function explainVotes(session: Session): Promise<Answer> {
  const { daemon, quorum, votes } = session
  const [given, present, listed, quorate] = await Promise.all([
    daemon.map.get('quorum.provider'),
    presentNodes(session),
    session.nodes(),
    promptly(quorum.isQuorate()),
  ])
  const provider = given?.type === 'str' ? given.value : ''
  const info = provider === 'corosync_votequorum' ? await votes.info() : undefined
  // Check which absent nodes are alive, because an administrator may consider lowering the expected votes.
  const absent = quorate ? [] : listed.filter(({ nodeId }) => !present.includes(nodeId))
  const alive = await aliveOf(session, absent)
  const facts: QuorumFacts = {
    provider,
    quorate,
    ...(info === undefined ? {} : { votes: await voteFacts(info, daemon.map) }),
    nodes: listed.map(({ nodeId, name = '', votes }) => ({
      nodeId,
      name,
      votes,
      present: present.includes(nodeId),
      ...(absent.some(node => node.nodeId === nodeId) ? { alive: alive.includes(nodeId) } : {}),
    })),
  }
  return explained('quorum', explainQuorum(facts), quorumData(facts))
}

/** The ids of the given nodes that have sent packets recently or whose hosts respond. */
async function aliveOf(session: Session, nodes: readonly ListedNode[]): Promise<number[]> {
  if (nodes.length === 0) return []
  const refusals = await recentRefusals(session)
  const answers = await Promise.all(
    nodes.map(async ({ nodeId, addresses }) => {
      if (refusalsOf(nodeId, refusals).length > 0) return true
      const links = await linksTo(session, nodeId)
      return links.some(({ connected }) => connected) || hostAnswers(addresses)
    }),
  )
  return nodes.filter((_, i) => answers[i]).map(({ nodeId }) => nodeId)
}

// ---- timers ------------------------------------------------------------------------------------------------------

async function numbers(map: ConfigurationMap, prefix: string): Promise<Record<string, number>> {
  const found: Record<string, number> = {}
  for await (const [key, value] of map.entries(prefix)) {
    if (value.type === 'u32' && !key.slice(prefix.length).includes('.')) found[key.slice(prefix.length)] = value.value
  }
  return found
}

async function explainTimersInForce(session: Session, watchdogSeconds: number | undefined): Promise<Answer> {
  const watchdog = await watchdogOf(session, watchdogSeconds)
  const measured = await timerFacts(session)
  const facts: ProposalFacts = { ...measured, ringNodes: Math.max(measured.nodes, await ringNodes(session)), watchdog }
  const { summary, details } = explainTimers(facts)
  const proposal = proposeTimers(facts)
  const explanation = { summary, details: [...details, ...proposalLines(proposal)] }
  return explained('timers', explanation, { ...timerData(facts), watchdog, proposal })
}

async function watchdogOf({ daemon }: Session, seconds: number | undefined): Promise<Watchdog | undefined> {
  if (seconds !== undefined) return { timeoutMs: seconds * 1000, source: '--watchdog' }
  const device = await daemon.map.get('resources.watchdog_device')
  if (device?.type !== 'str' || device.value === '' || device.value === 'off') return undefined
  const source = 'resources.watchdog_timeout'
  const timeout = await daemon.map.get(source)
  return { timeoutMs: (timeout?.type === 'u32' ? timeout.value : WATCHDOG_DEFAULT_S) * 1000, source }
}

/** The nodes of the nodelist or, without one, all nodes that have been members since the daemon started. */
async function ringNodes({ daemon, nodes }: Session): Promise<number> {
  const listed = (await nodes()).length
  if (listed > 0) return listed
  let members = 0
  for await (const [key] of daemon.map.entries('runtime.members.')) if (key.endsWith('.status')) members++
  return Math.max(members, 1)
}

async function timerFacts(session: Session): Promise<TimerFacts> {
  const { daemon, stats } = session
  const wire = await wireOf(daemon)
  const rotation = await stats.get(EXPLAIN_ROTATION)
  let latency = 0
  // Read only the latency key of each link. Listing all of its about forty keys is too much in a large cluster.
  for (const { nodeId, addresses } of await session.nodes()) {
    for (const link of addresses.keys()) {
      const value = await stats.get(`stats.knet.node${nodeId}.link${link}.latency_min`)
      if (value?.type === 'u32' && value.value < NO_LATENCY) latency = Math.max(latency, value.value)
    }
  }
  const file = await readJson<Record<string, number>>(stats, EXPLAIN_FILE_TOTEM)
  const word = async (name: string): Promise<unknown> => (await daemon.map.get(`totem.${name}`))?.value
  const removesEarly = {
    deadDaemons: (await word('remove_dead_daemons')) !== 'no',
    refusingHosts: (await word('remove_dead_daemons')) === 'yes',
    silentHosts: (await word('remove_silent_hosts')) === 'yes',
  }
  return {
    effective: await numbers(daemon.map, 'runtime.config.totem.'),
    given: await numbers(daemon.map, 'totem.'),
    file,
    // Only corosync-ts reports the values in its configuration file; the C daemon does not.
    removesEarly: file === undefined || wire === '1.4' || wire === '2.4' ? undefined : removesEarly,
    nodes: await countedNodes(session, wire),
    wire,
    rotationMs: rotation?.type === 'u32' ? rotation.value / 1000 : 0,
    latencyMs: latency / 1000,
    standstillMs: await recentStandstill(stats),
  }
}

/**
 * The node count that scales the token timeout: nodes on link 0 or, in a 2.x file without a nodelist, the member
 * entries.
 */
async function countedNodes({ daemon, nodes }: Session, wire: string | undefined): Promise<number> {
  let members = 0
  if (wire === '2.4') for await (const _ of daemon.map.entries('totem.interface.0.member.')) members++
  const onLinkZero = (await nodes()).filter(({ addresses: [address = ''] }) => address !== '').length
  return onLinkZero > 0 ? onLinkZero : members
}

/** The latency value of a link that has never been measured. */
const NO_LATENCY = 0xffffffff

/** Scheduling stalls older than this are ignored, because they no longer reflect the host's condition. */
const STANDSTILLS_MS = 3_600_000

async function recentStandstill(stats: ConfigurationMap): Promise<number> {
  const misses: Record<string, { timestamp: number; delay: number }> = {}
  for await (const [key, value] of stats.entries('stats.schedmiss.')) {
    const [, , place = '', field] = key.split('.')
    misses[place] ??= { timestamp: 0, delay: 0 }
    if (field === 'timestamp' || field === 'delay') misses[place][field] = Number(value.value)
  }
  const since = Date.now() - STANDSTILLS_MS
  return Math.max(0, ...Object.values(misses).map(({ timestamp, delay }) => (timestamp >= since ? delay : 0)))
}

/** Warns if traffic is unencrypted although the configuration appears to request encryption. */
async function explainClearText({ daemon }: Session): Promise<Answer[]> {
  const texts = new Map<string, string>()
  for await (const [key, value] of daemon.map.entries('totem.')) if (value.type === 'str') texts.set(key, value.value)
  const summary = whyClearText(name => texts.get(`totem.${name}`))
  return summary === undefined ? [] : [explained('security', { summary, details: [] })]
}

// ---- absent nodes ------------------------------------------------------------------------------------------------

async function explainAbsences(
  session: Session,
  nodeId: number | undefined,
  present: readonly number[],
): Promise<Absences> {
  const listed = await session.nodes()
  if (nodeId !== undefined && !listed.some(node => node.nodeId === nodeId)) {
    throw new Failure(`${PROGRAM}: node ${nodeId} is not in the nodelist`)
  }
  const missing = listed.filter(
    node => (nodeId === undefined || node.nodeId === nodeId) && !present.includes(node.nodeId),
  )
  const refusals = await recentRefusals(session)
  const strangers = refusals.filter(
    refusal => refusal.listedAs === undefined && !listed.some(node => node.nodeId === refusal.nodeId),
  )
  const more = strangers.length === 0 ? [] : [textOf(explainStrangers(strangers, listed.length > 0))]
  if (missing.length === 0) {
    if (nodeId !== undefined) return { json: { absent: [] }, text: `Node ${nodeId} is a member.` }
    return { json: { absent: [], strangers }, text: ['Every configured node is a member.', ...more].join('\n') }
  }
  const given = await session.daemon.map.get('totem.transport')
  const transport = transportInForce(given?.type === 'str' ? given.value : undefined, await wireOf(session.daemon))
  const links = await recentLinks(
    session,
    missing.map(node => node.nodeId),
  )
  const answers = await Promise.all(missing.map(node => hostAnswers(node.addresses)))
  const records = await session.records()
  const mtu = await readJson<MtuReport>(session.stats, EXPLAIN_MTU)
  const explanations = missing.map((node, i) => {
    const went = records.find(({ left }) => left.includes(node.nodeId))
    const facts: JoiningFacts = {
      ...node,
      name: node.name ?? '',
      refusals,
      transport,
      links: links.get(node.nodeId) ?? [],
      hostAnswers: answers[i] === true,
      mtu,
      ...(went && {
        departure: departureOf(went, node.nodeId),
        refusedBy: refusalOf(went, node.nodeId),
        cuts: cutLines(went),
      }),
    }
    return { nodeId: node.nodeId, ...explainAbsence(facts) }
  })
  return { json: { absent: explanations, strangers }, text: [...explanations.map(textOf), ...more].join('\n\n') }
}

/** How long to observe links: long enough for at least one ping per link with the default timers. */
const LISTEN_MS = 1600
/** Packet rejections older than this are ignored. */
const REFUSALS_MS = 5000

async function recentRefusals({ stats }: Session): Promise<readonly Refusal[]> {
  const refusals = (await readJson<Refusal[]>(stats, EXPLAIN_REFUSALS)) ?? []
  return refusals.filter(({ last }) => last > Date.now() - REFUSALS_MS)
}

type Link = JoiningFacts['links'][number] & { readonly loss: number }

/** The link state of the missing nodes, with ping counts for a short observation window instead of since startup. */
async function recentLinks(session: Session, nodeIds: readonly number[]): Promise<Map<number, JoiningFacts['links']>> {
  const read = () => Promise.all(nodeIds.map(nodeId => linksTo(session, nodeId)))
  const before = await read()
  if (before.some(links => links.length > 0)) await new Promise(resolve => setTimeout(resolve, LISTEN_MS))
  const after = await read()
  return new Map(
    nodeIds.map((nodeId, i) => [
      nodeId,
      after[i]!.map(link => {
        const earlier = before[i]!.find(other => other.link === link.link)
        return {
          ...link,
          pingsSent: link.pingsSent - (earlier?.pingsSent ?? 0),
          pongs: link.pongs - (earlier?.pongs ?? 0),
          pingsHeard: link.pingsHeard - (earlier?.pingsHeard ?? 0),
        }
      }),
    ]),
  )
}

async function linksTo({ stats }: Session, nodeId: number): Promise<Link[]> {
  const links: Record<string, Record<string, number>> = {}
  const prefix = `stats.knet.node${nodeId}.link`
  for await (const [key, value] of stats.entries(prefix)) {
    const [link = '', name = ''] = key.slice(prefix.length).split('.')
    links[link] ??= {}
    if (value.type !== 'str' && value.type !== 'bin') links[link][name] = Number(value.value)
  }
  return Object.entries(links).map(([link, found]) => ({
    link: Number(link),
    connected: found.connected === 1,
    loss: found.loss ?? 0,
    mtu: found.mtu ?? 0,
    pingsSent: found.tx_ping_packets ?? 0,
    pongs: found.rx_pong_packets ?? 0,
    pingsHeard: found.rx_ping_packets ?? 0,
  }))
}
