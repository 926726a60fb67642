// Builds a model from the text of amf.conf. In: text. Out: the model, or all problems with their line numbers. Checks
// that span several objects are in check-model.ts.

import { checkAmfModel } from './check-model.js'
import { COMPONENT_TYPES, readComponentSetup, readStandbyCheck, readTimeouts } from './component-types.js'
import { readClusterFencing, readNodeFencing } from './fencing-keys.js'
import { type AmfObject, AmfSyntaxError, parseAmf } from './grammar.js'
import {
  type AmfApplication,
  type AmfModel,
  type AmfNode,
  COMPONENT_CAPABILITIES,
  type CommandName,
  type Component,
  type ComponentCommand,
  type ComponentServiceInstance,
  ERROR_RECOVERIES,
  type ErrorRecovery,
  type Healthcheck,
  type RedundancyModel,
  type ServiceGroup,
  type ServiceInstance,
  type ServiceUnit,
} from './model.js'
import { adviceOnModel } from './model-advice.js'
import { readNotify } from './notify-keys.js'
import { type AmfProblem, ObjectReader } from './object-reader.js'
import { readShortForm } from './short-form.js'
import { warnOfUnusedKeys } from './unused-keys.js'

export type AmfReading =
  | { readonly model: AmfModel; readonly warnings: readonly AmfProblem[] }
  | { readonly problems: readonly AmfProblem[] }

const REDUNDANCY_MODELS: readonly RedundancyModel[] = ['2n', 'nplusm', 'nway', 'nwayactive', 'noredundancy']
/** The misspelling of `no_recommendation` that openais used. */
const OLD_RECOVERY = 'no_recomondation'

const COMMANDS: readonly (readonly [CommandName, string])[] = [
  ['instantiate', 'Instantiate'],
  ['terminate', 'Terminate'],
  ['cleanup', 'Cleanup'],
  ['startMonitor', 'AmStart'],
  ['stopMonitor', 'AmStop'],
]

const STARTUP_MS = 5000
/** Defaults for the restart and failover limits. */
const LIMIT_MS = 60_000
const LIMIT_MAX = 3
const ADJUST_AFTER_MS = 60_000
const ANSWER_MS = 10_000
const COMMAND_MS = 10_000
const HEALTHCHECK_KEY_BYTES_MAX = 32

/** Parses amf.conf. `text` must have normalized whitespace and line endings (see base/wire/text-file.ts). */
export function readAmfModel(text: string): AmfReading {
  try {
    return readAmfTree(parseAmf(text))
  } catch (error) {
    if (!(error instanceof AmfSyntaxError)) throw error
    const { line, message, help } = error
    return { problems: [{ line, message, help }] }
  }
}

export function readAmfTree(file: AmfObject): AmfReading {
  const problems: AmfProblem[] = []
  const warnings: AmfProblem[] = []
  const reader = new ObjectReader(file, problems, warnings)
  const isLong = file.objects.some(object => /^saf/i.test(object.class))
  const models = isLong ? reader.objects('safAmfCluster', readCluster) : [readShortForm(reader, defaultModel())]
  reader.finish()
  const [model] = models
  if (models.length !== 1 || (!isLong && model?.applications.length === 0)) {
    const message = isLong ? 'the file has no cluster, or several' : 'the file has no service and no cluster'
    reader.report(message, `write ${isLong ? '' : 'service = NAME {, or '}one safAmfCluster = NAME {`)
  }
  if (model !== undefined && problems.length === 0) problems.push(...checkAmfModel(model))
  if (model === undefined || problems.length > 0) return { problems }
  return { model, warnings: [...warnings, ...adviceOnModel(model)] }
}

/** The default type of component service instances and components. */
const DEFAULT_TYPE = 'work'

