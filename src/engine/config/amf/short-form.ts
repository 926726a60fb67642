// The short form of amf.conf: each service lists its nodes, and its components in start order. In: the file, and a
// model with the defaults of the long form. Out: a model with one application, 2n group and instance for each service.

import {
  COMPONENT_TYPES,
  readComponentSetup,
  readStandbyCheck,
  readTimeouts,
  type Timeouts,
} from './component-types.js'
import { readClusterFencing, readNodeFencing } from './fencing-keys.js'
import type { AmfApplication, AmfModel, AmfNode, Component } from './model.js'
import { MONITOR_KEYS } from './monitor-keys.js'
import { readNotify } from './notify-keys.js'
import { describeObject, type ObjectReader } from './object-reader.js'
import { warnOfUnusedKeys } from './unused-keys.js'

const RETRY_AFTER_MS = 30_000
/** A hot standby takes over sooner than a restart. Every failure then disables a node, so that pause is short. */
const HOT_RESTARTS = 0
const HOT_RETRY_AFTER_MS = 5000
/** Valid names exclude commas and spaces, which are separators in distinguished names. */
const NAME = /^[\w.@:+-]+$/

export function readShortForm(reader: ObjectReader, defaults: AmfModel): AmfModel {
  const applications = reader.objects('service', service => readService(service, defaults.applications[0]!))
  const described = reader.objects('node', node => {
    checkName(node, node.name)
    const fencing = readNodeFencing(node)
    warnOfUnusedKeys(node, 'node', fencing)
    return { name: node.name, fencing }
  })
  const used = applications.flatMap(({ groups }) => groups.flatMap(({ units }) => units.map(({ node }) => node)))
  const usual = defaults.nodes[0]!
  const nodeOf = (name: string): AmfNode => ({
    ...usual,
    name,
    clusterNode: name,
    // Unit failovers are unlimited, so that one failing service does not cause the whole node to fail over.
    unitFailovers: { ...usual.unitFailovers, max: Number.POSITIVE_INFINITY },
    ...described.find(node => node.name === name)?.fencing,
  })
  return {
    name: defaults.name,
    startupTimeoutMs: reader.whole('startup_timeout', defaults.startupTimeoutMs, 1),
    nodes: [...new Set([...used, ...described.map(({ name }) => name)])].map(nodeOf),
    applications,
    ...readClusterFencing(reader),
    ...readNotify(reader),
  }
}

/** No key of the long form makes the failovers of a node unlimited, so this also recognizes a stored model. */
export function isShortForm({ nodes }: AmfModel): boolean {
  return nodes.every(({ unitFailovers }) => unitFailovers.max === Number.POSITIVE_INFINITY)
}

function checkName(reader: ObjectReader, name: string, line?: number): void {
  if (name !== '' && !NAME.test(name)) {
    reader.report(
      `'${name}' is not a valid name`,
      'use letters, digits and . _ - @ : +, and spaces between names',
      line,
    )
  }
}

function readService(reader: ObjectReader, defaults: AmfApplication): AmfApplication {
  const { name } = reader
  checkName(reader, name)
  const [group, instance] = [defaults.groups[0]!, defaults.instances[0]!]
  const unit = group.units[0]!
  const nodes = readNodes(reader)
  const components = reader.objects('component', component => readComponent(component, name, unit.components[0]!))
  if (components.length === 0) reader.report(`service = ${name} has no component`, 'write component = NAME {')
  refuseHotStandbyOfService(reader)
  const check = readStandbyCheck(reader)
  warnOfUnusedKeys(reader, 'group', { ...group, ...check })
  const isHot = components.some(({ category }) => category === 'sa_aware')
  const restarts = reader.whole('restarts', isHot ? HOT_RESTARTS : group.componentRestarts.max)
  const parts = components.map((component, i) => ({
    name: component.name,
    type: component.name,
    attributes: {},
    dependencies: i === 0 ? [] : [components[i - 1]!.name],
  }))
  return {
    name,
    groups: [
      {
        ...group,
        name,
        redundancy: '2n',
        componentRestarts: { ...group.componentRestarts, max: restarts },
        unitRestarts: { ...group.unitRestarts, max: 0 },
        isRepaired: false,
        retryAfterMs: reader.whole('retry_after', isHot ? HOT_RETRY_AFTER_MS : RETRY_AFTER_MS, 1),
        ...check,
        units: nodes.map((node, i) => ({ ...unit, name: `${name}-${node}`, node, rank: i + 1, components })),
      },
    ],
    instances: [{ ...instance, name, group: name, parts }],
  }
}

