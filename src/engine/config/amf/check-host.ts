// Checks a model against the executables and agents installed on this host, without running them. In: the model and
// file access. Out: warnings about missing files, and about unknown or missing agent parameters.

import { OCF_PARAMETER } from './component-types.js'
import type { AmfModel, AmfNode, Component } from './model.js'
import type { AmfProblem } from './object-reader.js'

type ReadFile = (path: string) => Uint8Array
type Warning = readonly [message: string, help: string]

interface HostFiles {
  readonly read: ReadFile
  /** Returns a file's mode, or 0 if it does not exist. If omitted, executables are not checked. */
  readonly modeOf?: (path: string) => number
}

/** The library that most agents in the fence-agents package import. It declares their common parameters. */
const FENCE_LIBRARY = '/usr/share/fence/fencing.py'
const EXECUTABLE = 0o111

export function checkHost({ nodes, applications }: AmfModel, files: HostFiles): readonly AmfProblem[] {
  const units = applications.flatMap(({ groups }) => groups.flatMap(group => group.units))
  // The map removes duplicate warnings, because every service unit has its own copy of a component.
  const warnings = new Map([
    ...units.flatMap(({ components }) => components.flatMap(component => checkResourceAgent(component, files.read))),
    ...units.flatMap(({ components }) => checkPrograms(components, files)),
    ...nodes.flatMap(node => checkFenceAgent(node, files.read)),
  ])
  return Array.from(warnings, ([message, help]) => ({ line: 0, message, help }))
}

function checkPrograms(components: readonly Component[], { modeOf }: HostFiles): readonly Warning[] {
  const mounts = components.flatMap(({ environment }) => environment[`${OCF_PARAMETER}directory`] ?? [])
  const isMissing = (path: string): boolean => {
    try {
      return modeOf !== undefined && (modeOf(path) & EXECUTABLE) === 0 && !mounts.some(mount => path.startsWith(mount))
    } catch {
      return false
    }
  }
  return components.flatMap(({ name, commands, monitor, environment }) => {
    const paths = [...Object.values(commands), ...(monitor ? [monitor] : [])].map(({ path }) => path)
    const missing = environment.OCF_RESOURCE_TYPE === undefined ? paths.filter(isMissing) : []
    return missing.map(
      (path): Warning => [
        `${path} of component ${name} is not a program on this host`,
        'correct it, unless only other nodes run it',
      ],
    )
  })
}

function checkFenceAgent({ name, fence }: AmfNode, read: ReadFile): readonly Warning[] {
  if (fence === undefined) return []
  const script = textOf(fence.path, read)
  if (script === undefined)
    return [[`the fence agent ${fence.path} is not on this host`, 'correct its name, or install fence-agents']]
  const library = /^from fencing import/m.test(script) ? textOf(FENCE_LIBRARY, read) : undefined
  if (library === undefined) return []
  const words = `${script}${library}`.replaceAll('-', '_').replaceAll("'", '"')
  const unknown = Object.keys(fence.parameters).filter(key => !words.includes(`"${key.replaceAll('-', '_')}"`))
  return unknown.map(key => [
    `the parameter ${key} in the fence of node ${name} has no effect`,
    `see ${fence.path} -o metadata`,
  ])
}

function textOf(path: string, read: ReadFile): string | undefined {
  try {
    return new TextDecoder().decode(read(path))
  } catch {
    return undefined
  }
}

function checkResourceAgent({ name, commands, environment }: Component, read: ReadFile): readonly Warning[] {
  const path = commands.instantiate?.path
  if (path === undefined || environment.OCF_RESOURCE_TYPE === undefined) return []
  const script = textOf(path, read)
  if (script === undefined) {
    return [[`the resource agent ${path} is not on this host`, 'correct its name, or install resource-agents']]
  }
  // Shell-script agents embed their meta-data. Other agents yield no matches and are not checked.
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