/** Returns a model with one object of each class and all defaults. Throws a RangeError for an unknown capability. */
export function defaultModel(capability = 'x_active_or_y_standby'): AmfModel {
  const reading = readAmfModel(`safAmfCluster = cluster {
safAmfNode = node {
}
safApp = application {
safSg = group {
saAmfSGRedundancyModel = noredundancy
safSu = unit {
saAmfSUHostedByNode = node
safComp = component {
saAmfCompCategory = sa_aware
saAmfCompCapability = ${capability}
saAmfCompInstantiateCmd = /program
saAmfCompCsTypes {
${DEFAULT_TYPE}
}
}
}
}
safSi = instance {
safCsi = part {
saAmfCSTypeName = ${DEFAULT_TYPE}
}
}
}
}`)
  if ('problems' in reading) throw new RangeError(reading.problems[0]?.message)
  return reading.model
}

/** The directory for relative command paths: the `clccli_path` of the innermost object that sets one. */
type CommandFolder = string | undefined

function readCluster(reader: ObjectReader): AmfModel {
  // This key is accepted and ignored, as in openais.
  reader.text('saAmfClusterClmCluster')
  return {
    name: reader.name,
    startupTimeoutMs: reader.whole('saAmfClusterStartupTimeout', STARTUP_MS) || STARTUP_MS,
    nodes: reader.objects('safAmfNode', readNode),
    applications: reader.objects('safApp', readApplication),
    ...readClusterFencing(reader),
    ...readNotify(reader),
  }
}

function readNode(reader: ObjectReader): AmfNode {
  const node = {
    name: reader.name,
    clusterNode: reader.text('saAmfNodeClmNode') ?? reader.name,
    unitFailovers: readLimit(reader, 'saAmfNodeSuFailOverProb', 'saAmfNodeSuFailoverMax'),
    isRepaired: reader.flag('saAmfNodeAutoRepair', true),
    rebootsOnInstantiationFailure: reader.flag('saAmfNodeRebootOnInstantiationFailure', false),
    rebootsOnTerminationFailure: reader.flag('saAmfNodeRebootOnTerminationFailure', false),
    ...readNodeFencing(reader),
  }
  warnOfUnusedKeys(reader, 'node', node)
  return node
}

function readLimit(reader: ObjectReader, within: string, max: string): AmfNode['unitFailovers'] {
  return { withinMs: reader.whole(within, LIMIT_MS), max: reader.whole(max, LIMIT_MAX) }
}

function readApplication(reader: ObjectReader): AmfApplication {
  const folder = reader.text('clccli_path')
  const groups = reader.objects('safSg', group => readGroup(group, folder))
  // `safCSType` objects are informational and are ignored.
  reader.objects('safCSType', type => type.all('safAmfCSAttrName'))
  const instances = reader.objects('safSi', instance => readInstance(instance, groups))
  return {
    name: reader.name,
    groups: groups.map(group => withGroupLimits(group, instances, (message, help) => reader.warn(message, help))),
    instances,
  }
}

function readGroup(reader: ObjectReader, outer: CommandFolder): ServiceGroup {
  const folder = reader.text('clccli_path') ?? outer
  const inServiceUnits = reader.whole('saAmfSGNumPrefInserviceSUs', 0) || Number.POSITIVE_INFINITY
  const retryAfterMs = reader.whole('retry_after', 0, 1)
  const group = {
    name: reader.name,
    redundancy: reader.word('saAmfSGRedundancyModel', REDUNDANCY_MODELS, undefined),
    activeUnits: reader.whole('saAmfSGNumPrefActiveSUs', 1, 1),
    standbyUnits: reader.whole('saAmfSGNumPrefStandbySUs', 1),
    inServiceUnits,
    assignedUnits: reader.whole('saAmfSGNumPrefAssignedSUs', 0) || inServiceUnits,
    maxActive: reader.whole('saAmfSGMaxActiveSIsperSUs', 0) || Number.POSITIVE_INFINITY,
    maxStandby: reader.whole('saAmfSGMaxStandbySIsperSUs', 0) || Number.POSITIVE_INFINITY,
    componentRestarts: readLimit(reader, 'saAmfSGCompRestartProb', 'saAmfSGCompRestartMax'),
    unitRestarts: readLimit(reader, 'saAmfSGSuRestartProb', 'saAmfSGSuRestartMax'),
    isAdjusted: reader.flag('saAmfSGAutoAdjust', false),
    adjustAfterMs: reader.whole('saAmfSGAutoAdjustProb', ADJUST_AFTER_MS),
    isRepaired: reader.flag('saAmfSGAutoRepair', true),
    units: reader.objects('safSu', unit => readUnit(unit, folder)),
    ...(retryAfterMs > 0 && { retryAfterMs }),
    ...readStandbyCheck(reader),
  }
  warnOfUnusedKeys(reader, 'group', group)
  return group
}