function readNodes(reader: ObjectReader): readonly string[] {
  const nodes = reader.words('nodes') ?? []
  const line = reader.lineOf('nodes')
  if (!reader.has('nodes')) {
    reader.report(`nodes is missing in service = ${reader.name}`, 'list the nodes that may run it: nodes = n1 n2')
  }
  for (const [i, node] of nodes.entries()) {
    checkName(reader, node || "''", line)
    if (nodes.indexOf(node) < i) reader.report(`nodes lists '${node}' twice`, 'keep one of them', line)
  }
  return nodes
}

function readComponent(reader: ObjectReader, service: string, defaults: Component): Component {
  const { name } = reader
  checkName(reader, name)
  const timeouts = readTimeouts(reader)
  const setup = readComponentSetup(reader, timeouts)
  if (!COMPONENT_TYPES.some(key => reader.has(key))) {
    const help = 'write run, ocf, systemd, address, or start and stop'
    reader.report(`${describeObject(reader.object)} does not specify what to start`, help)
  }
  // OCF resource agents name their state files after OCF_RESOURCE_INSTANCE, so each component needs its own value.
  const instance = reader.has('ocf') && { OCF_RESOURCE_INSTANCE: `${service}-${name}` }
  const environment = { ...instance, ...setup.environment }
  const plain: Component = { ...defaults, ...setup, name, category: 'local', types: [name], environment }
  const component = { ...plain, ...readHotStandby(reader, timeouts) }
  warnOfUnusedKeys(reader, 'component', component)
  return component
}

// The key `hot_standby` of the short form. In: one component. Out: the settings that make it `sa_aware`. The long form
// of every release can express them, so the model needs no feature level.

const KEY = 'hot_standby'
/** A C program passes this key to `saAmfHealthcheckStart`. */
const HEALTHCHECK_KEY = 'default'

const MONITOR_HELP = 'remove it; the program answers health checks, with monitor_interval and monitor_timeout'
/** The keys that a hot standby cannot have, each with its advice. */
const CONFLICTS: readonly (readonly [key: string, help: string])[] = [
  ...['monitor', ...Object.values(MONITOR_KEYS)].map(key => [key, MONITOR_HELP] as const),
  ['user', 'remove it; the program connects to the agent, and so starts as its user'],
]

function readHotStandby(reader: ObjectReader, { start, stop, monitor, interval }: Timeouts): Partial<Component> {
  if (reader.yesOrNo(KEY) !== true) return {}
  const other = COMPONENT_TYPES.find(type => type !== 'run' && reader.has(type))
  if (other !== undefined) {
    const help =
      'set it only on the program that uses managedComponent() or saAmf; the other components follow its role'
    reader.report(`${KEY} needs run, not ${other}`, help, reader.lineOf(KEY))
    return {}
  }
  for (const [key, help] of CONFLICTS) {
    if (reader.has(key)) reader.report(`a hot standby cannot have ${key}`, help, reader.lineOf(key))
  }
  return {
    category: 'sa_aware',
    callbacks: { set: start, quiesce: stop, remove: stop, terminate: stop },
    healthchecks: [{ key: HEALTHCHECK_KEY, periodMs: interval, maxDurationMs: monitor }],
  }
}

function refuseHotStandbyOfService(reader: ObjectReader): void {
  if (!reader.has(KEY)) return
  reader.text(KEY)
  reader.report(`${KEY} is a key of a component`, 'move it into the component that has run', reader.lineOf(KEY))
}
