// Reads the configuration of the availability manager: `amf { mode: enabled }` in corosync.conf, and the model in a
// separate file (spec: ais 9.2). In: the settings and file access. Out: the path of that file and its problems. Errors
// in that file never prevent a node from joining the ring.

import { FileTooLargeError } from '../../base/file-limit.js'
import { textFileText, withPlainBlanks } from '../../base/wire/text-file.js'
import { checkHost } from './amf/check-host.js'
import { missingFencing } from './amf/fencing-declaration.js'
import type { AmfModel } from './amf/model.js'
import { readAmfModel } from './amf/read-model.js'
import { stepsToEncrypt } from './crypto.js'
import { errorText } from './errors.js'
import type { LoadOptions } from './load.js'
import { splitCause } from './quorum-split.js'
import type { Settings } from './settings.js'
import {
  allowsPrimaryComponent,
  commitRule,
  hasPrimaryComponent,
  PRIMARY_ADVICE,
  type SharedStateSetup,
} from './shared-state.js'
import type { AvailabilityConfiguration, ConfigProblem, Configuration, Place } from './types.js'

const VARIABLES = ['COROSYNC_AMF_CONFIG_FILE', 'OPENAIS_AMF_CONFIG_FILE']
const USUAL_FILES = ['/etc/ais/amf.conf', '/etc/corosync/amf.conf'] as const

interface RingSecurity extends Pick<Configuration, 'wire' | 'transport'> {
  /** True if packets are authenticated with a key. */
  readonly usesKey: boolean
}

/** Returns the path set in the environment, or else the first default path that exists. */
export function amfFilePath({ read, environment }: Pick<LoadOptions, 'read' | 'environment'>): string {
  const named = namedFile(environment)
  if (named !== undefined) return named
  const [first, last] = USUAL_FILES
  try {
    read(first)
    return first
  } catch (error) {
    return error instanceof FileTooLargeError ? first : last
  }
}

function namedFile(environment: LoadOptions['environment']): string | undefined {
  return VARIABLES.map(name => environment[name]).find(path => path !== undefined && path !== '')
}

/** Returns undefined unless amf.mode is enabled. `memberCount` is the length of a legacy file's member list. */
export function readAvailability(
  settings: Settings,
  options: LoadOptions,
  memberCount: number,
  ring: RingSecurity,
): AvailabilityConfiguration | undefined {
  if (settings.text('amf.mode') !== 'enabled') return undefined
  const file = amfFilePath(options)
  if (!ring.usesKey) warnAboutOpenRing(settings, ring)
  const { model, problems } = readModel(settings, options, file)
  warnAboutQuorum(settings, setupOf(settings, memberCount), model)
  const missing = model && missingFencing(model)
  return { file, problems, ...(missing !== undefined && { missingFencing: missing }) }
}

function readModel(
  settings: Settings,
  options: LoadOptions,
  file: string,
): { readonly model?: AmfModel; readonly problems: readonly ConfigProblem[] } {
  let text: string
  try {
    text = withPlainBlanks(textFileText(options.read(file)))
  } catch (error) {
    // A missing default file is not an error: this node can receive the model from other nodes.
    if (namedFile(options.environment) === undefined && (error as NodeJS.ErrnoException).code === 'ENOENT') {
      settings.warn(
        `amf.mode is enabled, and this node has no ${file}: it runs the applications that other nodes define, if the ring has a key.`,
      )
      return { problems: [] }
    }
    const message = `Can't read file ${file}: ${errorText(error)}`
    const help = `write the applications there, or name another file in ${VARIABLES[0]}`
    return { problems: [problemAt({ file, line: 0, column: 0 }, message, help)] }
  }
  const reading = readAmfModel(text)
  if ('problems' in reading) {
    const problems = reading.problems.map(({ line, message, help }) => problemAt(placeOf(file, line), message, help))
    return { problems }
  }
  const { model } = reading
  const nodelist = settings.map.keys('nodelist.node.').map(key => settings.given(key))
  const network = { interfaces: options.host.interfaces, nodelist }
  for (const { line, message, help } of [...reading.warnings, ...checkHost(model, options, network)]) {
    settings.warn(`${file}${line > 0 ? `:${line}` : ''}: ${message}: ${help}.`)
  }
  warnAboutNodes(settings, file, model.nodes, options.host.hostname)
  return { model, problems: [] }
}

