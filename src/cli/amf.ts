// corosync-amf: manages application failover (docs/reference/availability.md). It shows what runs where, explains why,
// and runs administrative commands. In: options. Out: text or JSON; an exit status.

import { escapeControls, printableJson } from '../base/printable.js'
import { NoQuorumError } from '../connection/core/errors.js'
import { amfServiceOf } from '../failover/agent/manager-service.js'
import { type Availability, findName, type NameUse } from '../failover/api.js'
import type { AmfOperation } from '../failover/manager/administration.js'
import { possibleCopiesOf } from '../failover/manager/copies/run-state.js'
import { unstoppableCopiesOf } from '../failover/manager/copies/unstoppable.js'
import { type AmfOverview, nameInDn } from '../failover/manager/explanations/overview.js'
import type { AvailabilityCheck } from '../failover/manager/explanations/problems.js'
import { AmfManager } from '../failover/manager/manager.js'
import { awaitsAbsentNode, groupsOf } from '../failover/manager/progress.js'
import { isNamedBy } from '../failover/manager/swap-target.js'
import type { Cluster } from '../node/cluster/cluster.js'
import { runCheck } from './amf-check.js'
import { withManager, withStartingManager } from './amf-connection.js'
import { killLines } from './amf-kills.js'
import { availabilityLines, localTime } from './amf-lines.js'
import { cancellationSettled, cancelledGroups, endSettled, failedGroups, unconfirmedLines } from './amf-maintenance.js'
import { getopt, wholeNumber } from './getopt.js'
import { resultUnlessLate } from './time-limit.js'
import { Failure, statusOf, type Terminal } from './tool.js'

const PROGRAM = 'corosync-amf'
const SCHEMA = 'corosync-amf/1'
const TIMEOUT_S = 60
const TIMEOUT_MAX_S = 86_400
const MS_PER_S = 1000
/** The time that a command may take beyond its timeout: to connect, to wait for a quorum, and to check a file. */
const OVERRUN_S = 30
/** After this time, `maintenance` says what it waits for. */
const SILENT_S = 5
/** The number of past events that `watch` prints first, plus one. */
const EARLIER_EVENTS = 11

const USAGE = `usage: ${PROGRAM} [status] [--json]     show what runs where
       ${PROGRAM} explain [--json] NAME  explain the state of NAME, what blocks it, and what to do next
       ${PROGRAM} check [--json] [--timeout SECONDS] [SERVICE]
                                          report problems; exit with 0 (ok), 1 (warning), 2 (critical) or 3 (unknown)
       ${PROGRAM} watch                 print recent events, then follow new ones until interrupted
       ${PROGRAM} OPERATION [--timeout SECONDS] NAME
       ${PROGRAM} load [--dry-run] [--force] [--timeout SECONDS] FILE
                                          apply another amf.conf; only changed components are restarted
       ${PROGRAM} agent                 run the applications of this node (started by corosync)

operations:
  lock, unlock          take NAME out of service, so that other units take over; or return it to service
  shutdown              lock NAME after its units have finished their current work
  lock-instantiation    stop the processes of a locked NAME; unlock-instantiation starts them
  restart               restart the processes of NAME
  repair                re-enable a unit or node that was disabled after failures
  swap NAME [TARGET]    move a service instance to its standby, or to the node or unit TARGET
  adjust                move the assignments of a service group to its highest-ranked units
  maintenance on|off    leave the service NAME, or all, running and unmanaged while corosync restarts; or adopt it
  confirm-down          confirm that a lost node is powered off or runs nothing, so that other nodes take over

NAME is an unambiguous short name, such as web, or a distinguished name, such as safSu=a,safSg=web,safApp=shop.
An operation waits for completion for at most SECONDS (default ${TIMEOUT_S}; 0: only until it is accepted).

exit status: 0; 1 after an error, if a stop needed SIGKILL, or if the state may be out of date`

type Order = (availability: Availability, name: string, target: string | undefined) => Promise<boolean>

