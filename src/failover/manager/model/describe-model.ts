// Builds a model from an object in which every setting that has a default in amf.conf is optional. In: the description,
// possibly from untyped code. Out: the complete model, or a list of all problems.

import { quoteValue } from '../../../connection/core/validation/arguments.js'
import { DEFAULT_MONITOR } from '../../../engine/config/amf/component-types.js'
import { DEFAULT_FENCE, DEFAULT_WATCHDOG } from '../../../engine/config/amf/fencing-keys.js'
import {
  type AmfApplication,
  type AmfModel,
  type AmfNode,
  type CallbackName,
  type CommandName,
  type Component,
  type ComponentCapability,
  type ComponentCategory,
  type ComponentCommand,
  type ComponentServiceInstance,
  ERROR_RECOVERIES,
  type FenceAgent,
  type PeriodicMonitor,
  type RedundancyModel,
  type ServiceGroup,
  type ServiceInstance,
  type ServiceUnit,
} from '../../../engine/config/amf/model.js'
import { adviceOnModel } from '../../../engine/config/amf/model-advice.js'
import { DEFAULT_NOTIFY } from '../../../engine/config/amf/notify-keys.js'
import type { AmfProblem } from '../../../engine/config/amf/object-reader.js'
import { type AmfReading, defaultModel } from '../../../engine/config/amf/read-model.js'

type Needing<Thing, Needed extends keyof Thing> = Pick<Thing, Needed> & Partial<Thing>
type Attributes = Readonly<Record<string, string | number | readonly (string | number)[]>>

/**
 * A model for the availability manager, as an object: an `AmfModel` whose omitted settings get their defaults.
 * `ServicesDescription` is shorter for services that run on one node at a time.
 */
export interface ModelDescription extends Partial<Omit<AmfModel, 'nodes' | 'applications' | 'notify'>> {
  readonly notify?: Needing<Required<AmfModel>['notify'], 'path'>
  /** The nodes, each as its cluster node name or as an object with further settings. */
  readonly nodes: readonly (string | Needing<NodeWithFencing, 'name'>)[]
  readonly applications: readonly ApplicationDescription[]
}

type NodeWithFencing = Omit<AmfNode, 'fence' | 'watchdog'> & {
  readonly fence: Needing<FenceAgent, 'path'>
  readonly watchdog: Needing<Required<AmfNode>['watchdog'], 'device'>
}

export interface ApplicationDescription {
  readonly name: string
  readonly groups: readonly GroupDescription[]
  /** The service instances: the work that is assigned to the units of the groups. */
  readonly instances: readonly InstanceDescription[]
}

export interface GroupDescription extends Needing<Omit<ServiceGroup, 'units' | 'standbyCheck'>, 'name' | 'redundancy'> {
  readonly standbyCheck?: Needing<PeriodicMonitor, 'path'>
  readonly units: readonly UnitDescription[]
}

export interface UnitDescription extends Needing<Omit<ServiceUnit, 'components'>, 'name' | 'node'> {
  readonly components: readonly ComponentDescription[]
}

export interface ComponentDescription
  extends Needing<Omit<Component, 'commands' | 'callbacks' | 'attempts' | 'monitor'>, 'name' | 'category'> {
  /** Each command is an array of the path and arguments, or an object that can also set a timeout. */
  readonly commands?: Readonly<Partial<Record<CommandName, readonly string[] | Needing<ComponentCommand, 'path'>>>>
  readonly monitor?: Needing<PeriodicMonitor, 'path'>
  readonly callbacks?: Readonly<Partial<Record<CallbackName, number>>>
  readonly attempts?: Partial<Component['attempts']>
}

export interface InstanceDescription extends Needing<Omit<ServiceInstance, 'parts'>, 'name'> {
  /** The attributes passed to components with their work, if the instance has a single part. */
  readonly attributes?: Attributes
  readonly parts?: readonly PartDescription[]
}

export interface PartDescription extends Needing<Omit<ComponentServiceInstance, 'attributes'>, 'name'> {
  readonly attributes?: Attributes
}

const CAPABILITIES: Readonly<Record<RedundancyModel, ComponentCapability>> = {
  '2n': 'x_active_or_y_standby',
  nplusm: 'x_active_or_y_standby',
  nway: 'x_active_and_y_standby',
  nwayactive: 'x_active',
  noredundancy: 'x_active_or_y_standby',
}

const CATEGORIES: readonly ComponentCategory[] = ['sa_aware', 'proxy', 'proxied', 'local']
const COMMANDS: readonly CommandName[] = ['instantiate', 'terminate', 'cleanup', 'startMonitor', 'stopMonitor']