/** A rank of 0 means unranked, and sorts last. */
function readRank(reader: ObjectReader, key: string): number {
  return reader.whole(key, 0) || Number.POSITIVE_INFINITY
}

function readUnit(reader: ObjectReader, outer: CommandFolder): ServiceUnit {
  const folder = reader.text('clccli_path') ?? outer
  const components = reader.objects('safComp', component => readComponent(component, folder))
  warnOfCount(reader, 'saAmfSUNumComponents', components.length)
  const unit = {
    name: reader.name,
    node: reader.needed('saAmfSUHostedByNode', 'which safAmfNode it runs on'),
    rank: readRank(reader, 'saAmfSURank'),
    isExternal: reader.flag('saAmfSUIsExternal', false),
    failsWhole: reader.flag('saAmfSUFailover', false),
    components,
  }
  warnOfUnusedKeys(reader, 'unit', unit)
  return unit
}

/** Warns if an optional count differs from the actual number of objects. Old files often have wrong counts. */
function warnOfCount(reader: ObjectReader, key: string, count: number): void {
  const said = reader.whole(key, count)
  if (said === count) return
  reader.warn(`${key} is ${said}, and there are ${count}`, 'correct it, or remove the line', reader.lineOf(key))
}

function readComponent(reader: ObjectReader, outer: CommandFolder): Component {
  const folder = reader.text('clccli_path') ?? outer
  const capability = reader.word('saAmfCompCapability', COMPONENT_CAPABILITIES, undefined)
  const most = capability.startsWith('x_') ? Number.POSITIVE_INFINITY : 1
  const answerMs = reader.whole('saAmfCompDefaultCallbackTimeOut', ANSWER_MS, 1)
  const component: Component = {
    name: reader.name,
    category: reader.word('saAmfCompCategory', ['sa_aware', 'proxy', 'proxied', 'local'], undefined),
    capability,
    types: reader.lines('saAmfCompCsTypes').map(({ text }) => text),
    maxActive: reader.whole('saAmfCompNumMaxActiveCsi', most, 1),
    maxStandby: reader.whole('saAmfCompNumMaxStandbyCsi', most, 1),
    recovery: readRecovery(reader),
    isRestarted: !reader.flag('saAmfCompDisableRestart', false),
    proxyInstance: reader.text('saAmfCompProxyCsi'),
    level: reader.whole('saAmfCompInstantiationLevel', 0),
    commands: readCommands(reader, folder),
    environment: readEnvironment(reader),
    healthchecks: reader.objects('safHealthcheckKey', readHealthcheck),
    callbacks: {
      terminate: reader.whole('saAmfCompTerminateCallbackTimeout', answerMs, 1),
      set: reader.whole('saAmfCompCSISetCallbackTimeout', answerMs, 1),
      remove: reader.whole('saAmfCompCSIRmvCallbackTimeout', answerMs, 1),
      quiesce: reader.whole('saAmfCompQuiescingCompleteTimeout', answerMs, 1),
    },
    attempts: {
      atOnce: reader.whole('saAmfCompNumMaxInstantiateWithoutDelay', 2, 1),
      delayed: reader.whole('saAmfCompNumMaxInstantiateWithDelay', 0),
      delayMs: reader.whole('saAmfCompDelayBetweenInstantiateAttempts', 0),
      startMonitor: reader.whole('saAmfCompNumMaxAmStartAttempt', 2, 1),
      stopMonitor: reader.whole('saAmfCompNumMaxAmStopAttempt', 2, 1),
    },
  }
  const complete = withSetup(reader, component)
  warnOfUnusedKeys(reader, 'component', complete)
  return complete
}