const ORDERS: Readonly<Record<string, Order>> = {
  lock: (availability, name) => availability.lock(name),
  unlock: (availability, name) => availability.unlock(name),
  shutdown: (availability, name) => availability.shutdown(name),
  'lock-instantiation': (availability, name) => availability.lockInstantiation(name),
  'unlock-instantiation': (availability, name) => availability.unlockInstantiation(name),
  restart: (availability, name) => availability.restart(name),
  repair: (availability, name) => availability.repair(name),
  swap: (availability, name, to) => availability.swap(name, { to }),
  'confirm-down': (availability, name) => availability.confirmDown(name),
  'maintenance on': (availability, name) => availability.beginMaintenance(name),
  'maintenance off': (availability, name) => availability.endMaintenance(name),
  adjust: (availability, name) => availability.adjust(name),
}

/** The operations that stop components. */
const MOVES: readonly AmfOperation[] = ['lock', 'shutdown', 'lock-instantiation', 'restart', 'swap', 'adjust']

export async function amfTool(args: readonly string[], terminal: Terminal): Promise<number> {
  if (args[0] === 'agent' && args.length === 1) {
    const { amfAgent } = await import('./amf-agent.js')
    return statusOf(amfAgent(terminal), terminal)
  }
  return statusOf(run(args, terminal), terminal)
}

interface Request {
  readonly command: string | undefined
  readonly name: string | undefined
  readonly json: boolean
  readonly isForced: boolean
  readonly isDryRun: boolean
  readonly target: string | undefined
  readonly timeoutS: number | undefined
  /** The part of the timeout that was spent before the command was accepted. */
  readonly waitedMs?: number
}

async function run(args: readonly string[], terminal: Terminal): Promise<number> {
  const { options, operands } = getopt(PROGRAM, args, {
    short: 'h',
    long: { help: 'h', json: 'json', force: 'force', 'dry-run': 'dry-run' },
    longWithArgument: ['timeout'],
  })
  let json = false
  let timeoutS: number | undefined
  for (const { name, value } of options) {
    if (name === '?') throw new Failure(`${value}\n${USAGE}`)
    if (name === 'h') {
      terminal.out(USAGE)
      return 0
    }
    if (name === 'json') json = true
    if (name !== 'timeout') continue
    timeoutS = wholeNumber(value, 0, TIMEOUT_MAX_S)
    if (timeoutS === undefined) throw wrongUse(`--timeout must be 0 to ${TIMEOUT_MAX_S} seconds, not '${value}'`)
  }
  const target = operands[0] === 'swap' ? operands[2] : undefined
  const isDryRun = options.some(option => option.name === 'dry-run')
  const [command, name, ...others] = operands.length === 1 && operands[0] === 'status' ? [] : joinMode(operands)
  const extra = others[target === undefined ? 0 : 1]
  const request = {
    command,
    name,
    target,
    isDryRun,
    json,
    timeoutS,
    isForced: options.some(option => option.name === 'force'),
  }
  if (extra !== undefined) throw wrongUse(`unexpected argument: '${extra}'`)
  checkRequest(request)
  if (command === 'check')
    return runCheck(() => withManager(cluster => check(cluster, name, terminal)), request, terminal)
  const running = connectAndPerform(request, terminal)
  if (command === undefined || command === 'explain' || command === 'watch') return running
  const limitS = (timeoutS || TIMEOUT_S) + OVERRUN_S
  const status = await resultUnlessLate(limitS * MS_PER_S, running)
  if (status !== undefined) return status
  throw new Failure(`${PROGRAM}: the result of ${command} is unknown: the cluster has not replied within ${limitS} s`)
}

async function check(cluster: Cluster, name: string | undefined, terminal: Terminal): Promise<AvailabilityCheck> {
  const result = await (await cluster.availability()).check(name)
  await (await import('./amf-pair.js')).warnOfHotStandbysOnPair(cluster, terminal)
  return result
}

async function connectAndPerform(request: Request, terminal: Terminal): Promise<number> {
  if (request.command === 'maintenance off') {
    const timeoutMs = (request.timeoutS ?? TIMEOUT_S) * MS_PER_S
    await withStartingManager(
      (cluster, waitedMs) => perform(cluster, { ...request, waitedMs }, terminal),
      timeoutMs,
      terminal,
    )
  } else await withManager(cluster => perform(cluster, request, terminal))
  return 0
}

