// Metrics in the two text formats that Prometheus reads, which differ in how a counter is declared. In: the node's
// health, a snapshot, and what the main thread counts. Out: text. Names begin with corosync_. The names of the
// SUSE exporter for clusters (ha_cluster_corosync_*) are available as well, because dashboards use them.

import { escapeControls } from '../../base/printable.js'
import { SHARED_COUNTS, type SharedCounts } from '../../base/wire/shared-counts.js'
import { type AvailabilityReading, availabilityFamilies } from './availability-reading.js'
import { departureOf, tokenLost } from './departure.js'
import { INTERVAL_EDGES_MS } from './interval-histogram.js'
import type { MembershipRecord } from './membership-record.js'
import { SICK_REASONS, type Sickness, type SickReason } from './sickness.js'
import type { NodeSnapshot } from './snapshot.js'
import type { QueueUsage, Usage } from './usage.js'

export type MetricsFormat = 'openmetrics' | 'text'

export const METRICS_TYPES: Readonly<Record<MetricsFormat, string>> = {
  openmetrics: 'application/openmetrics-text; version=1.0.0; charset=utf-8',
  text: 'text/plain; version=0.0.4; charset=utf-8',
}

/** A replica of a built-in service or of `replicate`, on this node. */
export interface ReplicaReading {
  readonly name: string
  /** Why this replica has not caught up or has no vote. It says nothing about the replicas of other nodes. */
  readonly notReadyReason?: string | undefined
  /** Replaces `notReadyReason` for a service that needs a forced recovery, but has no data. */
  readonly warning?: string
  readonly isDurable: boolean
  readonly diskError?: string | undefined
  /** True if no command is committed through this replica. */
  readonly isBlocked?: boolean | undefined
  /** True if the replica has stopped or waits, because its committed history differs from that of another. */
  readonly hasDiverged?: boolean | undefined
  /** Set for a coordination service that has never had a command, nor a client on this node. */
  readonly isUnused?: boolean | undefined
  /** Set for a coordination service whose state this node has. */
  readonly level?: { readonly current: number; readonly supported: number } | undefined
  /** Set for a coordination service that counts its data. */
  readonly size?: SizeReading | undefined
  /** Set for a coordination service: the number of violated invariants. */
  readonly violations?: number | undefined
  readonly syncLatency?: Durations | undefined
  readonly commitLatency?: Durations | undefined
  /** The committed entries that wait for the state machine. */
  readonly lag?: number | undefined
  /** Set for an open replica of `replicate`. */
  readonly application?: ApplicationReading | undefined
}

export interface ApplicationReading {
  readonly index: number
  readonly voters: readonly number[]
  /** The voters in the ring that have run the replica, and do not run it now. */
  readonly absentVoters: readonly number[]
  /** Set while two running replicas differ, or one has stopped for that reason. */
  readonly difference?: string | undefined
  readonly snapshotError?: string | undefined
  readonly applyTimes: Durations
  readonly snapshotTimes: Durations
  /** How long the pending call of the state machine has taken; 0 without one. */
  readonly pendingMs: number
}

/** Precedes the name of a replica of `replicate`. */
export const REPLICA_PREFIX = 'replica:'

/** The name of the only reading if the coordination server does not reply. */
export const SERVER_READING = 'corosync-services'

interface SizeReading {
  readonly bytes: number
  readonly limitBytes: number
  readonly refusedWrites: number
  /** The limits on all services together: the quota in effect, and what fits this node's volume. */
  readonly quotaBytes: number | undefined
  readonly volumeBytes: number | undefined
  readonly isVolumeFull?: boolean
  readonly reserveBytes: number | undefined
  /** The voters whose volumes have hardly any room for more data. */
  readonly fullVoters?: readonly number[]
  /** The memory from which the replica's process derives its budgets. */
  readonly memoryBytes?: number | undefined
}

/** An IntervalHistogram as plain data. */
export interface Durations {
  readonly counts: readonly number[]
  readonly sumMs: number
}

