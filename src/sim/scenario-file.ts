// Parses a scenario file: JSON with exactly the fields of Scenario. Input: untrusted parsed JSON. Output: a runnable
// scenario, or an error that names the field. Omitted network conditions, protocol parameters and workload parts
// default to those of a quiet run, so that old files stay valid when fields are added.

import { LEGACY_NAMES } from '../base/wire/legacy-behaviour.js'
import { KNET_LINKS_MAX, KNET_PACKET_MAX, type LinkMode } from '../engine/knet/types.js'
import { RING_SEQUENCE_LENGTH } from '../engine/node/ring-sequence.js'
import { CPG_MAX_ATOMIC_LENGTH } from '../engine/services/cpg/types.js'
import { WINDOW_OFFER_MAX } from '../engine/totem/membership/window-offer.js'
import type { TotemParameters } from '../engine/totem/parameters.js'
import type { TotemState } from '../engine/totem/types.js'
import { MIN_RING_BYTES } from '../runtime/ipc/ring-buffer.js'
import type { DiskDamage } from './disk.js'
import { FAULT_KINDS, type FieldKind, fieldKinds } from './fault-fields.js'
import type { Fault, ScheduledFault, Trigger } from './faults.js'
import type { KnetPlan } from './knet-plan.js'
import type { Uplink } from './links.js'
import type { Misconfiguration } from './misconfiguration.js'
import { type NetworkConditions, QUIET_NETWORK } from './network.js'
import { PACKET_FATES } from './packet-faults.js'
import { PACKET_KINDS } from './packet-tap.js'
import {
  DataError,
  distinct,
  fieldsOf,
  flag,
  list,
  number,
  object,
  oneOf,
  powerOfTwo,
  type Reader,
  whole,
} from './plain-data.js'
import type { RingsPlan } from './rings-plan.js'
import {
  isTapped,
  LARGEST_CLUSTER,
  linksOf,
  type ReplicaPlan,
  type RestPlan,
  type Scenario,
  SHORT_TIMERS,
  type SlowPlan,
  SMALLEST_CLUSTER,
  type WorkloadPlan,
} from './scenario.js'
import type { FloodPlan } from './workload/flood.js'
import { MACHINE_NAMES } from './workload/machines.js'
import { LONGEST_MESSAGE } from './workload/message.js'

const U32_MAX = 0xffffffff
/** The upper limit for any time in a scenario: one day. */
const LONGEST_MS = 86_400_000
/** The maximum number of faults in a schedule. */
const MOST_FAULTS = 10_000
/** The lower limit for rates and read times. A value of zero could stall a host forever. */
const LEAST_AMOUNT = 0.001
/** How much slower or faster than virtual time a host's clock may run. */
const [SLOWEST_CLOCK, FASTEST_CLOCK] = [0.5, 2]
/** The upper limit for counts of groups, clients and messages. */
const MOST = 1000
/** The maximum size of a ring buffer between a node and a slow client. Each client has one per direction. */
const LARGEST_RING_BYTES = 1 << 22
/** The limits of the frame size: at least the headers and some data, and at most what knet can fragment. */
const [SMALLEST_MTU, LARGEST_MTU] = [256, KNET_PACKET_MAX]
/** The limits of a knet link's MTU. knet does not report an MTU below the minimum. */
const [SMALLEST_LINK_MTU, LARGEST_LINK_MTU] = [576, 65_535]
const KNET_PRIORITY_MAX = 255
const KEY_MAX = 255

const time = number(0, LONGEST_MS)
const probability = number(0, 1)

const TOTEM_READERS = {
  tokenTimeoutMs: number(1, LONGEST_MS),
  tokenWarningMs: time,
  tokenRetransmitMs: number(1, LONGEST_MS),
  repeatsEarly: flag,
  parksToken: flag,
  usesFastPath: flag,
  holdMs: number(1, LONGEST_MS),
  joinMs: number(1, LONGEST_MS),
  consensusMs: number(1, LONGEST_MS),
  mergeMs: number(1, LONGEST_MS),
  downcheckMs: number(1, LONGEST_MS),
  sendJoinMs: time,
  heartbeatMs: time,
  failRecvConst: whole(1, U32_MAX),
  seqnoUnchangedConst: whole(1, U32_MAX),
  windowSize: whole(1, MOST),
  maxMessages: whole(1, MOST),
  windowOffer: whole(0, WINDOW_OFFER_MAX),
  forwardsBulk: flag,
  missCountConst: whole(1, U32_MAX),
  cancelTokenHoldOnRetransmit: flag,
  usesDeathNotices: flag,
  removesDeadDaemons: flag,
  removesSilentHosts: flag,
  removesSlowNodes: flag,
  removesUnheardNodes: flag,
  delaysReadmission: flag,
  netMtu: whole(SMALLEST_MTU, LARGEST_MTU),
}

