// Compares a model with the resource agents and fence agents on this host. In: the model, access to files. Out:
// warnings about agents that are missing, and about parameters that a resource agent does not declare or needs.

import { OCF_PARAMETER } from './component-types.js'
import type { AmfModel, Component } from './model.js'
import type { AmfProblem } from './object-reader.js'

type ReadFile = (path: string) => Uint8Array

export function checkAgents({ nodes, applications }: AmfModel, read: ReadFile): readonly AmfProblem[] {
  const components = applications.flatMap(({ groups }) =>
    groups.flatMap(({ units }) => units.flatMap(unit => unit.components)),
  )
  const missing = nodes.flatMap(({ fence }) =>
    fence === undefined || textOf(fence.path, read) !== undefined ? [] : fence.path,
  )
  // Each unit has a copy of a component.
  const warnings = new Map([
    ...components.flatMap(component => checkResourceAgent(component, read)),
    ...missing.map(
      path => [`the fence agent ${path} is not on this host`, 'correct its name, or install fence-agents'] as const,
    ),
  ])
  return Array.from(warnings, ([message, help]) => ({ line: 0, message, help }))
}

function textOf(path: string, read: ReadFile): string | undefined {
  try {
    return new TextDecoder().decode(read(path))
  } catch {
    return undefined
  }
}

function checkResourceAgent({ name, commands, environment }: Component, read: ReadFile): (readonly [string, string])[] {
  const path = commands.instantiate?.path
  if (path === undefined || environment.OCF_RESOURCE_TYPE === undefined) return []
  const script = textOf(path, read)
  if (script === undefined) {
    return [[`the resource agent ${path} is not on this host`, 'correct its name, or install resource-agents']]
  }
  // Shell agents contain their meta-data. Others declare nothing here, and are not checked.
  const declared = [...script.matchAll(/<parameter name="(\w+)"([^>]*)>/g)]
  if (declared.length === 0) return []
  const known = declared.map(([, parameter]) => parameter)
  const given = Object.keys(environment).flatMap(key =>
    key.startsWith(OCF_PARAMETER) ? key.slice(OCF_PARAMETER.length) : [],
  )
  const unknown = given.filter(parameter => !known.includes(parameter) && !/^(CRM_|trace_)/.test(parameter))
  const lacking = declared.filter(
    ([, parameter, rest]) => rest!.includes('required="1"') && !given.includes(parameter!),
  )
  const agent = environment.OCF_RESOURCE_TYPE
  return [
    ...unknown.map(
      parameter =>
        [`the parameter ${parameter} of component ${name} has no effect`, `${agent} has ${known.join(', ')}`] as const,
    ),
    ...lacking.map(
      ([, parameter]) => [`component ${name} lacks the parameter ${parameter}`, `${agent} requires it`] as const,
    ),
  ]
}