/** The agent runs no commands from such a ring, but still obeys its administrative commands. */
function warnAboutOpenRing(settings: Settings, ring: RingSecurity): void {
  settings.warn(
    'amf.mode is enabled, and packets are not authenticated: any host that can reach the ring can stop or move ' +
      `services. Create a key with corosync-keygen, then ${stepsToEncrypt(settings.map, ring)} on every node.`,
    'amf.mode',
  )
}

function setupOf(settings: Settings, memberCount: number): SharedStateSetup {
  const { map, legacy } = settings
  if (legacy) return { list: memberCount > 0 ? 'members' : 'none', voters: memberCount, map }
  const nodes = map.keys('nodelist.node.').filter(key => key.endsWith('.ring0_addr'))
  const voters = nodes.filter(key => settings.given(key.replace('ring0_addr', 'shared_state')) !== 'no')
  return { list: 'nodelist', voters: voters.length, map }
}

/** Warns if losing a node does not lead to a plain failover. `model` is undefined if there is no amf.conf. */
function warnAboutQuorum(settings: Settings, setup: SharedStateSetup, model: AmfModel | undefined): void {
  const advice = allowsPrimaryComponent(setup) && !hasPrimaryComponent(setup) ? ` ${PRIMARY_ADVICE}` : ''
  const warn = (text: string): void => settings.warn(`amf.mode is enabled. ${text}${advice}`)
  if (hasPrimaryComponent(setup)) {
    if (model?.acceptSplitBrain)
      warn('With accept_split_brain, an isolated node without a stored state runs the applications too.')
    return
  }
  const follows = commitRule(setup, 'availability') === 'quorum'
  const cause = follows ? splitCause(setup) : undefined
  if (!follows && setup.voters === 2) {
    warn(
      'Only two nodes vote on what runs where: when one is lost, the other one stops its applications. Add a third node or a quorum device, or set two_node and configure fencing.',
    )
  }
  if (cause === undefined) {
    const keys = [model?.acceptSplitBrain && 'accept_split_brain', model?.fenceDelayMs !== undefined && 'fence_delay']
    for (const key of keys.filter(Boolean))
      warn(`${key} has no effect, because only one side of a partition can continue.`)
    return
  }
  const split = `${cause}, both sides of a partition can be quorate`
  const hosts = model?.applications.flatMap(({ groups }) =>
    groups.flatMap(({ units }) => units.map(({ node }) => node)),
  )
  const unfenced = model?.nodes.filter(({ name, fence }) => fence === undefined && hosts!.includes(name))
  if (model?.acceptSplitBrain) warn(`${split}. With accept_split_brain, both then run the applications.`)
  else if (unfenced?.length !== 0) {
    const nodes = unfenced?.map(({ name }) => name).join(' or ') ?? 'a node without a fence agent'
    const watchdog = unfenced?.some(node => node.watchdog) ? ' A watchdog does not help here.' : ''
    warn(
      `${split}, so no node takes over from ${nodes} unless it has left cleanly, or until "corosync-amf confirm-down".` +
        `${watchdog} Add a quorum device or fence agents, or set accept_split_brain in amf.conf.`,
    )
  } else if (hosts!.length > 0) warn(`${split}, so a node takes over only after a clean leave or a successful fence.`)
}

function problemAt(place: Place, message: string, help: string): ConfigProblem {
  return { stage: 'parser', ...place, message, help }
}

/** Problems that involve several objects have no line number. */
function placeOf(file: string, line: number): Place {
  return { file, line, column: line === 0 ? 0 : 1 }
}

/**
 * Warns about nodes missing from the nodelist. This is not an error, because the name may be another node's host name.
 */
function warnAboutNodes(
  settings: Settings,
  file: string,
  nodes: readonly { readonly name: string; readonly clusterNode: string }[],
  hostname: string,
): void {
  const keys = settings.map.keys('nodelist.node.')
  const listed = keys.filter(key => key.endsWith('.name')).map(key => settings.given(key))
  if (listed.length === 0 || listed.length < keys.filter(key => key.endsWith('.nodeid')).length) return
  for (const { name, clusterNode } of nodes) {
    if (listed.includes(clusterNode) || clusterNode === hostname) continue
    const names = `which has ${listed.join(', ')}`
    settings.warn(
      name === clusterNode
        ? `${file}: the node '${name}' is not in the nodelist, ${names}. Correct it, unless it is the name of a host.`
        : `${file}: safAmfNode = ${name} is on '${clusterNode}', and the nodelist has no such name, ${names}. ` +
            'Correct saAmfNodeClmNode, unless it is the name of a host.',
    )
  }
}
