// Where the library's own remarks about a cluster go: the `log` that the program gave when it started or connected. In:
// remarks. Out: log records like those of the engine.

import type { LogLevel } from '../../base/log-types.js'
import type { LogRecord } from '../../runtime/log/record.js'
import type { Cluster } from '../cluster.js'

export type ProgramLog = (record: LogRecord) => void

const logs = new WeakMap<Cluster, ProgramLog>()

export function keepLog(cluster: Cluster, log: ProgramLog | undefined): void {
  if (log !== undefined) logs.set(cluster, log)
}

export function remark(cluster: Cluster, level: LogLevel, message: string): void {
  logs.get(cluster)?.({ timeMs: Date.now(), level, subsystem: 'CPG', message })
}
