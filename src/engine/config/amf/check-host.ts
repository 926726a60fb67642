// Checks a model against the executables and agents installed on this host. In: the model, and access to the host.
// Out: warnings about missing files, unsupported agents and wrong parameters.

import { FileTooLargeError } from '../../../base/file-limit.js'
import { checkAddressOnHost, type HostNetwork } from './check-addresses.js'
import { checkResourceAgents, type HostWarning, type RunAgent } from './check-resource-agents.js'
import { OCF_PARAMETER } from './component-types.js'
import { type AmfModel, type AmfNode, allComponents, allUnits, type Component, type ServiceGroup } from './model.js'
import type { AmfProblem } from './object-reader.js'

type ReadFile = (path: string) => Uint8Array

interface HostFiles {
  readonly read: ReadFile
  /** Returns a file's mode, or 0 if it does not exist. If omitted, executables are not checked. */
  readonly modeOf?: (path: string) => number
  readonly runAgent?: RunAgent
}

/** The library that most agents in the fence-agents package import. It declares their common parameters. */
const FENCE_LIBRARY = '/usr/share/fence/fencing.py'
/** How an agent declares that it only cuts the host off from its storage or network. */
const FABRIC_FENCING = /["']fabric_fencing["']/
const SETPRIV = '/usr/bin/setpriv'
const EXECUTABLE = 0o111

export function checkHost(model: AmfModel, files: HostFiles, network?: HostNetwork): readonly AmfProblem[] {
  const { nodes, applications } = model
  const addresses = allComponents(model).flatMap(({ address }) => address ?? [])
  // The map removes duplicate warnings, because every service unit has its own copy of a component.
  const warnings = new Map([
    ...checkResourceAgents(model, path => textOf(path, files.read), files.runAgent),
    ...allUnits(model).flatMap(({ components }) => checkPrograms(components, files)),
    ...allComponents(model).flatMap(component => checkUser(component, files)),
    ...applications.flatMap(({ groups }) => groups.flatMap(group => checkStandbyCheck(group, files))),
    ...addresses.flatMap(each =>
      network ? checkAddressOnHost(each, network, textOf('/proc/net/dev', files.read)) : [],
    ),
    ...nodes.flatMap(node => checkFenceAgent(node, files.read)),
    ...checkNotify(model, files),
  ])
  return Array.from(warnings, ([message, help]) => ({ line: 0, message, help }))
}

function checkPrograms(components: readonly Component[], files: HostFiles): readonly HostWarning[] {
  const mounts = components.flatMap(({ environment }) => environment[`${OCF_PARAMETER}directory`] ?? [])
  const isMissing = (path: string): boolean =>
    lacksProgram(path, files) && !mounts.some(mount => path.startsWith(mount))
  return components.flatMap(({ name, commands, monitor, environment }) => {
    const paths = [...Object.values(commands), ...(monitor ? [monitor] : [])].map(({ path }) => path)
    const missing = environment.OCF_RESOURCE_TYPE === undefined ? paths.filter(isMissing) : []
    return missing.map(
      (path): HostWarning => [
        `${path} of component ${name} is not a program on this host`,
        'correct it, unless only other nodes run it',
      ],
    )
  })
}

function checkUser({ name, user }: Component, files: HostFiles): readonly HostWarning[] {
  if (user === undefined) return []
  if (lacksProgram(SETPRIV, files)) return [[`the user of component ${name} needs ${SETPRIV}`, 'install util-linux']]
  if (files.runAgent?.('/usr/bin/id', user, {}).code !== 1) return []
  return [[`the user ${user} of component ${name} is not on this host`, 'correct it, unless only other nodes run it']]
}

function checkStandbyCheck({ name, standbyCheck }: ServiceGroup, files: HostFiles): readonly HostWarning[] {
  if (standbyCheck === undefined || !lacksProgram(standbyCheck.path, files)) return []
  const message = `${standbyCheck.path}, the standby_check of ${name}, is not a program on this host`
  return [[message, 'correct it, unless only other nodes run it']]
}

function checkNotify({ notify }: AmfModel, files: HostFiles): readonly HostWarning[] {
  if (notify === undefined || !lacksProgram(notify.path, files)) return []
  return [[`${notify.path} of notify is not a program on this host`, 'correct it, or install it on every node']]
}

function lacksProgram(path: string, { modeOf }: HostFiles): boolean {
  try {
    return modeOf !== undefined && (modeOf(path) & EXECUTABLE) === 0
  } catch {
    return false
  }
}

function checkFenceAgent({ name, fence }: AmfNode, read: ReadFile): readonly HostWarning[] {
  if (fence === undefined) return []
  const script = textOf(fence.path, read)
  if (script === undefined)
    return [[`the fence agent ${fence.path} is not on this host`, 'correct its name, or install fence-agents']]
  if (FABRIC_FENCING.test(script)) {
    const help = 'fabric fencing leaves the host and its services running; use an agent that powers it off or resets it'
    return [[`the fence agent ${fence.path} is not supported`, help]]
  }
  const library = /^from fencing import/m.test(script) ? textOf(FENCE_LIBRARY, read) : undefined
  if (library === undefined) return []
  const words = `${script}${library}`.replaceAll('-', '_').replaceAll("'", '"')
  const unknown = Object.keys(fence.parameters).filter(key => !words.includes(`"${key.replaceAll('-', '_')}"`))
  return unknown.map(key => [
    `the parameter ${key} in the fence of node ${name} has no effect`,
    `see ${fence.path} -o metadata`,
  ])
}

/** Undefined if the program cannot be read. One above the size limit is a binary, which has no text. */
export function textOf(path: string, read: ReadFile): string | undefined {
  try {
    return new TextDecoder().decode(read(path))
  } catch (error) {
    return error instanceof FileTooLargeError ? '' : undefined
  }
}
