// Checks a model for dangling references, dependency cycles, and components that lack the capability their group
// requires. In: a model, from a file or a client. Out: problems.

import { builtInMonitor } from './component-types.js'
import { checkFloatingAddresses } from './floating-address.js'
import {
  type AmfApplication,
  type AmfModel,
  type AmfNode,
  allUnits,
  type Component,
  type ComponentCapability,
  type RedundancyModel,
  type ServiceGroup,
  type ServiceInstance,
  type ServiceUnit,
} from './model.js'
import { isOrdinaryExitCode, MONITOR_KEYS, type MonitorSettings, STOPPED_CODES_HELP } from './monitor-keys.js'
import type { AmfProblem } from './object-reader.js'
import { cannotFail, reasonNotToProbe } from './probe-default.js'

/**
 * The component capabilities that each redundancy model requires. A group without standby units also accepts
 * active-only components.
 */
const NEEDED: Readonly<Record<RedundancyModel, readonly ComponentCapability[] | 'any' | 'standby'>> = {
  '2n': 'standby',
  nplusm: 'standby',
  nway: ['x_active_and_y_standby'],
  nwayactive: ['x_active', '1_active'],
  noredundancy: 'any',
}
const WITHOUT_STANDBY: readonly ComponentCapability[] = ['x_active', '1_active']
const FENCE_ACTIONS: readonly string[] = ['reboot', 'off']

/** `isStoppedCode`: the narrower rule of an earlier release. */
export function checkAmfModel(model: AmfModel, isStoppedCode?: (code: number) => boolean): readonly AmfProblem[] {
  const nodes = new Set(model.nodes.map(({ name }) => name))
  const ofApplications = model.applications.flatMap(application => [...problemsOf(application, nodes)])
  return [
    ...model.nodes.flatMap(node => [...fencingProblems(node)]),
    ...ofApplications,
    ...checkFloatingAddresses(model),
    ...checkMonitors(model, isStoppedCode),
  ]
}

function* fencingProblems({ name, fence, watchdog }: AmfNode): Generator<AmfProblem> {
  for (const [key, path] of [
    ['fence', fence?.path],
    ['watchdog', watchdog?.device],
  ]) {
    if (path?.startsWith('/') === false) yield problem(`${key} of node ${name} is '${path}'`, 'write an absolute path')
  }
  for (const [key, value] of Object.entries(fence?.parameters ?? {})) {
    // Fence actions must stop the node. An action such as `status` would succeed while the node keeps running.
    if ((key === 'action' || key === 'option') && !FENCE_ACTIONS.includes(value)) {
      yield problem(`${key}=${value} does not stop node ${name}`, 'write action=reboot or action=off')
    }
    if (`${key}${value}`.includes('\n'))
      yield problem(`${key} in the fence of node ${name} has a line break`, 'remove it')
  }
}

function* problemsOf(application: AmfApplication, nodes: ReadonlySet<string>): Generator<AmfProblem> {
  for (const group of application.groups) {
    for (const { name, node, components } of group.units) {
      if (!nodes.has(node)) yield dangling(`safSu = ${name}`, 'saAmfSUHostedByNode', 'safAmfNode', node)
      for (const component of components) yield* capabilityProblems(component, group)
      for (const component of components) yield* userProblems(component)
    }
  }
  yield* proxyProblems(application)
  for (const instance of application.instances) yield* instanceProblems(instance, application)
  const links = application.instances.map(({ name, dependencies }) => [name, dependencies.map(each => each.instance)])
  yield* circleProblems('safSi', new Map(links as [string, string[]][]))
}

function* userProblems(component: Component): Generator<AmfProblem> {
  const { name, user, category, commands } = component
  if (user === undefined) return
  if (!/^[^\s:-][^\s:]*$/.test(user)) {
    yield problem(`'${user}' in component ${name} is not a user name`, 'write one name or id, such as user = redis')
  }
  if (category !== 'local' || commands.instantiate === undefined || builtInMonitor(component) !== undefined) {
    const help = 'user is for local components with run or start; resource agents and units have settings of their own'
    yield problem(`component ${name} cannot have a user`, help)
  }
}

function* capabilityProblems({ name, capability }: Component, group: ServiceGroup): Generator<AmfProblem> {
  const needed = NEEDED[group.redundancy]
  const isFit =
    needed === 'any' ||
    (needed === 'standby'
      ? group.standbyUnits === 0 || !WITHOUT_STANDBY.includes(capability)
      : needed.includes(capability))
  if (isFit) return
  const words = typeof needed === 'string' ? 'one with a standby' : needed.join(' or ')
  yield problem(
    `safComp = ${name} is ${capability}, which does not fit ${group.redundancy} of safSg = ${group.name}`,
    `this redundancy model needs ${words}`,
  )
}

/**
 * Checks that each proxied component names an existing component service instance; the component active for it is the
 * proxy.
 */
function* proxyProblems({ name: application, groups, instances }: AmfApplication): Generator<AmfProblem> {
  const parts = instances.flatMap(instance =>
    instance.parts.flatMap(({ name }) => [name, `safCsi=${name},safSi=${instance.name},safApp=${application}`]),
  )
  const components = groups.flatMap(({ units }) => units.flatMap(unit => unit.components))
  for (const { name, category, proxyInstance = '' } of components) {
    if (category !== 'proxied' || parts.includes(proxyInstance)) continue
    yield dangling(`safComp = ${name}`, 'saAmfCompProxyCsi', 'safCsi', proxyInstance)
  }
}

