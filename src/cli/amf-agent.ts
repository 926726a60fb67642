// `corosync-amf agent`: this node's availability agent, which the daemon starts as a child process
// (daemon/availability-agent.ts). It loads amf.conf into the cluster unless the cluster already has a model, and runs
// this node's components until SIGTERM or until the daemon exits. In: amf.conf. Out: log lines, to the daemon or the
// terminal; an exit status.

import { hostname } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import type { LogLevel } from '../base/log-types.js'
import { readLimitedFileSync } from '../base/sys/limited-file.js'
import { readNodeKeys } from '../connection/core/nodelist/node-keys.js'
import { type AgentInput, type AgentNotice, REPORT_REQUEST } from '../daemon/availability-agent.js'
import { amfFilePath } from '../engine/config/index.js'
import { ComponentCleanups } from '../failover/agent/components/component-cleanups.js'
import { cleanUpLeftovers, cleanUpUnknownHolds } from '../failover/agent/guard/leftovers.js'
import { guardOf } from '../failover/agent/guard/process-guard.js'
import { SYSTEM_HOST } from '../failover/agent/host/system-host.js'
import { RingChangeTime } from '../failover/agent/leases/lease-times.js'
import { type AmfListener, amfServiceOf } from '../failover/agent/manager-service.js'
import { reportModelFile } from '../failover/agent/model-file.js'
import { loadAmfModel } from '../failover/agent/model-source.js'
import { hostClock } from '../failover/agent/processes/host-clock.js'
import { usualAgentSocket } from '../failover/agent/registration/component-connection.js'
import { followReadings } from '../failover/agent/reporting/readings.js'
import { availabilityReport } from '../failover/agent/reporting/report.js'
import type { Availability } from '../failover/api.js'
import { AmfManager } from '../failover/manager/manager.js'
import { stopTimeOf } from '../failover/manager/times.js'
import type { Cluster } from '../node/cluster/cluster.js'
import { findStopVerdicts } from '../node/cluster/restart-check.js'
import { serviceReport } from '../node/health/replicas.js'
import { connect } from '../node/startup/connect.js'
import { isDivergedError } from '../replication/majority/halt-errors.js'
import { holdAgentReplicas } from './services/agent-replicas.js'
import type { Terminal } from './tool.js'

const AWAKE_MS = 500
const WAIT_MS = 1000

type Say = (level: LogLevel, message: string) => void

/** Resolves with the exit status after the agent has stopped all its components. */
export async function amfAgent(terminal: Terminal): Promise<number> {
  const say: Say = (level, message) => {
    if (process.send === undefined) terminal.err(message)
    else if (process.connected) process.send({ level, message } satisfies AgentNotice, () => {})
    else terminal.out(message)
  }
  const cluster = await connect({ log: ({ level, message }) => say(level, message) })
  const asked = new Promise<0>(resolve => {
    for (const signal of ['SIGTERM', 'SIGINT'] as const) process.on(signal, () => resolve(0))
  })
  const lost = new Promise<1>(resolve => {
    cluster.once('end', () => resolve(1))
    process.once('disconnect', () => resolve(1))
  })
  const service = amfServiceOf(cluster)
  const reading = followReadings(service)
  cluster.context.availabilityReading = reading
  process.on('message', (message: AgentInput) => {
    if (message === REPORT_REQUEST)
      process.send?.({ report: { ...availabilityReport(service), metrics: reading() } } satisfies AgentNotice)
    else if ('question' in message) void answer(cluster, message.question, message.stopOf)
    else if ('routes' in message) service.stopNotices.setRoutes(message.routes)
    else if ('stopNotice' in message) service.stopNotices.received(Buffer.from(message.stopNotice, 'hex'))
  })
  const times = new RingChangeTime(cluster)
  // Send periodic heartbeats, so that a hung agent is killed and the daemon starts a new one.
  const awake = setInterval(() => {
    const { hangMs } = times
    guardOf(SYSTEM_HOST).killUnlessAwake(hostClock() + hangMs)
    if (process.connected)
      process.send?.({ hangMs, stopMs: stopTimeOf(service.manager.catalog) } satisfies AgentNotice, () => {})
  }, AWAKE_MS)
  let availability: Availability | undefined
  const run = async () => {
    availability = await open(cluster, say)
    // Apply the ring's timeouts only after opening, because loading a large state may stall this process beyond the
    // lease.
    times.follow().catch(() => {})
    return Promise.race([asked, lost])
  }
  try {
    return await Promise.race([asked, lost, run()])
  } finally {
    // An agent that is still waiting for a model has started no components.
    await availability?.close()
    await cluster.close()
    clearInterval(awake)
    if (process.connected) process.disconnect()
  }
}

