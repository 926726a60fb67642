// corosync-node: an embedded node as a program of its own, without root, a daemon or a configuration file. In: options
// and signals. Out: the log on standard error, one line on standard output when it is ready, and an exit status.

import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { disk } from '../base/sys/disk.js'
import { withDiskPool } from '../base/sys/disk-pool.js'
import { optimiseSooner, preferQuickCompiler, prepareQuickCompiler } from '../base/sys/jit.js'
import { tuneForMemory } from '../base/sys/memory-tuning.js'
import { memoryOf } from '../connection/core/node-memory.js'
import { settledWithin } from '../connection/core/validation/wait-options.js'
import { loadedReplicas } from '../coordination/service/service-replica.js'
import { setHostSettings } from '../node/access/node-listing.js'
import type { Cluster } from '../node/cluster/cluster.js'
import { NotAMemberError } from '../node/membership/errors.js'
import type { LogRecord } from '../runtime/log/record.js'
import { launchStandalone, lockStateDirectory, restoreStandalone } from './standalone/launch.js'
import { NODE_PROGRAM, NODE_USAGE, parseStandaloneOptions, type StandaloneOptions } from './standalone/options.js'
import { ServiceLog } from './standalone/service-log.js'
import { reportToSystemd } from './standalone/systemd.js'
import type { Terminal } from './tool.js'

/** A check of readiness takes CPU time from the start, so the pauses grow. */
const POLL_MS = { first: 50, last: 400 }
/** When a node that is not ready says why: first, and then again. */
const REPORT_MS = { first: 2000, later: 30_000 }
/** How long a start may continue after a signal. It may be waiting for a hung disk. */
const LATE_START_MS = 4000
/** On a hung disk, the exit releases the lock instead. */
const UNLOCK_MS = 2000

/** Notices that other lines repeat, or that say nothing about a node without peers. */
const ROUTINE = /^(Service engine|Initializing transport|Sync |Completed service|A new membership)|ring of its own/

type NodeLog = (record: Pick<LogRecord, 'level' | 'message' | 'code'>) => void

export async function standaloneNode(args: readonly string[], terminal: Terminal): Promise<number> {
  try {
    const warn = (message: string): void => terminal.err(`${NODE_PROGRAM}: warning: ${message}`)
    const options = parseStandaloneOptions(args, { variables: process.env, warn })
    if (options === 'help') {
      terminal.out(NODE_USAGE)
      return 0
    }
    if ('setAside' in options) {
      const { setStateAside } = await import('./standalone/set-aside.js')
      terminal.out(await setStateAside(options.setAside))
    } else await withDiskPool(() => runLocked(options, terminal))
    return 0
  } catch (error) {
    terminal.err(`${NODE_PROGRAM}: ${failureText(error as Error)}`)
    return 1
  }
}

async function runLocked(options: StandaloneOptions, terminal: Terminal): Promise<void> {
  const lock = await lockStateDirectory(options)
  try {
    if (options.backupFile === undefined) await runUntilStopped(options, terminal)
    else terminal.out(await restoreStandalone(options.backupFile, options))
  } finally {
    const release = lock.release()
    await Promise.race([release, settledWithin(UNLOCK_MS, release)]).finally(() => disk.abandon())
  }
}

function failureText(error: Error): string {
  // The checks that are shared with `corosync-services serve` name that program.
  if (!(error instanceof NotAMemberError) || error.isSuperseded) return error.message.replace(/^corosync-\w+: /, '')
  const fact = error.wasRemoved
    ? 'was removed from the cluster'
    : 'is not in the stored node list, which wins over --nodes'
  const keepId = `to keep its id, run 'corosync-services node add ${error.nodeId} HOST', and start it again`
  return `node ${error.nodeId} ${fact}. To use this host again, run '${NODE_PROGRAM} --set-aside', and add it as a new node; ${keepId}`
}

async function runUntilStopped(options: StandaloneOptions, terminal: Terminal): Promise<void> {
  let cluster: Cluster | undefined
  const print = (level: string, message: string): void =>
    terminal.err(`${new Date().toISOString()} ${level}: ${message}`)
  const isUsed = (service: string): boolean =>
    (cluster && loadedReplicas(cluster).get(service)?.identity?.isUsed) === true
  const services = new ServiceLog(print, isUsed)
  process.once('exit', () => services.flush())
  const log: NodeLog = ({ level, message, code }) => {
    if (level === 'notice' && options.node.logLevel === 'notice' && ROUTINE.test(message)) return
    // The error at the exit repeats this, with advice for the command line.
    if (code === 'node_stops') return
    if (options.node.logLevel === 'notice') services.write(level, message)
    else print(level, message)
  }
  const stop = new AbortController()
  const stopped = once(stop.signal, 'abort')
  const exitIfStarting = (): void => {
    if (cluster !== undefined) return
    terminal.err(`${NODE_PROGRAM}: stopped before the node had started`)
    process.exit(1)
  }
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP']) process.on(signal, () => stop.abort())
  stopped.then(() => setTimeout(exitIfStarting, LATE_START_MS).unref())
  setHostSettings(options.shared)
  cluster = await launchStandalone(options, log, stop.signal).catch(error => {
    if (error === stop.signal.reason) return undefined
    throw error
  })
  if (cluster === undefined) return
  optimiseSooner()
  prepareQuickCompiler('services')
  tuneForMemory(memoryOf(cluster).bytes, cluster.engine !== 'dgram')
  let failure: Error | undefined
  cluster.once('end', error => {
    failure = error
    stop.abort()
  })
  try {
    const warn = (message: string): void => log({ level: 'warning', message })
    reportToSystemd(cluster.health, stop.signal, warn).catch(error =>
      warn(`Cannot report to systemd: ${error.message}`),
    )
    if (await becomesReady(cluster, stop.signal, log)) terminal.out(readyLine(cluster, options))
    preferQuickCompiler('services')
    await stopped
  } finally {
    await cluster.close().finally(() => services.flush())
  }
  if (failure !== undefined) throw failure
}

async function becomesReady(cluster: Cluster, signal: AbortSignal, log: NodeLog): Promise<boolean> {
  let reportAt = performance.now() + REPORT_MS.first
  for (let ms = POLL_MS.first; !signal.aborted; await pause(ms), ms = Math.min(1.5 * ms, POLL_MS.last)) {
    const { isOk, reasons } = await cluster.health.readiness()
    if (isOk) return true
    if (performance.now() < reportAt) continue
    reportAt = performance.now() + REPORT_MS.later
    log({ level: 'notice', message: `Node ${cluster.nodeId} is waiting: ${reasons.join('; ')}.` })
  }
  return false
}

function readyLine({ nodeId, listenAddress }: Cluster, { node }: StandaloneOptions): string {
  const places = `${listenAddress ? `${listenAddress} and ` : ''}${node.listen.socket}`
  return `ready: node ${nodeId} serves clients at ${places}, and stores its state in ${node.stateDir}`
}