/** Merges the short-form keys, such as `run` and `ocf`, into a long-form component. */
function withSetup(reader: ObjectReader, component: Component): Component {
  const setup = readComponentSetup(reader, readTimeouts(reader))
  const type = COMPONENT_TYPES.find(key => reader.has(key))
  const own =
    type === undefined ? Object.keys(setup.commands) : ['instantiate', 'terminate', ...Object.keys(setup.commands)]
  for (const [name, word] of COMMANDS) {
    if (!own.includes(name) || component.commands[name] === undefined) continue
    const key = `saAmfComp${word}Cmd`
    reader.report(`${key} conflicts with ${name === 'cleanup' ? name : type}`, 'keep one of them', reader.lineOf(key))
  }
  if (type !== undefined && type !== 'run' && component.category !== 'local') {
    reader.report(`${type} is for local components`, 'write saAmfCompCategory = local', reader.lineOf(type))
  }
  const instance = type === 'ocf' && { OCF_RESOURCE_INSTANCE: component.name }
  return {
    ...component,
    ...setup,
    commands: { ...component.commands, ...setup.commands },
    environment: { ...instance, ...setup.environment, ...component.environment },
  }
}

function readRecovery(reader: ObjectReader): ErrorRecovery {
  const key = 'saAmfCompRecoveryOnError'
  const [known = 'no_recommendation'] = ERROR_RECOVERIES
  const word = reader.word(key, [...ERROR_RECOVERIES, OLD_RECOVERY], known)
  return word === OLD_RECOVERY ? known : word
}

function readCommands(reader: ObjectReader, folder: CommandFolder): Component['commands'] {
  const defaultMs = reader.whole('saAmfCompDefaultClcCliTimeout', COMMAND_MS, 1)
  const commands: Partial<Record<CommandName, ComponentCommand>> = {}
  for (const [name, word] of COMMANDS) {
    const key = `saAmfComp${word}Cmd`
    const path = reader.text(key)
    const words = reader.text(`${key}Argv`)?.split(/\s+/) ?? []
    const timeoutMs = reader.whole(`saAmfComp${word}Timeout`, defaultMs, 1)
    if (path === undefined) continue
    if (!path.startsWith('/') && folder === undefined) {
      reader.report(
        `${key} is a relative path: '${path}'`,
        'use an absolute path, or set clccli_path in an enclosing object',
      )
    }
    commands[name] = { path: path.startsWith('/') ? path : `${folder}/${path}`, arguments: words, timeoutMs }
  }
  return commands
}

function readEnvironment(reader: ObjectReader): Component['environment'] {
  const variables = reader.lines('saAmfCompCmdEnv').flatMap(({ text, line }) => {
    const equals = text.indexOf('=')
    if (equals > 0) return [[text.slice(0, equals).trimEnd(), text.slice(equals + 1).trimStart()]]
    reader.report(`'${text.replace(/[\s:].*/, ' ...')}' is not a variable assignment`, 'write NAME=VALUE', line)
    return []
  })
  return Object.fromEntries(variables)
}

function readHealthcheck(reader: ObjectReader): Healthcheck {
  if (Buffer.byteLength(reader.name) > HEALTHCHECK_KEY_BYTES_MAX) {
    reader.report(`the key '${reader.name}' is too long`, `keys have at most ${HEALTHCHECK_KEY_BYTES_MAX} bytes`)
  }
  const periodMs = reader.whole('saAmfHealthcheckPeriod', ANSWER_MS, 1)
  return { key: reader.name, periodMs, maxDurationMs: reader.whole('saAmfHealthcheckMaxDuration', periodMs, 1) }
}