/** `maintenance on` and `maintenance off` are commands of two words. */
function joinMode(operands: readonly string[]): readonly string[] {
  const [command, mode, ...others] = operands
  if (command !== 'maintenance') return operands
  if (mode !== 'on' && mode !== 'off') throw wrongUse('maintenance needs on or off')
  return [`${command} ${mode}`, ...others]
}

function checkRequest({ command, name, json, timeoutS, isForced, isDryRun }: Request): void {
  const isOrder = command !== undefined && Object.hasOwn(ORDERS, command)
  if (command !== undefined && !['explain', 'check', 'watch', 'load'].includes(command) && !isOrder) {
    throw wrongUse(`unknown command: '${command}'`)
  }
  const needsName = isOrder ? !command.startsWith('maintenance ') : command === 'explain'
  if (needsName && name === undefined) throw wrongUse(`${command} needs a name`)
  if (command === 'load' && name === undefined) throw wrongUse('load needs a file')
  if (command === 'watch' && name !== undefined) throw wrongUse(`unexpected argument: '${name}'`)
  if (timeoutS !== undefined && !isOrder && command !== 'check' && command !== 'load')
    throw wrongUse('--timeout is for operations only')
  if (isDryRun && command !== 'load') throw wrongUse('--dry-run is for load only')
  if (isForced && command !== 'load') throw wrongUse('--force is for load only')
  if (json && command !== undefined && command !== 'explain' && command !== 'check')
    throw wrongUse(`${command} has no --json`)
}

function wrongUse(message: string): Failure {
  return new Failure(`${PROGRAM}: ${message}\n${USAGE}`)
}

async function perform(cluster: Cluster, request: Request, terminal: Terminal): Promise<void> {
  const { command, name, json, timeoutS = TIMEOUT_S } = request
  const availability = await cluster.availability()
  if (command === 'watch') await watch(availability, terminal)
  else if (command === 'load')
    await (await import('./amf-load.js')).loadModelFile(
      cluster,
      availability,
      { ...request, file: name!, timeoutS, trialTimeoutS: timeoutS || TIMEOUT_S },
      terminal,
    )
  else if (command !== undefined && command !== 'explain') await give(cluster, availability, request, terminal)
  else if (name === undefined) {
    await show(local => availability.state({ local }), json, availabilityLines, terminal)
  } else {
    const explain = async (local: boolean) => ({ explanation: await availability.explain(name, { local }) })
    await show(explain, json, ({ explanation }) => explanation.map(withLocalTimes), terminal)
  }
}

/** Prints the state. Without quorum, prints this node's local copy and fails with the reason why it may be stale. */
async function show<Data extends object>(
  ask: (local: boolean) => Promise<Data>,
  json: boolean,
  linesOf: (data: Data) => Iterable<string>,
  terminal: Terminal,
): Promise<void> {
  let doubt: string | undefined
  const data = await ask(false).catch(error => {
    if (!(error instanceof NoQuorumError)) throw error
    doubt = error.reason
    return ask(true)
  })
  if (json) terminal.out(printableJson({ schema: SCHEMA, ...data }, 2))
  else for (const line of linesOf(data)) terminal.out(escapeControls(line))
  if (doubt !== undefined) throw new Failure(`${PROGRAM}: this may be out of date: ${doubt}`)
}

async function give(cluster: Cluster, availability: Availability, request: Request, terminal: Terminal): Promise<void> {
  const before = await availability.state()
  const name = request.name ?? before.dn
  const began = performance.now()
  // With a timeout of 0, the command does not wait for its completion, but still for its acceptance.
  if (request.timeoutS) availability.moveWaitMs = request.timeoutS * MS_PER_S
  for (const line of copyWarnings(cluster, request.command!, name)) terminal.err(escapeControls(line))
  availability.onNotice = line => terminal.out(escapeControls(line))
  const isChanged = await ORDERS[request.command!]!(availability, name, request.target)
  const waitedMs = (request.waitedMs ?? 0) + Math.round(performance.now() - began)
  await awaitResult(cluster, availability, { ...request, name, before, isChanged, waitedMs }, terminal).catch(error => {
    if (!(error instanceof NoQuorumError)) throw error
    throw new Failure(`${PROGRAM}: the command was accepted, but its result is unknown: this node has lost the quorum`)
  })
}

