// `corosync-amf load`: checks a file against this host and the nodelist before it stops any service. In: the path, the
// cluster. Out: warnings, a refusal, or what the new model does.

import { resolve } from 'node:path'
import { CsError } from '../base/cs-errors.js'
import { escapeControls } from '../base/printable.js'
import { ClusterError, quorumFailureOf } from '../connection/core/errors.js'
import { readNodeKeys } from '../connection/core/nodelist/node-keys.js'
import { fixedInterfaces, type HostNetwork, newAddresses } from '../engine/config/amf/check-addresses.js'
import { checkHost, textOf } from '../engine/config/amf/check-host.js'
import type { RunAgent } from '../engine/config/amf/check-resource-agents.js'
import { type AmfModel, allComponents, type FloatingAddress } from '../engine/config/amf/model.js'
import { withProbeDefaults } from '../engine/config/amf/named-monitors.js'
import { isProbed } from '../engine/config/amf/probe-default.js'
import { parseIp } from '../engine/config/ip.js'
import { isOnAnotherHost } from '../failover/agent/addresses/address-duplicates.js'
import { managerChanges } from '../failover/agent/manager-changes.js'
import { type AmfService, amfServiceOf, COPY_WAIT_MS } from '../failover/agent/manager-service.js'
import { loadAmfModel } from '../failover/agent/model-source.js'
import type { Availability } from '../failover/api.js'
import { type AmfOverview, nameInDn, type ServiceInstanceInfo } from '../failover/manager/explanations/overview.js'
import { Maintenance } from '../failover/manager/maintenance.js'
import { AmfManager } from '../failover/manager/manager.js'
import { Catalog, unitDnOf } from '../failover/manager/model/catalog.js'
import { differingFiles, digestOf } from '../failover/manager/model/model-copies.js'
import { missingCopiesText } from '../failover/manager/model/required-copies.js'
import { hasOrders } from '../failover/manager/progress.js'
import type { Cluster } from '../node/cluster/cluster.js'
import { HOST_FILES, hostInterfaces } from '../runtime/executive/host.js'
import { killLines } from './amf-kills.js'
import { warnOfHotStandbysOnPair } from './amf-pair.js'
import { tryPrograms } from './amf-program-trials.js'
import { type TrialOutcome, tryMonitors } from './amf-trials.js'
import { type AgentResults, agentReplayer, agentRunner } from './run-agent.js'
import { Failure, type Terminal } from './tool.js'

const PROGRAM = 'corosync-amf'
const MS_PER_S = 1000
const EFFECTS = ['restarted', 'stopped', 'suspended', 'retried', 'updated', 'added', 'removed'] as const

export interface LoadRequest {
  readonly file: string
  /** Load the file even if the checks find problems. */
  readonly isForced: boolean
  readonly isDryRun: boolean
  /** How long to wait for the restarts; 0: not at all. */
  readonly timeoutS: number
  /** The limit for the trials of monitors and programs. Their time counts towards `timeoutS`. */
  readonly trialTimeoutS: number
}