const readTotem = object<TotemParameters>(TOTEM_READERS, SHORT_TIMERS)

/** Reads any subset of the Totem parameters. */
const readSomeTotem = object<Partial<TotemParameters>>(
  TOTEM_READERS,
  Object.fromEntries(Object.keys(TOTEM_READERS).map(name => [name, undefined])),
)

const readConditions = object<NetworkConditions>(
  {
    delayMs: time,
    jitterMs: time,
    loss: probability,
    duplicate: probability,
    reorder: probability,
    reorderMs: time,
  },
  QUIET_NETWORK,
)

const readReplicas = object<ReplicaPlan>(
  {
    machine: oneOf(MACHINE_NAMES),
    majority: flag,
    committed: flag,
    diskMs: number(0.1, LONGEST_MS),
    agreed: whole(0, LARGEST_CLUSTER),
    gapMs: number(0.1, LONGEST_MS),
    reads: probability,
    readers: whole(0, LARGEST_CLUSTER),
    churn: probability,
    chunkBytes: whole(1, LONGEST_MESSAGE / 2),
  },
  { committed: undefined, diskMs: undefined, agreed: undefined, reads: undefined, readers: undefined },
)

const readSlow = object<SlowPlan>({
  takeMs: number(0.1, LONGEST_MS),
  takeEvents: whole(1, U32_MAX),
  ringBytes: powerOfTwo(MIN_RING_BYTES, LARGEST_RING_BYTES),
  maxQueuedBytes: whole(0, U32_MAX),
})

const readFlood = object<FloodPlan>({
  senders: whole(1, LARGEST_CLUSTER),
  length: whole(1, LARGEST_MTU),
  backlog: whole(1, U32_MAX),
  everyMs: number(0.1, LONGEST_MS),
  untilMs: time,
})

const readUplink = object<Uplink>({ bytesPerMs: number(LEAST_AMOUNT, U32_MAX), queueBytes: whole(1, U32_MAX) })

const readWorkload = object<WorkloadPlan>(
  {
    groups: whole(1, MOST),
    programsPerNode: whole(0, MOST),
    gapMs: number(0.1, LONGEST_MS),
    calmFromMs: time,
    burst: probability,
    burstLength: whole(1, MOST),
    churn: probability,
    bigMessages: whole(0, MOST),
    length: whole(0, CPG_MAX_ATOMIC_LENGTH),
    safe: flag,
    shortcuts: probability,
    replicas: readReplicas,
    slow: readSlow,
    promiseGapMs: number(0.1, LONGEST_MS),
    flood: readFlood,
  },
  {
    length: undefined,
    safe: undefined,
    shortcuts: undefined,
    calmFromMs: undefined,
    replicas: undefined,
    slow: undefined,
    promiseGapMs: undefined,
    flood: undefined,
  },
)

const readTrigger: Reader<Trigger> = (value, at) => {
  const nth = whole(1, U32_MAX)
  if (fieldsOf(value, at).has('packet')) return object({ packet: oneOf(PACKET_KINDS), nth })(value, at)
  return object({ state: oneOf<TotemState>(['operational', 'gather', 'commit', 'recovery']), nth })(value, at)
}

const readDamage: Reader<DiskDamage> = (value, at) => {
  const kindOf = oneOf(['lost', 'torn', 'old'])
  const kind = kindOf(fieldsOf(value, at).get('kind'), `${at}.kind`)
  if (kind === 'torn')
    return { kind, bytes: object({ kind: kindOf, bytes: whole(0, RING_SEQUENCE_LENGTH) })(value, at).bytes }
  if (kind === 'old') return { kind, writes: object({ kind: kindOf, writes: whole(1, U32_MAX) })(value, at).writes }
  object({ kind: kindOf })(value, at)
  return { kind }
}

const readKnet = object<KnetPlan>({
  priorities: list(whole(0, KNET_PRIORITY_MAX), 1, KNET_LINKS_MAX),
  mode: oneOf<LinkMode>(['passive', 'active', 'rr']),
  mtu: whole(SMALLEST_LINK_MTU, LARGEST_LINK_MTU),
  namesMtu: flag,
  key: whole(0, KEY_MAX),
  processTime: flag,
})

const readRings = object<RingsPlan>({ mode: oneOf<RingsPlan['mode']>(['passive', 'active']) })

