// Checks the components of a model against their OCF resource agents, with the actions `meta-data` and `validate-all`.
// In: the model, and access to this host. Out: warnings.

import { OCF_NOT_CONFIGURED, OCF_PARAMETER } from './component-types.js'
import type { AmfModel, Component, ServiceGroup, ServiceUnit } from './model.js'
import { maskSecrets, secretsOfCommand } from './secrets.js'

export type HostWarning = readonly [message: string, help: string]

/** Runs an action of an agent. `code` is undefined if it could not run, or has timed out. */
export type RunAgent = (
  path: string,
  action: string,
  environment: Readonly<Record<string, string>>,
) => { readonly code: number | undefined; readonly output: string }

/** The XML attributes of a parameter. */
type Parameter = Readonly<Partial<Record<string, string>>> & { readonly name: string }

interface UniqueValue {
  readonly component: string
  readonly group: ServiceGroup
  readonly unit: ServiceUnit
}

const LOCAL_FILES = /^[\w-]+=\/(?!dev\/)\S*( [\w-]+=\/(?!dev\/)\S*)*$/

/** Without `run`, the meta-data is searched in the agent's file, where shell scripts embed it. */
export function checkResourceAgents(
  { applications }: AmfModel,
  textOf: (path: string) => string | undefined,
  run: RunAgent | undefined,
): readonly HostWarning[] {
  const places = applications
    .flatMap(({ groups }) => groups)
    .flatMap(group => group.units.flatMap(unit => unit.components.map(component => ({ group, unit, component }))))
  const used = new Map<string, UniqueValue>()
  return places.flatMap(({ group, unit, component }): readonly HostWarning[] => {
    const { name, commands, environment } = component
    const path = commands.instantiate?.path
    if (path === undefined || environment.OCF_RESOURCE_TYPE === undefined) return []
    const script = textOf(path)
    if (script === undefined) {
      return [[`the resource agent ${path} is not on this host`, 'correct its name, or install resource-agents']]
    }
    const answer = run?.(path, 'meta-data', environment)
    const metadata = answer?.code === 0 ? answer.output : script
    const declared = parametersOf(metadata)
    const warnings = [...checkParameters(component, declared)]
    if (run !== undefined && isSelfContained(component, unit)) warnings.push(...validate(component, path, run))
    if (/<action\s[^>]*name=["']promote["']/.test(metadata) && needsPromotion(component)) {
      warnings.push([`component ${name} is never promoted`, 'use Pacemaker for promotable resource agents'])
    }
    for (const values of uniqueValuesOf(component, declared)) {
      const own = { component: `${name} of ${group.name}`, group, unit }
      const first = used.get(`${path} ${values}`)
      // The units of a group have copies of the same component.
      if (first === undefined || (first.group === group && first.unit !== unit)) used.set(`${path} ${values}`, own)
      else if (!LOCAL_FILES.test(values) || shareNode(first.group, group)) {
        const help = `${environment.OCF_RESOURCE_TYPE} requires a different value for each`
        warnings.push([
          `the components ${first.component} and ${own.component} both have ${masked(values, environment)}`,
          help,
        ])
      }
    }
    return warnings
  })
}

function parametersOf(metadata: string): readonly Parameter[] {
  return Array.from(metadata.matchAll(/<parameter\s([^>]*)>/g), ([, attributes]) =>
    Object.fromEntries(Array.from(attributes!.matchAll(/([\w-]+)=(["'])(.*?)\2/g), ([, key, , value]) => [key, value])),
  ).filter(({ name }) => /^[\w-]+$/.test(name ?? ''))
}

function checkParameters({ name, environment }: Component, declared: readonly Parameter[]): readonly HostWarning[] {
  if (declared.length === 0) return []
  const agent = environment.OCF_RESOURCE_TYPE
  const known = declared.map(parameter => parameter.name)
  const given = Object.keys(environment).flatMap(key =>
    key.startsWith(OCF_PARAMETER) ? key.slice(OCF_PARAMETER.length) : [],
  )
  const unknown = given.filter(key => !known.includes(key) && !/^(CRM_|trace_)/.test(key))
  const lacking = declared.filter(parameter => parameter.required === '1' && !given.includes(parameter.name))
  return [
    ...unknown.map(
      (key): HostWarning => [
        `the parameter ${key} of component ${name} has no effect`,
        `${agent} has ${known.join(', ')}`,
      ],
    ),
    ...lacking.map(
      (each): HostWarning => [`component ${name} lacks the parameter ${each.name}`, `${agent} requires it`],
    ),
  ]
}

function shareNode(a: ServiceGroup, b: ServiceGroup): boolean {
  return a.units.some(({ node }) => b.units.some(unit => unit.node === node))
}

/** False if an earlier component, such as a mount, may provide files that the validation looks for. */
function isSelfContained(component: Component, { components }: ServiceUnit): boolean {
  const isAddress = ({ address, environment }: Component): boolean =>
    address !== undefined || /^IP(v6)?addr/.test(environment.OCF_RESOURCE_TYPE ?? '')
  return isAddress(component) || components.slice(0, components.indexOf(component)).every(isAddress)
}

/** Errors other than "not configured" apply to this host only. */
function validate({ name, environment }: Component, path: string, run: RunAgent): readonly HostWarning[] {
  const { code, output } = run(path, 'validate-all', { ...environment, OCF_CHECK_LEVEL: '0' })
  if (code === undefined) return [[`component ${name} cannot be validated`, `'${path} validate-all' failed: ${output}`]]
  if (code !== OCF_NOT_CONFIGURED) return []
  const reason = /(?:ERROR: |ocf-exit-reason:)(.*?)\.?$/m.exec(output)?.[1] ?? `validate-all exits with ${code}`
  return [[`${environment.OCF_RESOURCE_TYPE} rejects the parameters of component ${name}`, masked(reason, environment)]]
}

function masked(text: string, environment: Component['environment']): string {
  return maskSecrets(text, secretsOfCommand({ path: '', arguments: [], environment }))
}

/** These agents can be promoted, but also run a single server. */
function needsPromotion({ environment }: Component): boolean {
  if (environment.OCF_RESOURCE_TYPE === 'pgsql') return /sync$/.test(environment[`${OCF_PARAMETER}rep_mode`] ?? '')
  return !['db2', 'mysql', 'redis', 'SAPInstance'].includes(environment.OCF_RESOURCE_TYPE!)
}

/** The values of each `unique-group`, whose combination must be unique. OCF 1.0 has one such group, `unique`. */
function uniqueValuesOf({ environment }: Component, declared: readonly Parameter[]): readonly string[] {
  const groups = new Map<string, readonly string[]>()
  for (const parameter of declared) {
    const group = parameter['unique-group'] ?? (parameter.unique === '1' ? '' : undefined)
    const value = environment[OCF_PARAMETER + parameter.name]
    if (group === undefined || value === undefined) continue
    groups.set(group, [...(groups.get(group) ?? []), `${parameter.name}=${value}`])
  }
  return Array.from(groups.values(), values => values.join(' '))
}