export async function loadModelFile(
  cluster: Cluster,
  availability: Availability,
  { file, isForced, isDryRun, timeoutS, trialTimeoutS }: LoadRequest,
  terminal: Terminal,
): Promise<void> {
  const path = resolve(file)
  const warn = (line: string): void => terminal.err(`${PROGRAM}: warning: ${line}`)
  const model = loadAmfModel(path, warn)
  const service = amfServiceOf(cluster)
  await service.checkFencing(model, line => warn(`${file}: ${line}`))
  await warnOfHotStandbysOnPair(cluster, terminal, model)
  const names = await service.lookUpNames(model, line => warn(`${path}: ${line}`))
  const current = (await service.sync()).state?.model
  await checkCopies(service, model, file, isDryRun ? warn : undefined)
  const nodelist = (await readNodeKeys(cluster.cmap)).flatMap(keys => [...keys.values()])
  const network = { interfaces: fixedInterfaces(current, hostInterfaces()), nodelist }
  const addresses = newAddresses(model, current, script => textOf(script, HOST_FILES.read))
  const taken = (await Promise.all(addresses.map(address => conflictsOf(address, warn)))).flat()
  const results: AgentResults = new Map()
  const findings = [
    ...findingsOf(model, network, agentRunner(results)),
    ...taken,
    ...(await unknownNodes(cluster, model, current)),
  ]
  // On a ring without authentication, any host may have chosen the parameters of the current model.
  const runCurrent = (service.accepted.isRingOpen ? agentReplayer : agentRunner)(results)
  const before = current === undefined || findings.length === 0 ? [] : findingsOf(current, network, runCurrent)
  for (const finding of findings) warn(`${file}: ${finding}`)
  // Scripts rely on the exit status for the long-form files of earlier releases, which have no built-in address.
  const isShort = /^\s*service\s*=/m.test(Buffer.from(HOST_FILES.read(path)).toString().replaceAll('\0', ''))
  const hasAddress = allComponents(model).some(({ address }) => address !== undefined)
  const mayRefuse = (isShort || hasAddress) && !isForced
  const refused = (): Failure => {
    const text = `${PROGRAM}: ${file} was not loaded, and nothing has changed. Correct it, or use --force`
    return new Failure(text + copiesAdvice(service, model))
  }
  if (mayRefuse && findings.some(finding => !before.includes(finding))) throw refused()
  if (current === undefined) {
    if (!isDryRun) await service.replace(model, names)
    if (!isDryRun) await awaitFirstCopies(service, file)
    return terminal.out(`${file} ${isDryRun ? 'would be' : 'is in force as'} the first configuration of this cluster.`)
  }
  const preview = await availability.previewModel(model)
  const context = AmfManager.contextOf(service.manager)
  const refusal = context && new Maintenance(context).modelRefusal(model)
  if (refusal !== undefined) throw new Failure(`${PROGRAM}: ${file} was not loaded: ${refusal}`)
  if (preview.blockedBy !== undefined && !isForced) {
    const advice = 'Resolve that first, or use --force to have it applied afterwards'
    throw new Failure(`${PROGRAM}: ${file} was not loaded, and nothing has changed: ${preview.blockedBy}. ${advice}`)
  }
  const catalog = new Catalog(withProbeDefaults(model, names.lookups))
  const began = performance.now()
  const msLeftOf = (limitS: number): number => Math.max(0, Math.round(limitS * MS_PER_S - (performance.now() - began)))
  const judge = ({ failures, warnings }: TrialOutcome, refuses: boolean): void => {
    for (const line of [...warnings, ...failures]) warn(escapeControls(`${file}: ${line}`))
    if (refuses && failures.length > 0) throw refused()
  }
  if (!isDryRun) {
    judge(await tryMonitors(service, catalog, preview.updated, trialTimeoutS * MS_PER_S), mayRefuse)
    // In the long form too, because a program that does not register would end the load with exit status 1 anyway.
    judge(await tryPrograms(service, model, msLeftOf(trialTimeoutS)), !isForced)
  }
  const remainingMs = msLeftOf(timeoutS)
  const earlier = await availability.state()
  if (!isDryRun) await service.replace(model, names)
  if (!preview.isChanged) return terminal.out(`the cluster already runs the applications of ${file}`)
  for (const effect of EFFECTS) {
    const names = preview[effect].map(dn => `${nameInDn(dn)} of ${nameInDn(unitDnOf(dn))}`)
    if (names.length > 0) terminal.out(escapeControls(`To be ${effect}: ${names.join(', ')}.`))
  }
  const affected = [...preview.restarted, ...preview.stopped, ...preview.suspended, ...preview.retried]
  const probed = new Set(preview.added.filter(dn => findsCopies(catalog, dn)).map(nameInDn))
  if (probed.size > 0)
    terminal.out(escapeControls(`To be stopped first, if started by hand: ${[...probed].join(', ')}.`))
  const calm = affected.length > 0 || probed.size > 0 ? '' : ` Nothing ${isDryRun ? 'would be' : 'is'} restarted.`
  if (isDryRun) return terminal.out(`${file} can be loaded.${calm} This was a dry run.`)
  if (timeoutS === 0 || preview.blockedBy !== undefined)
    return terminal.out(`${file} was accepted. ${PROGRAM} status shows if it is still waiting.`)
  const groups = new Set(EFFECTS.flatMap(effect => preview[effect]).map(groupDnOf))
  const unobserved = (cause: Error): never => {
    const reason = quorumFailureOf(cause) === undefined ? cause.message : 'this node has lost the quorum'
    throw new Failure(`${PROGRAM}: ${file} was accepted, but its result is unknown: ${reason}`)
  }
  const isDone = await completion(service, groups, remainingMs).catch(unobserved)
  const later = await availability.state().catch(unobserved)
  const kills = killLines(eventsSince(earlier, later), groups)
  if (later.pendingModel !== undefined) {
    const pending = `${PROGRAM}: ${file} was accepted, but is not in force yet: ${later.pendingModel}`
    throw new Failure([pending, ...kills].join('\n'))
  }
  if (digestOf((await service.sync().catch(unobserved)).state!.model) !== digestOf(model))
    throw new Failure(`${PROGRAM}: ${file} was replaced by a later load`)
  const activations = activationLines(earlier, later)
  for (const line of activations) terminal.out(escapeControls(line))
  const problems = [
    ...failuresSince(earlier, later, groups),
    ...kills,
    ...(isDone ? [] : [`Components are still starting or stopping after ${timeoutS} s.`]),
  ]
  if (problems.length > 0)
    throw new Failure([`${PROGRAM}: ${file} is in force, but:`, ...problems].map(escapeControls).join('\n'))
  terminal.out(`${file} is in force.${activations.length > 0 ? '' : calm} Keep amf.conf the same on all nodes.`)
  for (const instance of inactiveInstances(later, groups)) warn(escapeControls(inactiveLine(instance)))
}