/** The ring as this node sees it now. */
export interface RingStanding {
  readonly nodeId: number
  readonly clusterName: string
  readonly members: readonly number[]
  /** The configured nodes, and those among them that vote on the built-in services. */
  readonly nodes: readonly number[]
  readonly voters: readonly number[]
  /** The decision of the quorum provider; undefined without one. */
  readonly isQuorate: boolean | undefined
  readonly isForming: boolean
  /** The time since the last token, only while the ring is stalled. */
  readonly stallMs?: number | undefined
}

/** The facts that every cluster handle can report, even without access to the engine. */
export interface HealthFacts {
  readonly ring: RingStanding
  readonly hasMajority: boolean
  readonly isReady: boolean
  readonly replicas: readonly ReplicaReading[]
  readonly usage?: Usage | undefined
  readonly availability?: AvailabilityReading | undefined
}

/** How often a node has left this node's ring. */
export interface DepartureCounts {
  /** It shut down, or its process died. */
  stopped: number
  /** It became unreachable, or failed in another way. */
  lost: number
}

/** The metrics that the main thread collects. */
export interface ProcessFacts {
  /** The resident memory of the process, in bytes. */
  readonly residentBytes: number | undefined
  readonly memoryLimitBytes: number
  /** The 99th percentile of the main thread's timer delay, in seconds. */
  readonly loopDelayP99: number
  readonly stalls: number
  /** Changes of membership since the start, by reason. */
  readonly changes: ReadonlyMap<string, number>
  readonly departures: ReadonlyMap<number, Readonly<DepartureCounts>>
  readonly startedAt: number
}

export interface EngineFacts {
  readonly node: NodeSnapshot
  readonly main: ProcessFacts
}

type Labels = Readonly<Record<string, string | number>>
type Sample = readonly [labels: Labels, value: number]

class Writer {
  text = ''
  readonly #format: MetricsFormat

  constructor(format: MetricsFormat) {
    this.#format = format
  }

  family(name: string, type: 'gauge' | 'counter', help: string, samples: readonly Sample[]): void {
    if (samples.length === 0) return
    const sampleName = type === 'counter' ? `${name}_total` : name
    const familyName = this.#format === 'text' ? sampleName : name
    this.text += `# HELP ${familyName} ${help}\n# TYPE ${familyName} ${type}\n`
    // A name may equal the escaped form of another, and a repeated series would fail the scrape.
    const series = new Map(samples.map(([labels, value]) => [labelText(labels), value]))
    for (const [labels, value] of series) this.text += `${sampleName}${labels} ${numberText(value)}\n`
  }

  gauge(name: string, help: string, value: number): void {
    this.family(name, 'gauge', help, [[{}, value]])
  }

  counter(name: string, help: string, value: number): void {
    this.family(name, 'counter', help, [[{}, value]])
  }

  /** The metric is in seconds. */
  histogram(name: string, help: string, series: readonly (readonly [Labels, Durations])[]): void {
    if (series.length > 0) this.text += `# HELP ${name} ${help}\n# TYPE ${name} histogram\n`
    for (const [labels, { counts, sumMs }] of series) {
      let below = 0
      counts.forEach((count, i) => {
        below += count
        const edge = INTERVAL_EDGES_MS[i]
        this.text += `${name}_bucket${labelText({ ...labels, le: edge === undefined ? '+Inf' : edge / 1000 })} ${below}\n`
      })
      const own = labelText(labels)
      this.text += `${name}_sum${own} ${numberText(sumMs / 1000)}\n${name}_count${own} ${below}\n`
    }
  }
}

function labelText(labels: Labels): string {
  const parts = Object.entries(labels).map(([name, value]) => `${name}="${labelValue(String(value))}"`)
  return parts.length === 0 ? '' : `{${parts.join(',')}}`
}