/** Creates a reader for faults. `links` is the number of links between two hosts. */
function faultReader(host: Reader<number>, links: number): Reader<Fault> {
  const readSides: Reader<number[][]> = (value, at) => {
    const sides = list(list(host, 1, LARGEST_CLUSTER), 2, LARGEST_CLUSTER)(value, at)
    // Reject a host that is listed on more than one side of the partition.
    distinct(() => sides.flat())(value, at)
    return sides
  }
  const readers: Readonly<Record<FieldKind, Reader<unknown>>> = {
    host,
    hosts: distinct(list(host, 1, LARGEST_CLUSTER)),
    pair: distinct(list(host, 2, 2)),
    sides: readSides,
    duration: time,
    amount: number(LEAST_AMOUNT, U32_MAX),
    count: whole(1, U32_MAX),
    flag,
    damage: readDamage,
    link: whole(0, links - 1),
    share: probability,
    key: whole(0, KEY_MAX),
    packet: oneOf(PACKET_KINDS),
    fate: oneOf(PACKET_FATES),
  }
  const kindOf = oneOf(FAULT_KINDS)
  return (value, at) => {
    const kind = kindOf(fieldsOf(value, at).get('kind'), `${at}.kind`)
    const fields = fieldKinds(kind).map(([name, field]) => [name, readers[field]] as const)
    const absent = Object.fromEntries(fieldKinds(kind).flatMap(([name, field]) => (field === 'damage' ? [[name]] : [])))
    return object(Object.fromEntries([['kind', kindOf], ...fields]), absent)(value, at) as Fault
  }
}

/** Validates a parsed scenario. Throws a DataError that names the invalid field. */
export function readScenario(value: unknown): Scenario {
  const size = LARGEST_CLUSTER
  const nodeIds = distinct(list(whole(1, U32_MAX), SMALLEST_CLUSTER, size))
  const fields = fieldsOf(value, '')
  if (!fields.has('nodeIds')) throw new DataError('nodeIds', 'is missing')
  const nodes = nodeIds(fields.get('nodeIds'), 'nodeIds').length
  const host = whole(0, nodes - 1)
  const knet = fields.has('knet') ? readKnet(fields.get('knet'), 'knet') : undefined
  if (knet !== undefined && fields.has('wire')) throw new DataError('wire', 'a legacy wire generation cannot use knet')
  const rings = fields.has('rings') ? readRings(fields.get('rings'), 'rings') : undefined
  if (rings !== undefined && !fields.has('wire')) throw new DataError('rings', 'need a legacy wire generation')
  const scenario = object<Scenario>(
    {
      seed: whole(0, Number.MAX_SAFE_INTEGER),
      engine: oneOf(['node', 'ring']),
      nodeIds,
      bigEndian: list(flag, nodes, nodes),
      totem: readTotem,
      firstSeq: whole(0, U32_MAX),
      startMs: list(time, nodes, nodes),
      conditions: readConditions,
      uplinks: list(readUplink, nodes, nodes),
      wire: oneOf(LEGACY_NAMES),
      knet: readKnet,
      rings: readRings,
      faults: list(
        object<ScheduledFault>(
          { atMs: time, after: readTrigger, fault: faultReader(host, linksOf({ knet, rings })) },
          { after: undefined },
        ),
        0,
        MOST_FAULTS,
      ),
      faultEndMs: time,
      stayDown: distinct(list(host, 0, nodes)),
      workload: readWorkload,
      settleMs: time,
      settleChanges: whole(0, U32_MAX),
      rest: object<RestPlan>({ sinceMs: time, withinMs: time, changes: whole(0, U32_MAX) }),
      passive: distinct(list(host, 0, nodes)),
      keepSlowNodes: distinct(list(host, 0, nodes)),
      clockRates: list(number(SLOWEST_CLOCK, FASTEST_CLOCK), nodes, nodes),
      misconfigured: list(
        object<Misconfiguration>(
          { host, totem: readSomeTotem, unlisted: distinct(list(host, 1, nodes)) },
          { totem: undefined, unlisted: undefined },
        ),
        0,
        nodes,
      ),
    },
    {
      passive: undefined,
      keepSlowNodes: undefined,
      uplinks: undefined,
      clockRates: undefined,
      misconfigured: undefined,
      wire: undefined,
      knet: undefined,
      rings: undefined,
      rest: undefined,
    },
  )(value, '')
  if (scenario.workload.safe && scenario.engine !== 'ring')
    throw new DataError('workload.safe', 'needs the engine ring')
  if (scenario.workload.shortcuts !== undefined && scenario.engine !== 'ring')
    throw new DataError('workload.shortcuts', 'needs the engine ring')
  if (scenario.workload.promiseGapMs !== undefined && scenario.engine !== 'node')
    throw new DataError('workload.promiseGapMs', 'needs the engine node')
  if (scenario.wire !== undefined && isTapped(scenario))
    throw new DataError('wire', 'a legacy wire generation has no fast path, and no faults or triggers by packet')
  const { replicas } = scenario.workload
  if (replicas?.committed && !replicas.majority)
    throw new DataError('workload.replicas.committed', 'needs the majority')
  for (const field of ['diskMs', 'agreed', 'reads', 'readers'] as const) {
    if (replicas?.[field] !== undefined && !replicas.committed)
      throw new DataError(`workload.replicas.${field}`, 'needs replicas that acknowledge on commit')
  }
  return scenario
}