function* instanceProblems(instance: ServiceInstance, { groups, instances }: AmfApplication): Generator<AmfProblem> {
  const owner = `safSi = ${instance.name}`
  const group = groups.find(({ name }) => name === instance.group)
  if (group === undefined) {
    yield dangling(owner, 'saAmfSIProtectedbySG', 'safSg', instance.group)
    return
  }
  const types = new Set(group.units.flatMap(({ components }) => components.flatMap(component => component.types)))
  const parts = new Map(instance.parts.map(({ name, dependencies }) => [name, dependencies]))
  for (const { name, type, dependencies } of instance.parts) {
    if (!types.has(type)) {
      yield problem(
        `no component of safSg = ${group.name} supports the type '${type}' of safCsi = ${name}`,
        'add the type to saAmfCompCsTypes of a component',
      )
    }
    const missing = dependencies.find(each => !parts.has(each))
    if (missing !== undefined) yield dangling(`safCsi = ${name}`, 'saAmfCSIDependency', 'safCsi', missing)
  }
  yield* circleProblems('safCsi', parts)
  for (const unit of Object.keys(instance.rankedUnits)) {
    if (!group.units.some(({ name }) => name === unit)) yield dangling(owner, 'safRankedSu', 'safSu', unit)
  }
  for (const { instance: needed } of instance.dependencies) {
    if (!instances.some(({ name }) => name === needed)) yield dangling(owner, 'safDepend', 'safSi', needed)
  }
}

function* circleProblems(what: string, links: ReadonlyMap<string, readonly string[]>): Generator<AmfProblem> {
  const done = new Set<string>()
  for (const start of links.keys()) {
    const circle = circleFrom(start, links, done, [])
    if (circle === undefined) continue
    yield problem(`${what} objects have a dependency cycle: ${circle.join(', ')}`, 'remove one of the dependencies')
    return
  }
}

/** Finds a dependency cycle by depth-first search. `path` holds the names visited on the way to `name`. */
function circleFrom(
  name: string,
  links: ReadonlyMap<string, readonly string[]>,
  done: Set<string>,
  path: readonly string[],
): readonly string[] | undefined {
  if (path.includes(name)) return [...path.slice(path.indexOf(name)), name]
  if (done.has(name)) return undefined
  for (const next of links.get(name) ?? []) {
    const circle = circleFrom(next, links, done, [...path, name])
    if (circle !== undefined) return circle
  }
  done.add(name)
  return undefined
}

function dangling(owner: string, key: string, what: string, name: string): AmfProblem {
  return problem(
    `${key} of ${owner} refers to an unknown ${what}: '${name}'`,
    `add ${what} = ${name || 'NAME'}, or correct the name`,
  )
}

/** Problems that involve several objects have no line number. */
function problem(message: string, help: string): AmfProblem {
  return { line: 0, message, help }
}

// Checks the settings of monitor-keys.ts against each other, and against the type of their component. In: a model, from
// a file or a client. Out: problems.

type Problem = readonly [message: string, help: string]

function checkMonitors(model: AmfModel, isStoppedCode = isOrdinaryExitCode): readonly AmfProblem[] {
  const problems = allUnits(model).flatMap(unit =>
    unit.components.flatMap(each => [
      ...valueProblems(each, isStoppedCode),
      ...typeProblems(each),
      ...conflicts(each, unit),
    ]),
  )
  // The map removes duplicates, because every service unit has its own copy of a component.
  return Array.from(new Map(problems), ([message, help]) => ({ line: 0, message, help }))
}

/** Only the long object form can have these. The reader of a file reports them with their line. */
function* valueProblems(
  { name, monitorStoppedCodes: codes, monitorFailures = 1 }: Component,
  isStoppedCode: (code: number) => boolean,
): Generator<Problem> {
  if (codes !== undefined && (codes.length === 0 || !codes.every(isStoppedCode)))
    yield [`monitorStoppedCodes of component ${name} is ${JSON.stringify(codes)}`, STOPPED_CODES_HELP]
  if (!Number.isSafeInteger(monitorFailures) || monitorFailures < 1)
    yield [`monitorFailures of component ${name} is ${monitorFailures}`, 'write a whole number of at least 1']
}

function* typeProblems(component: Component): Generator<Problem> {
  const { name, address, monitor } = component
  for (const [field, key] of Object.entries(MONITOR_KEYS)) {
    if (component[field as keyof MonitorSettings] === undefined) continue
    const message = `component ${name} cannot have ${key}`
    if (address !== undefined) yield [`${message}, because it is an address`, 'remove it; the kernel reports the state']
    else if (monitor === undefined) yield [`${message} without a monitor`, 'add monitor = COMMAND, or remove the key']
    else if (key !== MONITOR_KEYS.monitorFailures && builtInMonitor(component) !== undefined)
      yield [`${message} with ocf or systemd`, 'remove it; the resource agent or systemd reports the state']
  }
}

function* conflicts(component: Component, unit: ServiceUnit): Generator<Problem> {
  const { name, monitor, monitorStoppedCodes, probe } = component
  if (monitor === undefined || builtInMonitor(component) !== undefined) return
  if (probe === true && cannotFail(monitor))
    yield [
      `component ${name} has probe = yes, but its monitor cannot fail`,
      'such a monitor cannot confirm a stop: write probe = no',
    ]
  if (monitorStoppedCodes === undefined) return
  const message = `component ${name} has monitor_stopped_codes`
  const reason = probe === undefined ? reasonNotToProbe(monitor, unit) : undefined
  if (probe === false)
    yield [`${message} and probe = no`, 'keep one; a monitor that does not test this host cannot confirm a stop']
  if (reason !== undefined)
    yield [`${message}, but its monitor ${reason}`, 'test only this host; if the monitor does, write probe = yes']
  if (monitor.stoppedCodes !== undefined) yield [`${message} and monitor.stoppedCodes`, 'keep one of them']
}