/** The format has an escape only for the newline. Other control characters would reach the terminal of `curl`. */
function labelValue(text: string): string {
  return text.replace(/[^\n]+/g, escapeControls).replace(/[\\"\n]/g, escaped)
}

function escaped(character: string): string {
  return character === '\n' ? '\\n' : `\\${character}`
}

function numberText(value: number): string {
  return Number.isFinite(value) ? String(value) : value > 0 ? '+Inf' : 'NaN'
}

/** `engine` is undefined if the node runs in another process. */
export function metricsText(health: HealthFacts, engine: EngineFacts | undefined, format: MetricsFormat): string {
  const out = new Writer(format)
  healthMetrics(out, health)
  storageMetrics(out, health.replicas)
  // An older coordination server reports only its totals, through the engine.
  sharedMetrics(out, health.usage?.counts ?? engine?.node.shared ?? {})
  usageMetrics(out, health.usage ?? {})
  clientMetrics(out, health.usage ?? {})
  if (health.availability !== undefined)
    for (const family of availabilityFamilies(health.availability, health.ring.clusterName)) out.family(...family)
  if (engine !== undefined) engineMetrics(out, engine)
  return format === 'openmetrics' ? `${out.text}# EOF\n` : out.text
}

function healthMetrics(out: Writer, { ring, hasMajority, isReady, replicas }: HealthFacts): void {
  out.gauge('corosync_ready', '1 when this node is ready, as /readyz reports it.', isReady ? 1 : 0)
  out.gauge('corosync_ring_members', 'Number of nodes in the ring.', ring.members.length)
  out.gauge(
    'corosync_ring_has_majority',
    '1 when the ring is quorate or, without a quorum provider, has a majority of the voters.',
    hasMajority ? 1 : 0,
  )
  out.family(
    'corosync_node_member',
    'gauge',
    '1 when this configured node is in the ring.',
    ring.nodes.map(id => [{ cluster_name: ring.clusterName, node_id: id }, ring.members.includes(id) ? 1 : 0]),
  )
  const family = (name: string, help: string, holds: (replica: ReplicaReading) => boolean): void =>
    out.family(
      name,
      'gauge',
      help,
      replicas.map(replica => [{ name: replica.name }, holds(replica) ? 1 : 0]),
    )
  family(
    'corosync_replica_ready',
    '1 when the replica has caught up and votes.',
    each => (each.notReadyReason ?? each.warning) === undefined,
  )
  family(
    'corosync_replica_durable',
    '1 when acknowledged writes survive a power cut of all nodes.',
    each => each.isDurable,
  )
  family(
    'corosync_replica_disk_error',
    '1 when the replica cannot use its directory.',
    each => each.diskError !== undefined,
  )
  family(
    'corosync_replica_diverged',
    '1 when the history or the outcomes of commands differ between the replicas.',
    each => each.hasDiverged === true,
  )
  const levels = replicas.flatMap(({ name, level }) => (level === undefined ? [] : [{ name, ...level }]))
  out.family(
    'corosync_replica_feature_level',
    'gauge',
    'The feature level of the service.',
    levels.map(({ name, current }) => [{ name }, current]),
  )
  out.family(
    'corosync_replica_upgrade_pending',
    'gauge',
    '1 when the service runs below the feature level of this release.',
    levels.map(({ name, current, supported }) => [{ name }, current < supported ? 1 : 0]),
  )
}

function storageMetrics(out: Writer, replicas: readonly ReplicaReading[]): void {
  const each = <Value>(read: (replica: ReplicaReading) => Value | undefined): [Labels, Value][] =>
    replicas.flatMap((replica): [Labels, Value][] => {
      const value = read(replica)
      return value === undefined ? [] : [[{ name: replica.name }, value]]
    })
  const lowest = (samples: readonly Sample[]): Sample[] =>
    samples.length === 0 ? [] : [[{}, Math.min(...samples.map(([, value]) => value))]]
  const isUp = each(({ name }) => (name.startsWith(REPLICA_PREFIX) ? undefined : Number(name !== SERVER_READING)))
  const gauges: readonly (readonly [string, string, readonly Sample[]])[] = [
    ['services_up', '0 when the coordination server has died or does not respond.', lowest(isUp)],
    ['replica_lag_entries', 'Committed entries that this replica has yet to apply.', each(({ lag }) => lag)],
    [
      'replica_pending_call_seconds',
      'Age of the promise of the state machine for which commands wait.',
      each(({ application }) => application && application.pendingMs / 1000),
    ],
    [
      'replica_snapshot_error',
      '1 when the last call of snapshot() has failed.',
      each(({ application }) => application && Number(application.snapshotError !== undefined)),
    ],
    ['replica_state_bytes', 'Data of the service, as its limits count it.', each(({ size }) => size?.bytes)],
    ['replica_state_limit_bytes', 'Fixed limit on the data of the service.', each(({ size }) => size?.limitBytes)],
    ['state_quota_bytes', 'Quota in effect for all services together.', lowest(each(({ size }) => size?.quotaBytes))],
    ['state_volume_limit_bytes', "Data that fits this node's volume.", lowest(each(({ size }) => size?.volumeBytes))],
    ['state_memory_bytes', "Memory that sets this node's budgets.", lowest(each(({ size }) => size?.memoryBytes))],
    ['state_reserve_bytes', 'Disk space left in the reserve file.', lowest(each(({ size }) => size?.reserveBytes))],
  ]
  for (const [name, help, samples] of gauges) out.family(`corosync_${name}`, 'gauge', help, samples)
  const refused = each(({ size }) => size?.refusedWrites)
  out.family(
    'corosync_replica_refused_writes',
    'counter',
    'Writes refused by the quota, a full volume or a missing directory.',
    refused,
  )
  const violations = each(one => one.violations)
  out.family(
    'corosync_replica_invariant_violations',
    'counter',
    'Violated invariants, each of which is a bug.',
    violations,
  )
  const [syncs, commits] = [each(one => one.syncLatency), each(one => one.commitLatency)]
  out.histogram('corosync_replica_sync_seconds', 'Duration of writes that wait for the disk.', syncs)
  out.histogram('corosync_replica_commit_seconds', 'Time from submitting a command to its result.', commits)
  const [applies, snapshots] = [each(one => one.application?.applyTimes), each(one => one.application?.snapshotTimes)]
  out.histogram('corosync_replica_apply_seconds', 'Time in apply() of an application.', applies)
  out.histogram(
    'corosync_replica_snapshot_seconds',
    'Time in snapshot() of an application, with all chunks.',
    snapshots,
  )
}

function engineMetrics(out: Writer, { node, main }: EngineFacts): void {
  ringMetrics(out, node)
  linkMetrics(out, node)
  redundantRingMetrics(out, node)
  quorumMetrics(out, node)
  out.gauge('corosync_cpg_groups', 'Closed process groups in the cluster.', node.groups.length)
  out.gauge(
    'corosync_cpg_members',
    'Memberships in closed process groups.',
    node.groups.reduce((sum, group) => sum + group.members, 0),
  )
  out.gauge('corosync_ipc_programs', 'Client programs connected to this daemon.', node.programs)
  departureMetrics(out, node, main)
  sicknessMetrics(out, node)
  out.family(
    'corosync_membership_changes',
    'counter',
    'Membership changes since the start, by reason.',
    [...main.changes].map(([reason, count]) => [{ reason }, count]),
  )
  out.gauge('corosync_executive_heap_bytes', 'Heap size of the thread that runs the ring.', node.heapBytes)
  if (main.residentBytes !== undefined)
    out.gauge('corosync_process_resident_bytes', 'Resident memory of the process.', main.residentBytes)
  out.gauge(
    'corosync_process_memory_limit_bytes',
    'Lowest hard limit of the cgroups of the process, or the memory of the host.',
    main.memoryLimitBytes,
  )
  out.gauge(
    'corosync_main_loop_delay_seconds',
    'Timer delay of the main thread: 99th percentile of the last one to two minutes.',
    main.loopDelayP99,
  )
  out.histogram(
    'corosync_executive_delay_seconds',
    'Timer delay of the thread that runs the ring, measured three times per token timeout; up to 1 ms is normal.',
    [[{}, node.delay]],
  )
  out.counter('corosync_executive_stalls', 'Stalls of the thread that runs the ring.', main.stalls)
  out.gauge('corosync_start_time_seconds', 'Start time of the process, since the epoch.', main.startedAt / 1000)
  fastPathMetrics(out, node)
  exporterMetrics(out, node)
}

function fastPathMetrics(out: Writer, { fastPath }: NodeSnapshot): void {
  out.gauge(
    'corosync_fast_path_on',
    '1 while all members allow the fast path and the load is light.',
    fastPath.isOn ? 1 : 0,
  )
  out.counter('corosync_fast_path_loans', 'Times that this node sent with a borrowed token.', fastPath.loans)
  out.counter(
    'corosync_fast_path_acknowledged_sends',
    'Sends that became safe through direct acknowledgements.',
    fastPath.acknowledgedSends,
  )
  out.counter('corosync_fast_path_rounds', 'Direct rounds to all members, as for a linearizable read.', fastPath.rounds)
  out.counter(
    'corosync_fast_path_direct_messages',
    'Reports of storage sent without the token.',
    fastPath.directMessages,
  )
  out.counter('corosync_fast_path_timeouts', 'Waits that ended with an ordinary token rotation.', fastPath.timeouts)
}

/** Every peer has a series from the start, because Prometheus does not see the first increase of a new series. */
function departureMetrics(out: Writer, { nodes, nodeId }: NodeSnapshot, { departures }: ProcessFacts): void {
  const counts = (kind: keyof DepartureCounts): Sample[] =>
    nodes
      .filter(node => node.nodeId !== nodeId)
      .map(node => [{ node_id: node.nodeId }, departures.get(node.nodeId)?.[kind] ?? 0])
  out.family('corosync_node_stops', 'counter', 'Times that this peer shut down or its process died.', counts('stopped'))
  out.family('corosync_node_losses', 'counter', 'Times that this peer was lost in another way.', counts('lost'))
}

function sicknessMetrics(out: Writer, { nodes, clusterName, sickness }: NodeSnapshot): void {
  const { sick = [], keptOut = [] } = sickness ?? {}
  const node = (nodeId: number): Labels => ({ cluster_name: clusterName, node_id: nodeId })
  const path = ({ nodeId, from = 0 }: Sickness): Labels => ({ ...node(nodeId), from_node_id: from })
  const paths = sick.filter(({ from }) => from !== undefined)
  const find = (nodeId: number, reason: SickReason): Sickness | undefined =>
    sick.find(one => one.nodeId === nodeId && one.reason === reason && one.from === undefined)
  out.family(
    'corosync_node_sick',
    'gauge',
    '1 when this node slows the ring down or keeps failing, by reason.',
    nodes.flatMap(({ nodeId }) =>
      SICK_REASONS.map((reason): Sample => [{ ...node(nodeId), reason }, find(nodeId, reason) ? 1 : 0]),
    ),
  )
  out.family(
    'corosync_node_packet_loss_ratio',
    'gauge',
    'Share of packets that this node loses, in one direction.',
    nodes.map(({ nodeId }) => [node(nodeId), find(nodeId, 'packet_loss')?.loss ?? 0]),
  )
  out.family(
    'corosync_node_stall_seconds',
    'counter',
    'Time for which this node has stalled the ring.',
    nodes.map(({ nodeId, stallMs = 0 }) => [node(nodeId), stallMs / 1000]),
  )
  out.family(
    'corosync_node_kept_out',
    'gauge',
    '1 while the readmission of this node is delayed, by reason.',
    keptOut.map(({ nodeId, cause }) => [{ ...node(nodeId), reason: cause }, 1]),
  )
  out.family(
    'corosync_path_sick',
    'gauge',
    '1 when the ring is slowed down between two nodes, and either may be at fault.',
    paths.map(one => [{ ...path(one), reason: one.reason }, 1]),
  )
  out.family(
    'corosync_path_packet_loss_ratio',
    'gauge',
    'Share of packets that such a path loses.',
    paths.flatMap((one): Sample[] => (one.loss === undefined ? [] : [[path(one), one.loss]])),
  )
}

function ringMetrics(
  out: Writer,
  { totem, token, synchronised, forming, queueFree, transport, ring }: NodeSnapshot,
): void {
  out.gauge('corosync_ring_sequence', 'Sequence number of the ring.', ring.seq)
  out.gauge('corosync_ring_synchronised', '1 when the services of all members are synchronised.', synchronised ? 1 : 0)
  out.gauge(
    'corosync_ring_forming_seconds',
    'Time since a new ring began to form, during which messages wait; 0 while a ring is operational.',
    (forming?.lastingMs ?? 0) / 1000,
  )
  out.gauge('corosync_token_timeout_seconds', 'Token timeout.', token.timeoutMs / 1000)
  out.histogram('corosync_token_interval_seconds', 'Time between two token visits.', [[{}, token]])
  out.counter('corosync_messages_sent', 'Packets multicast.', totem.mcast_tx)
  out.counter('corosync_messages_received', 'Packets received.', totem.mcast_rx)
  out.counter(
    'corosync_messages_retransmitted',
    'Packets retransmitted because other nodes missed them.',
    totem.mcast_retx,
  )
  out.counter('corosync_tokens_lost', 'Token losses.', totem.operational_token_lost)
  out.counter(
    'corosync_consensus_timeouts',
    'Attempts to form a ring that ended without consensus.',
    totem.consensus_timeouts,
  )
  out.counter('corosync_packets_dropped', 'Received packets that were dropped.', totem.rx_msg_dropped)
  out.gauge('corosync_send_queue_free', 'Free slots in the send queue.', queueFree)
  out.counter('corosync_received_bytes', 'Bytes of datagrams received.', transport.receivedBytes)
  out.counter('corosync_sent_bytes', 'Bytes of datagrams sent.', transport.sentBytes)
  out.counter('corosync_send_failures', 'Datagrams that the kernel refused to send.', transport.sendFailures)
}

const SHARED_HELP: Readonly<Record<keyof SharedCounts, string>> = {
  locks: 'Locks that clients hold.',
  lock_waiters: 'Lock requests that are waiting.',
  orphaned_locks: 'Orphaned locks, whose holders have exited.',
  leaders: 'Elections that have a leader.',
  jobs: 'Jobs in queues, including those in progress.',
  dead_letters: 'Jobs that are no longer retried.',
  map_entries: 'Entries of shared maps.',
  retained_events: 'Events that channels retain.',
  checkpoints: 'Checkpoints of the SA Forum.',
  messages: 'Messages in queues of the SA Forum.',
}

function sharedMetrics(out: Writer, counts: Partial<SharedCounts>): void {
  for (const name of SHARED_COUNTS) {
    if (counts[name] !== undefined) out.gauge(`corosync_shared_${name}`, SHARED_HELP[name], counts[name])
  }
}

function usageMetrics(out: Writer, { locks, queues, maps, queueSeries, grantPauseMs, oldestWaitMs }: Usage): void {
  const stale = Object.entries({ locks, queues, maps }).flatMap(([name, list]): Sample[] =>
    list === undefined ? [] : [[{ name }, list.staleReason === undefined ? 0 : 1]],
  )
  out.family('corosync_replica_stale', 'gauge', '1 when the counts of this service may be out of date.', stale)
  if (grantPauseMs !== undefined)
    out.gauge('corosync_lock_grant_pause_seconds', 'Time until locks are granted again.', grantPauseMs / 1000)
  if (oldestWaitMs !== undefined)
    out.gauge('corosync_oldest_job_age_seconds', 'Wait of the oldest pending job of any queue.', oldestWaitMs / 1000)
  if (queueSeries === undefined) return
  const each = (count: Exclude<keyof QueueUsage, 'name' | 'oldestWaitMs'>, labels: Labels = {}): Sample[] =>
    queueSeries.rows.map(row => [{ queue: row.name ?? '', ...labels }, row[count]])
  const jobs = (['pending', 'delayed', 'taken'] as const).flatMap(state => each(state, { state }))
  out.family('corosync_queue_jobs', 'gauge', 'Jobs in the queue, by state.', jobs)
  out.family('corosync_queue_dead_letters', 'gauge', 'Jobs of the queue that are no longer retried.', each('dead'))
  out.family('corosync_queue_waiting_workers', 'gauge', 'Workers that wait for a job of the queue.', each('waiting'))
  const ages = queueSeries.rows.map(({ name = '', oldestWaitMs: ms }): Sample => [{ queue: name }, ms / 1000])
  out.family('corosync_queue_oldest_job_age_seconds', 'gauge', 'Wait of the oldest pending job of the queue.', ages)
  out.gauge('corosync_queues_unlabelled', 'Queues that appear only in the totals.', queueSeries.unlabelled)
}

function clientMetrics(out: Writer, { sessions, listener }: Usage): void {
  const by = (label: string, counts: Readonly<Record<string, number>> = {}): Sample[] =>
    Object.entries(counts).map(([key, count]) => [{ [label]: key }, count])
  out.family('corosync_client_sessions', 'gauge', 'Open sessions of the service, on all nodes.', by('name', sessions))
  if (listener === undefined) return
  const { connections, refusals, load = [], certificateExpiresAt } = listener
  out.family('corosync_listener_connections', 'gauge', 'Connections of clients to this node.', by('kind', connections))
  out.family('corosync_listener_refusals', 'counter', 'Refused connections and calls.', by('reason', refusals))
  const waiting = load.map(({ service, waitingCalls }): Sample => [{ name: service }, waitingCalls])
  out.family('corosync_listener_waiting_calls', 'gauge', 'Calls that wait for their turn in the service.', waiting)
  const overloaded = load.map(
    ({ service, credentialName = '', isOverloaded }): Sample => [
      { name: service, credential: credentialName },
      Number(isOverloaded),
    ],
  )
  out.family('corosync_listener_overloaded', 'gauge', '1 during an overload, with the busiest credential.', overloaded)
  if (certificateExpiresAt === undefined) return
  out.gauge('corosync_listener_certificate_expiry_seconds', 'Expiry, since the epoch.', certificateExpiresAt / 1000)
}

function linkMetrics(out: Writer, { links }: NodeSnapshot): void {
  const family = (name: string, help: string, value: (link: NodeSnapshot['links'][number]) => number) =>
    out.family(
      name,
      'gauge',
      help,
      links.map(link => [{ node_id: link.nodeId, link: link.link }, value(link)]),
    )
  family('corosync_link_up', '1 when the link is up.', link => (link.connected ? 1 : 0))
  family('corosync_link_avoided', '1 when traffic avoids the link, because it is lossy or silent.', link =>
    link.avoided ? 1 : 0,
  )
  family('corosync_link_latency_seconds', 'Average round-trip time.', link => link.latency / 1e6)
  family('corosync_link_loss_ratio', 'Share of pings without an answer.', link => link.loss / 1000)
  family('corosync_link_mtu_bytes', 'Maximum number of data bytes in one fragment.', link => link.mtu)
  out.family(
    'corosync_link_failures',
    'counter',
    'Times that the link went down.',
    links.map(link => [{ node_id: link.nodeId, link: link.link }, link.failures]),
  )
}

function redundantRingMetrics(out: Writer, { rings = [] }: NodeSnapshot): void {
  out.family(
    'corosync_ring_faulty',
    'gauge',
    '1 when this redundant ring is FAULTY, and unused until it recovers.',
    rings.map(({ number, address, faulty }) => [{ ring: number, address }, faulty ? 1 : 0]),
  )
}

function quorumMetrics(out: Writer, { quorum }: NodeSnapshot): void {
  out.gauge('corosync_quorate', '1 when this partition is quorate.', quorum.quorate ? 1 : 0)
  if (quorum.needed === 0) return
  out.gauge('corosync_votes', 'Votes present in this partition, including those of the quorum device.', quorum.total)
  out.gauge('corosync_votes_expected', 'Votes of the whole cluster.', quorum.expected)
  out.gauge('corosync_votes_needed', 'Votes needed for quorum.', quorum.needed)
  const { device } = quorum
  if (device === undefined) return
  out.gauge('corosync_quorum_device_votes', 'Votes that the quorum device can cast.', device.votes)
  out.gauge('corosync_quorum_device_alive', "1 while the device's daemon polls this node.", Number(device.alive))
  out.gauge('corosync_quorum_device_voting', '1 while the device votes for this node.', Number(device.castsVote))
}

function exporterMetrics(out: Writer, { quorum, nodes, nodeId, links, rings, ring, members }: NodeSnapshot): void {
  // Count only links to current members: links to a node that is switched off are also down, but are not a network
  // fault.
  const down = new Set(links.filter(link => !link.connected && members.includes(link.nodeId)).map(({ link }) => link))
  for (const { number, faulty } of rings ?? []) if (faulty) down.add(number)
  out.gauge('ha_cluster_corosync_quorate', 'Whether or not the cluster is quorate', quorum.quorate ? 1 : 0)
  const counted = quorum.needed > 0
  const votes: Sample[] = [
    [{ type: 'expected_votes' }, quorum.expected],
    [{ type: 'highest_expected' }, quorum.highestExpected],
    [{ type: 'total_votes' }, quorum.total],
    [{ type: 'quorum' }, quorum.needed],
  ]
  out.family(
    'ha_cluster_corosync_quorum_votes',
    'gauge',
    'Cluster quorum votes; one line per type',
    counted ? votes : [],
  )
  const voters = nodes.filter(node => node.member).map(({ nodeId, name, votes }) => ({ nodeId, name, votes }))
  // As in the table of corosync-quorumtool, the device is node 0.
  const { device } = quorum
  if (device?.registered) voters.push({ nodeId: 0, name: device.name, votes: device.castsVote ? device.votes : 0 })
  out.family(
    'ha_cluster_corosync_member_votes',
    'gauge',
    'How many votes each member node has contributed with to the current quorum',
    (counted ? voters : []).map(node => [
      { node_id: node.nodeId, node: node.name, local: String(node.nodeId === nodeId) },
      node.votes,
    ]),
  )
  out.gauge('ha_cluster_corosync_ring_errors', 'The total number of faulty corosync rings', down.size)
  const own = nodes.find(node => node.nodeId === nodeId)
  out.family(
    'ha_cluster_corosync_rings',
    'gauge',
    'The status of each Corosync ring; 1 means healthy, 0 means faulty.',
    (own?.addresses ?? []).flatMap((address, number) =>
      address === ''
        ? []
        : // Without the sequence number, as in the exporter: it would begin a new series with each change of membership.
          [[{ ring_id: ring.nodeId, node_id: nodeId, number, address }, down.has(number) ? 0 : 1]],
    ),
  )
}

/** The `reason` label under which a membership change is counted. */
export function changeReason(record: MembershipRecord): string {
  if (record.before === undefined) return 'start'
  const [left] = record.left
  if (left !== undefined) return departureOf(record, left)
  if (record.joined.length > 0) return 'joined'
  return tokenLost(record) ? 'token' : 'formed anew'
}