interface AcceptedRequest extends Request {
  readonly name: string
  readonly before: AmfOverview
  readonly isChanged: boolean
}

async function awaitResult(
  cluster: Cluster,
  availability: Availability,
  request: AcceptedRequest,
  terminal: Terminal,
): Promise<void> {
  const { command, name, before, isChanged, timeoutS = TIMEOUT_S, waitedMs = 0 } = request
  const last = lastEvent(before)
  if (!isChanged) terminal.out(`${command} ${name}: already in that state`)
  // The confirmation may complete a load that removes the node.
  const isWholeCluster = command === 'confirm-down' && before.pendingModel !== undefined
  const subject = subjectOf(cluster, command!, isWholeCluster ? before.dn : name)
  const explain = async (dn = subject): Promise<readonly string[]> =>
    (await availability.explain(dn)).map(withLocalTimes).map(escapeControls)
  if (command === 'unlock' && isChanged) {
    const { state, catalog } = await amfServiceOf(cluster).sync()
    const units = groupsOf(catalog!, findName(catalog!, name, 'unlock')).flatMap(group => group.units)
    const absent = units.filter(({ nodeDn }) => state!.nodes.get(nodeDn)!.owner === undefined)
    for (const node of new Set(absent.map(({ unit }) => escapeControls(unit.node))))
      terminal.err(`${PROGRAM}: warning: node ${node} has no agent, so a copy started there by hand is not stopped`)
  }
  let isExplained = false
  if (command === 'maintenance off') {
    const { state } = await amfServiceOf(cluster).sync()
    // The missing node may be fenced before the timeout, so the administrator must know now.
    isExplained = awaitsAbsentNode(state!, subject)
    if (isExplained) for (const line of await explain()) terminal.out(line)
  }
  if (timeoutS === 0) return
  const service = amfServiceOf(cluster)
  const cancelled = command === 'maintenance on' ? cancelledGroups(service, subject, before) : []
  const settled = (signal: AbortSignal): Promise<boolean> => {
    if (command === 'maintenance off') return endSettled(service, subject, signal)
    if (cancelled.length > 0) return cancellationSettled(service, subject, cancelled, signal)
    return availability.settled(subject, { signal })
  }
  const signal = AbortSignal.timeout(Math.max(0, timeoutS * MS_PER_S - waitedMs))
  if (command!.startsWith('maintenance ') && !isExplained && timeoutS > SILENT_S) {
    const isPrompt = await settled(AbortSignal.timeout(SILENT_S * MS_PER_S))
    if (!isPrompt) for (const line of await explain()) terminal.out(line)
  }
  const isDone = await settled(signal)
  const after = await availability.state()
  const events = after.events.filter(({ number }) => number > last)
  // A repair only ends the manager's doubt about a copy, so it is for the monitor to say that the copy has stopped.
  const copies = command === 'repair' ? possibleCopies(cluster) : []
  for (const { text, what, name: dn } of events)
    if (what !== 'administered' && !(what === 'terminated' && copies.includes(dn))) terminal.out(escapeControls(text))
  const kills = killLines(events, movedGroups(cluster, command!, name)).map(escapeControls)
  const lines = [...kills, ...(await explain())]
  const hasFailed =
    events.some(({ what }) => what === 'instantiation_failed' || what === 'termination_failed') ||
    (command === 'swap' && isChanged && !hasMoved(cluster, request, after))
  if (isDone && hasFailed && (command === 'swap' || command === 'restart')) {
    throw new Failure([`${PROGRAM}: ${command} ${name} has failed`, ...lines].join('\n'))
  }
  const failed = command === 'maintenance off' ? failedGroups(service, subject, events) : []
  if (isDone && failed.length > 0) {
    const summary = `${PROGRAM}: maintenance mode is off, but ${failed.map(nameInDn).join(', ')} has failed`
    // The explanation of a whole cluster or application names no cause.
    const { groups } = service.manager.catalog!
    const causes = await Promise.all(failed.flatMap(dn => groups.get(dn)!.instances).map(({ dn }) => explain(dn)))
    throw new Failure([escapeControls(summary), ...causes.flat()].join('\n'))
  }
  if (isDone && kills.length > 0)
    throw new Failure([`${PROGRAM}: ${command} ${name} needed a forced stop`, ...lines].join('\n'))
  if (isDone) {
    if (command === 'maintenance off' && isChanged) terminal.out('Maintenance mode has ended.')
    if (cancelled.length > 0) terminal.out('Maintenance mode continues: its end was cancelled.')
    const unconfirmed = unconfirmedLines(service, cancelled).map(escapeControls)
    if (unconfirmed.length > 0) return terminal.out(unconfirmed.join('\n'))
    const isDetailed = command!.startsWith('maintenance ') || events.some(event => copies.includes(event.name))
    for (const line of isDetailed ? lines : [lines[0]!]) terminal.out(line)
    return
  }
  const late = `${PROGRAM}: ${command} ${name} was accepted, but has not completed after ${timeoutS} s`
  throw new Failure([late, ...lines].join('\n'))
}

