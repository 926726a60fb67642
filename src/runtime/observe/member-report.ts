// What a node tells the others about itself for `corosync-explain health`. It travels as JSON between releases, so
// fields may be added, but never change their meaning. It contains no key, no digest of one, and no text of a file
// that the parser has refused.

export interface MemberReport {
  /**
   * The settings that should be equal on all nodes. The name and addresses of a listed node are one setting, with a
   * digest or ANY_VALUE as its value. Absent if they do not fit into a report.
   */
  readonly settings?: Readonly<Record<string, string>> | undefined
  readonly file: FileState
  /** The knet links to members that are down or lose packets. */
  readonly links: readonly TroubledLink[]
  /** The numbers of the redundant rings that are FAULTY. */
  readonly faultyRings: readonly number[]
  /** The time since this node's quorum device last polled. Absent if it never has. */
  readonly devicePollAgeMs?: number | undefined
  /** Whether this host can connect to corosync-qnetd. Absent if there is none, or the inspection was late. */
  readonly reachesArbiter?: boolean | undefined
  /** A folder or file of the replicated state that cannot be written. */
  readonly unwritableFolder?: string | undefined
  /** True if the model of the availability manager does not say how a lost node is stopped. */
  readonly lacksFencing?: boolean
  /** Why the coordination server or the state directory is unwell. Absent if the daemon could not tell in time. */
  readonly problems?: readonly string[] | undefined
  /** The other faults of its host. Absent in the reports of 0.5.0, like the fields below. */
  readonly faults?: readonly HostFault[] | undefined
  /** The knet links to members that are up, but have failed repeatedly in the last minutes. */
  readonly flappingLinks?: readonly TroubledLink[] | undefined
  /** The members whose unicast packets or full multicast frames have not arrived, despite pings. */
  readonly unheard?: readonly number[] | undefined
  /** The nodes that this one has seen crash repeatedly. They do not know it themselves. */
  readonly crashLoops?: readonly number[] | undefined
  /** The address at which this host has reached corosync-qnetd. */
  readonly arbiterAddress?: string | undefined
  /** True if corosync-qnetd has an address of this host. */
  readonly hostsArbiter?: boolean | undefined
  /** The coordination services that have no data, and have had no client on this host. */
  readonly unusedServices?: readonly string[] | undefined
  /** True if services fail over in this cluster. */
  readonly hasFailover?: boolean | undefined
  /** The services that fail over, run on this node, and could run on no other one now. Absent if unknown. */
  readonly soleServices?: readonly string[] | undefined
}

export const FULL_VOLUME: HostFault = {
  status: 'warning',
  kind: 'storage',
  summary: 'the volume of the stored state is full or nearly so',
  remedy: 'free space or inodes there before you restart any node',
}

/** The part of a report that comes from the replicas and the availability manager of a node. */
export type ServiceReport = Pick<
  MemberReport,
  'hasFailover' | 'lacksFencing' | 'faults' | 'soleServices' | 'unusedServices'
> & {
  /** The directories of the applications' replicas. They are inspected, and not sent. */
  readonly replicaFolders?: readonly string[]
}

/** A finding of the health check that a node has worded itself. */
export interface HostFault {
  readonly status: 'critical' | 'warning' | 'unknown'
  readonly kind: 'address' | 'failover' | 'program' | 'storage'
  readonly summary: string
  readonly remedy: string
  /** Set if it is about the whole cluster, so that several nodes may report it. */
  readonly isShared?: boolean
}

const FAULT_STATUSES: readonly string[] = ['critical', 'warning', 'unknown']

/** An embedded node lists a node, but may know it under another address than its peers do. */
export const ANY_VALUE = '*'
/** The first character of a value that is only a digest. */
export const DIGEST_MARK = '#'

/** `none` is for an embedded node, which never reloads. */
export type FileState =
  | { readonly state: 'same' | 'none' | 'unknown' | 'invalid' }
  | {
      readonly state: 'differs'
      /** The first few differences, of `count`. */
      readonly changes: readonly FileChange[]
      readonly count: number
      readonly needsRestart: boolean
    }

export interface FileChange {
  readonly name: string
  /** Each is absent if the setting is not set there. */
  readonly inUse?: string | undefined
  readonly inFile?: string | undefined
}

export interface TroubledLink {
  readonly nodeId: number
  readonly link: number
  /** The share of lost pings in thousandths; absent if the link is down. */
  readonly loss?: number | undefined
}

/** Returns undefined unless the text is a report. */
export function parseMemberReport(text: string): MemberReport | undefined {
  try {
    const report = JSON.parse(text) as MemberReport
    const { settings = {}, file, links, faultyRings, problems = [], unwritableFolder = '' } = report
    const { faults = [], flappingLinks = [], unusedServices = [], soleServices = [] } = report
    const { unheard = [], crashLoops = [] } = report
    if (!faults.every(({ status }) => FAULT_STATUSES.includes(status))) return undefined
    const texts = [...Object.values(settings), ...problems, unwritableFolder, file.state]
    texts.push(report.arbiterAddress ?? '')
    texts.push(...unusedServices, ...soleServices, ...faults.flatMap(one => [one.kind, one.summary, one.remedy]))
    if (file.state === 'differs')
      texts.push(...file.changes.flatMap(one => [one.name, one.inUse ?? '', one.inFile ?? '']))
    const ofLinks = links.concat(flappingLinks).flatMap(({ nodeId, link, loss = 0 }) => [nodeId, link, loss])
    const numbers = [...faultyRings, ...ofLinks, ...unheard, ...crashLoops]
    const lists = [problems, faultyRings, flappingLinks, unusedServices, soleServices, unheard, crashLoops]
    return lists.every(Array.isArray) && texts.every(one => typeof one === 'string') && numbers.every(Number.isFinite)
      ? report
      : undefined
  } catch {
    return undefined
  }
}