function readInstance(reader: ObjectReader, groups: readonly ServiceGroup[]): ServiceInstance {
  const parts = reader.objects('safCsi', readPart)
  warnOfCount(reader, 'saAmfSINumCSIs', parts.length)
  const [only, another] = groups
  const group = reader.text('saAmfSIProtectedbySG')
  if (group === undefined && another !== undefined) {
    reader.report(
      `saAmfSIProtectedbySG is missing in safSi = ${reader.name}`,
      'the application has several service groups: specify one',
    )
  }
  const instance = {
    name: reader.name,
    group: group ?? only?.name ?? '',
    rank: readRank(reader, 'saAmfSIRank'),
    activeAssignments: reader.whole('saAmfSIPrefActiveAssignments', 1, 1),
    standbyAssignments: reader.whole('saAmfSIPrefStandbyAssignments', 1),
    parts,
    rankedUnits: Object.fromEntries(
      reader.objects('safRankedSu', unit => [unit.name, readRank(unit, 'saAmfRank')] as const),
    ),
    dependencies: reader.objects('safDepend', dependency => ({
      instance: dependency.name,
      toleranceMs: dependency.whole('saAmfToleranceTime', 0),
    })),
  }
  const redundancy = groups.find(({ name }) => name === instance.group)?.redundancy
  warnOfUnusedKeys(reader, 'instance', { ...instance, redundancy })
  return instance
}

function readPart(reader: ObjectReader): ComponentServiceInstance {
  const attributes = [...reader.namedLines('safCSIAttr')].map(([name, lines]) => [name, lines.map(({ text }) => text)])
  const dependencies = reader.lines('saAmfCsiDependencies').flatMap(({ text, line }) => {
    const [, name] = /^saAmfCSIDependency\s*=\s*(\S.*)$/.exec(text) ?? []
    if (name === undefined) reader.report(`'${text}' is not a dependency`, 'write saAmfCSIDependency = NAME', line)
    return name ?? []
  })
  return {
    name: reader.name,
    type: reader.needed('saAmfCSTypeName', 'which type of components it is for'),
    attributes: Object.fromEntries(attributes),
    dependencies,
  }
}

// Resolves a contradiction in the N+M groups of files that were written for openais. It required the assignment limits
// of a component, but applied only those of the group, so such files say 1 for components that take several
// assignments. In: a group and the application's instances. Out: the group with usable limits, and warnings.

/** Replaces a component's limits of 1 with the group's, but only if an instance could otherwise never be active. */
function withGroupLimits(
  group: ServiceGroup,
  instances: readonly ServiceInstance[],
  warn: (message: string, help: string) => void,
): ServiceGroup {
  const { redundancy, maxActive, maxStandby, activeUnits } = group
  if (redundancy !== 'nplusm' || maxActive === 1 || !Number.isFinite(maxActive)) return group
  const protectedInstances = instances.filter(instance => instance.group === group.name)

  function isBottleneck(component: Component, unit: ServiceUnit): boolean {
    const { capability, category, types } = component
    if (category !== 'sa_aware' || !capability.startsWith('x_') || component.maxActive !== 1) return false
    const providers = unit.components.filter(other => other.types.some(type => types.includes(type)))
    const served = protectedInstances.filter(({ parts }) => parts.some(({ type }) => types.includes(type)))
    return providers.length === 1 && served.length > activeUnits
  }

  function adjusted(component: Component, unit: ServiceUnit): Component {
    if (!isBottleneck(component, unit)) return component
    warn(
      `saAmfSGMaxActiveSIsperSUs = ${maxActive} overrides the limit of 1 of component ${component.name} in ${unit.name}, as in openais`,
      'raise saAmfCompNumMaxActiveCsi and saAmfCompNumMaxStandbyCsi, or lower the limit of the group to 1',
    )
    return { ...component, maxActive, maxStandby: component.maxStandby === 1 ? maxStandby : component.maxStandby }
  }

  const units = group.units.map(unit => ({ ...unit, components: unit.components.map(each => adjusted(each, unit)) }))
  return { ...group, units }
}