/** After an error, the daemon's time limit ends its wait. */
async function answer(cluster: Cluster, question: number, stopOf: number | undefined): Promise<void> {
  const found = stopOf === undefined ? serviceReport(cluster) : await findStopVerdicts(cluster, stopOf).catch(() => {})
  if (found && process.connected) process.send?.({ question, answer: found } satisfies AgentNotice, () => {})
}

/** Waits until the cluster's model includes this node, then starts the agent. */
async function open(cluster: Cluster, say: Say): Promise<Availability> {
  const leftovers = new ComponentCleanups(SYSTEM_HOST, words => say('warning', `Availability agent: ${words}.`))
  const cleaning = cleanUpLeftovers(SYSTEM_HOST, cluster, leftovers)
  const service = amfServiceOf(cluster)
  let stopping: Promise<unknown> = cleaning
  // As in `AmfAgent`, which cannot open without a replica.
  const diverged = (): void => {
    stopping = stopping
      .then(() => cleanUpUnknownHolds(SYSTEM_HOST, cluster, leftovers, async () => ({ isComponentHeld: () => false })))
      .catch(({ message }: Error) => leftovers.warn(message))
  }
  const listener: AmfListener = { changed() {}, activeChanged() {}, diverged }
  service.listen(listener)
  try {
    return await openInModel(cluster, say, leftovers, cleaning)
  } catch (error) {
    // The load may fail before the listeners are notified.
    if (isDivergedError(error as Error)) diverged()
    throw error
  } finally {
    service.unlisten(listener)
    if (stopping !== cleaning) await stopping
  }
}

async function openInModel(
  cluster: Cluster,
  say: Say,
  leftovers: ComponentCleanups,
  cleaning: Promise<unknown>,
): Promise<Availability> {
  await holdAgentReplicas(cluster)
  const service = amfServiceOf(cluster)
  service.replica.keepRunning()
  const file = amfFilePath({ read: readLimitedFileSync, environment: process.env })
  const own = readModel(file, say)
  if (own === undefined) while (service.manager.state === undefined) await wait()
  else if (!(await service.loadWhenQuorate(own, 'file'))) {
    const advice = `copy the current file to this node, or apply this one with 'corosync-amf load ${file}'`
    say('warning', `${file} differs from the applications that the cluster runs, and was not loaded: ${advice}.`)
  }
  reportModelFile(SYSTEM_HOST, service, file, line => say('warning', line)).catch(({ message }: Error) =>
    say('error', `Cannot watch ${file}: ${message}.`),
  )
  const names = await ownNames(cluster)
  for (let isFirst = true; ; isFirst = false) {
    const nodes = service.manager.state?.model.nodes ?? []
    const node = nodes.find(({ clusterNode }) => names.includes(clusterNode))
    if (node !== undefined) {
      await service.whileStopping(() => ({ node: node.name, components: leftovers.components }), cleaning)
      return cluster.availability({ node: node.name, socket: usualAgentSocket() })
    }
    const others = nodes.map(({ clusterNode }) => clusterNode).join(', ')
    const words = `This node, ${names.join(' or ')}, runs no components: the applications name the nodes ${others}.`
    if (isFirst) say('notice', words)
    await cleaning
    await cleanUpUnknownHolds(SYSTEM_HOST, cluster, leftovers, async () =>
      AmfManager.contextOf(await service.sync()),
    ).catch(({ message }: Error) =>
      leftovers.warn(`cannot check for components left running by maintenance mode: ${message}`),
    )
    // A model loaded later may include this node.
    await wait()
  }
}

/** Pauses for WAIT_MS, without keeping the process alive. */
function wait(): Promise<void> {
  return pause(WAIT_MS, undefined, { ref: false })
}

function readModel(file: string, say: Say): ReturnType<typeof loadAmfModel> | undefined {
  try {
    return loadAmfModel(file)
  } catch (error) {
    say('error', `${(error as Error).message}. This node uses the applications that other nodes load into the cluster.`)
    return undefined
  }
}

/** This node's name and address in the nodelist, and its host names. */
async function ownNames(cluster: Cluster): Promise<readonly string[]> {
  const own = (await readNodeKeys(cluster.cmap)).find(keys => keys.get('nodeid') === cluster.nodeId)
  const names = [own?.get('name'), own?.get('ring0_addr'), hostname(), hostname().split('.')[0]]
  return [...new Set(names.filter(name => typeof name === 'string'))]
}