export function describeModel(description: ModelDescription): AmfReading {
  const problems: AmfProblem[] = []
  const model = new Describer(problems).model(description)
  return problems.length > 0 ? { problems } : { model, warnings: adviceOnModel(model) }
}

class Describer {
  readonly #problems: AmfProblem[]
  readonly #least = defaultModel()

  constructor(problems: AmfProblem[]) {
    this.#problems = problems
  }

  #report(message: string, help: string): void {
    this.#problems.push({ line: 0, message, help })
  }

  #checkWord(what: string, word: string, words: readonly string[]): void {
    if (!words.includes(word)) this.#report(`${what} is '${word}'`, `use one of: ${words.join(', ')}`)
  }

  model(description: ModelDescription): AmfModel {
    const needed = ['nodes', 'applications']
    const optional = { fencing: '', acceptSplitBrain: false, fenceDelayMs: 0, notify: {} }
    const { applications, nodes, ...own } = this.#complete('the model', this.#least, description, needed, optional)
    if (own.fencing !== undefined) this.#checkWord('fencing', own.fencing, ['none'])
    return {
      ...own,
      ...(own.notify && { notify: this.#complete('notify', DEFAULT_NOTIFY, own.notify, ['path']) }),
      nodes: this.#each('nodes', nodes, node => this.#node(typeof node === 'string' ? { name: node } : node)),
      applications: this.#each('applications', applications, application => this.#application(application)),
    }
  }

  #node(description: object): AmfNode {
    const least = { ...this.#least.nodes[0]!, clusterNode: (description as AmfNode | undefined)?.name ?? '' }
    const node = this.#complete('a node', least, description, ['name'], { fence: {}, watchdog: {} })
    const { name, fence, watchdog } = node
    return {
      ...node,
      ...(fence && {
        fence: this.#complete(`fence of ${name}`, DEFAULT_FENCE, fence, ['path'], { testIntervalMs: 0 }),
      }),
      ...(watchdog && { watchdog: this.#complete(`watchdog of ${name}`, DEFAULT_WATCHDOG, watchdog, ['device']) }),
    }
  }

  #application(description: ApplicationDescription): AmfApplication {
    const { name, groups, instances } = this.#complete('an application', this.#least.applications[0]!, description, [
      'name',
      'groups',
      'instances',
    ])
    const all = this.#each(`instances of ${name}`, instances, instance => {
      return this.#instance(instance, Array.isArray(groups) ? groups[0]?.name : '')
    })
    const types = [...new Set(all.flatMap(({ parts }) => parts.map(part => part.type)))]
    return { name, groups: this.#each(`groups of ${name}`, groups, group => this.#group(group, types)), instances: all }
  }

  #group(description: GroupDescription, types: readonly string[]): ServiceGroup {
    const least = this.#least.applications[0]!.groups[0]!
    const needed = ['name', 'redundancy', 'units']
    const { units, ...own } = this.#complete('a group', least, description, needed, {
      retryAfterMs: 0,
      standbyCheck: {},
    })
    this.#checkWord(`redundancy of group ${own.name}`, own.redundancy, Object.keys(CAPABILITIES))
    const capability = CAPABILITIES[own.redundancy] ?? CAPABILITIES.noredundancy
    return {
      ...own,
      ...(own.standbyCheck && {
        standbyCheck: this.#complete(`standbyCheck of ${own.name}`, DEFAULT_MONITOR, own.standbyCheck, ['path'], {
          environment: {},
        }),
      }),
      units: this.#each(`units of ${own.name}`, units, given => {
        const unit = this.#complete('a unit', this.#least.applications[0]!.groups[0]!.units[0]!, given, [
          'name',
          'node',
          'components',
        ])
        const components = this.#each(`components of ${unit.name}`, unit.components, component =>
          this.#component(component, capability, types),
        )
        return { ...unit, components }
      }),
    }
  }

  #component(description: ComponentDescription, usual: ComponentCapability, types: readonly string[]): Component {
    const least = this.#leastComponent(description?.capability ?? usual)
    const given = this.#complete('a component', { ...least, types }, description, ['name', 'category'], {
      address: {},
      monitor: {},
      monitorStoppedCodes: [],
      monitorFailures: 0,
      probe: true,
      stopTimeoutMs: 0,
      user: '',
    })
    const where = `of component ${given.name}`
    this.#checkWord(`category ${where}`, given.category, CATEGORIES)
    this.#checkWord(`recovery ${where}`, given.recovery, ERROR_RECOVERIES)
    const usualCommand = least.commands.instantiate!
    const commands = Object.entries(description?.commands ?? {}).map(([name, command]) => {
      this.#checkWord(`a command ${where}`, name, COMMANDS)
      const [path, ...words] = Array.isArray(command) ? command : []
      const whole = this.#complete(
        `the command ${name} ${where}`,
        usualCommand,
        Array.isArray(command) ? { path, arguments: words } : command,
        [],
        { environment: {} },
      )
      if (!`${whole.path}`.startsWith('/')) {
        this.#report(`the path of ${name} ${where} is '${whole.path}'`, 'write an absolute path')
      }
      return [name, whole]
    })
    return {
      ...given,
      commands: Object.fromEntries(commands),
      ...(given.address && {
        address: this.#complete(
          `address ${where}`,
          { ip: '', prefixLength: 0 },
          given.address,
          ['ip', 'prefixLength'],
          { interface: '' },
        ),
      }),
      ...(given.monitor && {
        monitor: this.#complete(`monitor ${where}`, DEFAULT_MONITOR, given.monitor, ['path'], {
          environment: {},
          stoppedCodes: [],
        }),
      }),
      callbacks: this.#complete(`callbacks ${where}`, least.callbacks, description?.callbacks ?? {}),
      attempts: this.#complete(`attempts ${where}`, least.attempts, description?.attempts ?? {}),
    }
  }

  #leastComponent(capability: string): Component {
    try {
      return defaultModel(capability).applications[0]!.groups[0]!.units[0]!.components[0]!
    } catch (error) {
      this.#report((error as Error).message, 'see corosync.conf(5)')
      return this.#leastComponent(CAPABILITIES.noredundancy)
    }
  }

  #instance(description: InstanceDescription, group: string | undefined): ServiceInstance {
    const least = { ...this.#least.applications[0]!.instances[0]!, group: group ?? '', attributes: {} }
    const { attributes, parts, ...own } = this.#complete('an instance', least, description, ['name'])
    const given = description?.parts === undefined ? [{ name: own.name, attributes }] : parts
    return { ...own, parts: this.#each(`parts of ${own.name}`, given, part => this.#part(part)) }
  }

  #part(description: PartDescription): ComponentServiceInstance {
    const least = this.#least.applications[0]!.instances[0]!.parts[0]!
    const part = this.#complete('a part', least, description, ['name'])
    const attributes = Object.entries(part.attributes).map(([name, values]) => [name, [values].flat().map(String)])
    return { ...part, attributes: Object.fromEntries(attributes) }
  }

  #each<Given, Made extends { readonly name: string }>(
    what: string,
    list: readonly Given[],
    make: (given: Given) => Made,
  ): readonly Made[] {
    const made = list.map(make)
    const names = made.map(({ name }) => name)
    const twice = names.find((name, i) => names.indexOf(name) < i)
    // Report duplicates only if there is no other problem, because placeholders for invalid entries share a name.
    if (twice !== undefined && this.#problems.length === 0)
      this.#report(`the ${what} contain the name '${twice}' twice`, 'rename one of them')
    return made
  }

  /**
   * Checks `given` and fills in defaults from `least`. `optional` lists the keys without a default, each with a sample
   * value that gives its type.
   */
  #complete<Whole extends object>(
    what: string,
    least: Whole,
    given: object,
    needed: readonly string[] = [],
    optional: object = {},
  ): Whole {
    if (typeof given !== 'object' || given === null || Array.isArray(given)) {
      this.#report(`${what} is ${quoteValue(given)}`, 'write an object')
      return least
    }
    const thing = 'name' in given && what !== 'the model' ? `${what.replace(/^an? /, '')} ${given.name}` : what
    for (const key of needed) {
      if ((given as Record<string, unknown>)[key] === undefined) this.#report(`${thing} has no ${key}`, `write ${key}`)
    }
    const whole = { ...least } as Record<string, unknown>
    const known = { ...whole, ...optional } as Record<string, unknown>
    for (const [key, value] of Object.entries(given)) {
      if (value === undefined) continue
      const usual = known[key]
      if (!Object.hasOwn(known, key)) {
        this.#report(`${thing} has an unknown key: '${key}'`, `valid keys: ${Object.keys(known).join(', ')}`)
      } else if (usual !== undefined && kindOf(value) !== kindOf(usual)) {
        this.#report(`${key} of ${thing} is ${quoteValue(value)}`, `write a ${kindOf(usual)}`)
      } else whole[key] = value
    }
    return whole as Whole
  }
}

function kindOf(value: unknown): string {
  if (typeof value === 'number') return value >= 0 ? 'non-negative number' : 'negative number'
  return Array.isArray(value) ? 'list' : typeof value
}
