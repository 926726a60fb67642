// What a node reports about its host to the ring, whether or not a replica runs there. In: the report. Out: a short
// text, which travels in the cmap message (cmap.ts) and which clients read from the statistics map.

/** A hidden key of the statistics map. It has one line for each ring member with a report: its id and the text. */
export const HOST_REPORTS_KEY = 'stats.srp.host_reports'
/** A hidden key of the statistics map: the daemon's state directory, which holds the host's marker. */
export const STATE_DIR_KEY = 'stats.srp.state_dir'
/** A hidden key of the statistics map: 1 if this node has an address beyond loopback, and authenticates no packets. */
export const OPEN_RING_KEY = 'stats.srp.open_ring'
/** With this bound, the reports of the largest ring fit into one value of the map. */
export const HOST_REPORT_LENGTH_MAX = 30

export interface HostReport {
  /** The package version of the daemon or embedded node. */
  readonly version: string
  /** The highest feature level of that release. */
  readonly supportedLevel: number
  /** True if the host may have a state of the coordination services on disk. */
  readonly hasStoredState: boolean
  /** A filter of the names of applications whose state an embedded node has found at its start. */
  readonly replicas?: string | undefined
  /** True if the host stores no application beyond `replicas`. In the text, that field then ends with a dot. */
  readonly isComplete?: boolean | undefined
}

export function hostReportText({ version, supportedLevel, hasStoredState, replicas, isComplete }: HostReport): string {
  const last = ` ${replicas ?? ''}${isComplete ? '.' : ''}`.trimEnd()
  return `${hasStoredState ? 1 : 0} ${supportedLevel} ${version}`.slice(0, HOST_REPORT_LENGTH_MAX - last.length) + last
}

/** Parses the value of HOST_REPORTS_KEY. Later releases may append fields to a line. */
export function parseHostReports(text: string): ReadonlyMap<number, HostReport> {
  return new Map(
    Array.from(
      text.matchAll(/^(\d+) ([01]) (\d+) (\S+)(?: ([\w-]*)(\.)?)?/gm),
      ([, nodeId, stored, level, version = '', replicas, dot]) => [
        Number(nodeId),
        {
          version,
          supportedLevel: Number(level),
          hasStoredState: stored === '1',
          ...(replicas && { replicas }),
          ...(dot && { isComplete: true }),
        },
      ],
    ),
  )
}