/** One line for each instance of both states that has gained an active unit. */
export function activationLines(earlier: AmfOverview, later: AmfOverview): readonly string[] {
  const known = earlier.applications.flatMap(({ instances }) => instances)
  return later.applications
    .flatMap(({ instances }) => instances)
    .flatMap(({ dn, name, active }) => {
      const before = known.find(each => each.dn === dn)?.active
      if (before === undefined || active.every(unit => before.includes(unit))) return []
      const past = before.length > 0 ? `was active on ${before.join(', ')}` : 'had no active unit'
      return `Instance ${name} is now active on ${active.join(', ')}; it ${past}.`
    })
}

function findsCopies({ components, units }: Catalog, dn: string): boolean {
  const { component, unitDn } = components.get(dn)!
  return component.monitor !== undefined && isProbed(component, units.get(unitDn)!.unit)
}

function groupDnOf(dn: string): string {
  return dn.slice(dn.indexOf('safSg='))
}

/** Waits until the model is in force, and the nodes have carried out all orders for these groups. */
async function completion(service: AmfService, groups: ReadonlySet<string>, timeoutMs: number): Promise<boolean> {
  for await (const { state } of managerChanges(service, AbortSignal.timeout(timeoutMs))) {
    if (state !== undefined && state.next === undefined && !hasOrders(state, groups)) return true
  }
  return false
}

function eventsSince(earlier: AmfOverview, later: AmfOverview): AmfOverview['events'] {
  const last = earlier.events.at(-1)?.number ?? 0
  return later.events.filter(({ number }) => number > last)
}

/** The failures of these groups between two states, unless a retry has made up for them. */
function failuresSince(earlier: AmfOverview, later: AmfOverview, groups: ReadonlySet<string>): readonly string[] {
  const events = eventsSince(earlier, later).filter(({ name, isBad }) => isBad && groups.has(groupDnOf(name)))
  const served = earlier.applications.flatMap(({ instances }) => instances).filter(({ active }) => active.length > 0)
  const down = inactiveInstances(later, groups).filter(({ dn }) => served.some(each => each.dn === dn))
  if (down.length === 0 && !events.some(({ what }) => what === 'failed_over')) return []
  return [...new Set(events.map(({ text }) => text)), ...down.map(inactiveLine)]
}

function inactiveInstances({ applications }: AmfOverview, groups: ReadonlySet<string>): readonly ServiceInstanceInfo[] {
  return applications.flatMap(({ dn, instances }) =>
    instances.filter(({ group, active }) => active.length === 0 && groups.has(`safSg=${group},${dn}`)),
  )
}