/** The entity to wait for and explain. `explain` accepts more names than a command, so it may find one ambiguous. */
function subjectOf(cluster: Cluster, command: string, name: string): string {
  const catalog = amfServiceOf(cluster).manager.catalog!
  try {
    return findName(catalog, name, 'explain')
  } catch {
    return findName(catalog, name, command === 'repair' ? 'repaired' : (command.split(' ')[0] as NameUse))
  }
}

/** The target of a swap may be lost before it is active, so that the service returns, or moves to a third node. */
function hasMoved(cluster: Cluster, { name, before, target }: AcceptedRequest, after: AmfOverview): boolean {
  const catalog = amfServiceOf(cluster).manager.catalog!
  const dn = findName(catalog, name, 'swap')
  const activeIn = ({ applications }: AmfOverview): readonly string[] =>
    applications.flatMap(({ instances }) => instances.find(each => each.dn === dn)?.active ?? [])
  const { units } = groupsOf(catalog, dn)[0]!
  return units
    .filter(each => target === undefined || isNamedBy(each, target))
    .some(({ unit }) => activeIn(after).includes(unit.name) && !activeIn(before).includes(unit.name))
}

function possibleCopies(cluster: Cluster): readonly string[] {
  const context = AmfManager.contextOf(amfServiceOf(cluster).manager)!
  return possibleCopiesOf(context, [...context.catalog.components.values()]).map(({ dn }) => dn)
}

/** These copies refuse no move, but the service may be about to start beside one. */
function copyWarnings(cluster: Cluster, command: string, name: string): readonly string[] {
  const context = AmfManager.contextOf(amfServiceOf(cluster).manager)!
  return movedGroups(cluster, command, name)
    .flatMap(dn => context.catalog.groups.get(dn)!.units)
    .filter(unit => unstoppableCopiesOf(context, unit).length > 0)
    .map(
      ({ unit }) =>
        `${PROGRAM}: warning: node ${unit.node} may have a copy that the manager cannot stop (${PROGRAM} explain ${unit.name})`,
    )
}

/** The groups whose components the command may stop. */
function movedGroups(cluster: Cluster, command: string, name: string): readonly string[] {
  const move = MOVES.find(each => each === command)
  const catalog = amfServiceOf(cluster).manager.catalog!
  return move === undefined ? [] : groupsOf(catalog, findName(catalog, name, move)).map(({ dn }) => dn)
}

/** The number of the latest event, or 0. */
function lastEvent({ events }: AmfOverview): number {
  return events.at(-1)?.number ?? 0
}

async function watch(availability: Availability, terminal: Terminal): Promise<void> {
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(signal, () => availability.close())
  let last: number | undefined
  for await (const state of availability.changes()) {
    // Start with the most recent events, which explain the current state.
    last ??= state.events.at(-EARLIER_EVENTS)?.number ?? 0
    for (const { number, at = new Date(), text } of state.events) {
      if (number > last) terminal.out(`${localTime(at)}  ${escapeControls(text)}`)
    }
    last = Math.max(last, lastEvent(state))
  }
}

/** Converts the ISO 8601 timestamps in an explanation to local time. */
function withLocalTimes(line: string): string {
  return line.replace(/\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ/g, time => localTime(new Date(time)))
}