function inactiveLine({ name }: ServiceInstanceInfo): string {
  return `Instance ${name} has no active unit (${PROGRAM} explain ${name}).`
}

async function conflictsOf(address: FloatingAddress, warn: (line: string) => void): Promise<readonly string[]> {
  const ip = parseIp(address.ip)!.text
  if (hostInterfaces().some(each => parseIp(each.address)?.text === ip))
    return [`this host already has the floating address ${ip}, so the service would not start (use a free address)`]
  try {
    return (await isOnAnotherHost(address))
      ? [`another host already has the floating address ${ip} (use a free address)`]
      : []
  } catch (error) {
    warn(`cannot check whether another host has ${ip}: ${(error as Error).message}`)
    return []
  }
}

function findingsOf(model: AmfModel, network: HostNetwork, runAgent: RunAgent): readonly string[] {
  return checkHost(model, { ...HOST_FILES, runAgent }, network).map(({ message, help }) => `${message} (${help})`)
}

/**
 * Warns about nodes that are missing from the nodelist. Nodes of the current model are exempt, because a node may also
 * go by its host name, which only that host knows.
 */
async function unknownNodes(
  cluster: Cluster,
  model: AmfModel,
  current: AmfModel | undefined,
): Promise<readonly string[]> {
  const listed = (await readNodeKeys(cluster.cmap)).flatMap(keys =>
    [keys.get('name') ?? [], keys.get('ring0_addr') ?? []].flat(),
  )
  const known = [...listed, ...(current?.nodes.map(({ clusterNode }) => clusterNode) ?? [])]
  const unknown = listed.length === 0 ? [] : model.nodes.filter(({ clusterNode }) => !known.includes(clusterNode))
  return unknown.map(
    ({ clusterNode }) => `the node '${clusterNode}' is not in the nodelist (it has ${listed.join(', ')})`,
  )
}

// On a ring without authentication, `corosync-amf load` needs the file on the nodes. In: the new model. Out: a failure
// that names the nodes without it. `--force` cannot help, because those nodes would start nothing.

/** `warn` is set for a dry run, which previews a file before it is copied. */
async function checkCopies(
  service: AmfService,
  model: AmfModel,
  file: string,
  warn: ((line: string) => void) | undefined,
): Promise<void> {
  try {
    await service.checkCopies(model)
  } catch (error) {
    if (!(error instanceof ClusterError) || error.number !== CsError.INVALID_PARAM) throw error
    const reason = escapeControls(error.message)
    if (warn === undefined)
      throw new Failure(`corosync-amf: ${file} was not loaded, and nothing has changed: ${reason}`)
    warn(`${file}: ${reason}`)
  }
}

/** The nodes report their files only once the cluster has a model. */
async function awaitFirstCopies(service: AmfService, file: string): Promise<void> {
  if (!service.accepted.isRingOpen) return
  let lacking: readonly number[] = []
  for await (const { state } of managerChanges(service, AbortSignal.timeout(COPY_WAIT_MS))) {
    if (state === undefined) continue
    lacking = differingFiles(state)
    const hasReported = (id: number): boolean =>
      state.copies?.some(each => each.kind === 'file' && each.nodeId === id) === true
    if (lacking.length === 0 && service.replica.cluster.members.every(hasReported)) return
  }
  const reason = missingCopiesText(lacking.map(id => `node id ${id}`))
  if (reason !== undefined)
    throw new Failure(`corosync-amf: ${file} is the first configuration of this cluster, but ${reason}`)
}

/** Empty unless a refused model is already the amf.conf of a node. */
function copiesAdvice({ manager }: AmfService, model: AmfModel): string {
  const copies = manager.state?.copies?.filter(({ kind, digest }) => kind === 'file' && digest === digestOf(model))
  if (!copies?.length) return ''
  const ids = copies.map(({ nodeId }) => nodeId).sort((a, b) => a - b)
  return `. It is also the amf.conf of node ${ids.join(', ')}: restore that, or a restart of all nodes may load it`
}
