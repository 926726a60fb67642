// The applications that the availability manager runs: `amf { mode: enabled }` in corosync.conf, and the model in a
// file of its own (spec: ais 9.2). In: the settings, access to files. Out: the place of that file, and what is wrong
// with it. Mistakes there never keep a node from its ring.

import { textFileText, withPlainBlanks } from '../../base/wire/text-file.js'
import { readAmfModel } from './amf/read-model.js'
import { stepsToEncrypt } from './crypto.js'
import { errorText } from './errors.js'
import type { LoadOptions } from './load.js'
import type { Settings } from './settings.js'
import { lossText } from './shared-state.js'
import type { AvailabilityConfiguration, ConfigProblem, Configuration, Place } from './types.js'

const VARIABLES = ['COROSYNC_AMF_CONFIG_FILE', 'OPENAIS_AMF_CONFIG_FILE']
const USUAL_FILES = ['/etc/ais/amf.conf', '/etc/corosync/amf.conf'] as const

interface RingSecurity extends Pick<Configuration, 'wire' | 'transport'> {
  /** Packets are authenticated with a key. */
  readonly usesKey: boolean
}

/** The file that a variable names, else the first usual one that is there. */
export function amfFilePath({ read, environment }: Pick<LoadOptions, 'read' | 'environment'>): string {
  const named = namedFile(environment)
  if (named !== undefined) return named
  const [first, last] = USUAL_FILES
  try {
    read(first)
    return first
  } catch {
    return last
  }
}

function namedFile(environment: LoadOptions['environment']): string | undefined {
  return VARIABLES.map(name => environment[name]).find(path => path !== undefined && path !== '')
}

/** Undefined if the daemon manages no applications. `memberCount`: the length of an old file's member list. */
export function readAvailability(
  settings: Settings,
  options: LoadOptions,
  memberCount: number,
  ring: RingSecurity,
): AvailabilityConfiguration | undefined {
  if (settings.text('amf.mode') !== 'enabled') return undefined
  const file = amfFilePath(options)
  if (!ring.usesKey) warnAboutOpenRing(settings, ring)
  warnAboutMajority(settings, memberCount)
  let text: string
  try {
    text = withPlainBlanks(textFileText(options.read(file)))
  } catch (error) {
    // This node may get them from others.
    if (namedFile(options.environment) === undefined && (error as NodeJS.ErrnoException).code === 'ENOENT') {
      settings.warn(`amf.mode is enabled, and this node has no ${file}: it runs what other nodes have in theirs.`)
      return { file, problems: [] }
    }
    const message = `Can't read file ${file}: ${errorText(error)}`
    const help = `write the applications there, or name another file in ${VARIABLES[0]}`
    return { file, problems: [problemAt({ file, line: 0, column: 0 }, message, help)] }
  }
  const reading = readAmfModel(text)
  if ('problems' in reading) {
    const problems = reading.problems.map(({ line, message, help }) => problemAt(placeOf(file, line), message, help))
    return { file, problems }
  }
  for (const { line, message, help } of reading.warnings) settings.warn(`${file}:${line}: ${message}: ${help}.`)
  const clusterNodes = reading.model.nodes.map(({ name, clusterNode }) => ({ name, clusterNode }))
  warnAboutNodes(settings, file, clusterNodes, options.host.hostname)
  return { file, problems: [] }
}

/** The model names the programs to start, and the manager accepts a new one from the ring. */
function warnAboutOpenRing(settings: Settings, ring: RingSecurity): void {
  settings.warn(
    'amf.mode is enabled, and packets are not authenticated: any host that can reach the ring can start programs as ' +
      `root on every node. Create a key with corosync-keygen, then ${stepsToEncrypt(settings.map, ring)} on every node.`,
    'amf.mode',
  )
}

/** Of two nodes, the one that is left is no majority. */
function warnAboutMajority(settings: Settings, memberCount: number): void {
  if (settings.legacy && memberCount === 0) {
    const loss = lossText({ list: 'none', voters: 0, map: settings.map }, ['availability'])
    settings.warn(
      `amf.mode is enabled, and the file lists no nodes, so the manager follows the cluster's quorum. ${loss}`,
    )
    return
  }
  const nodes = settings.map.keys('nodelist.node.').filter(key => key.endsWith('.ring0_addr'))
  const voters = nodes.filter(key => settings.given(key.replace('ring0_addr', 'shared_state')) !== 'no')
  if ((settings.legacy ? memberCount : voters.length) !== 2) return
  settings.warn(
    'amf.mode is enabled, and only two nodes vote on what runs where: when one is lost, the other one ends its ' +
      'applications. Add a third node, which may have no applications.',
  )
}

function problemAt(place: Place, message: string, help: string): ConfigProblem {
  return { stage: 'parser', ...place, message, help }
}

/** What concerns several objects has no line. */
function placeOf(file: string, line: number): Place {
  return { file, line, column: line === 0 ? 0 : 1 }
}

/** Nodes may also be named by their hosts, whose names are known of this node only. */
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
      `${file}: safAmfNode = ${name} is on '${clusterNode}', and the nodelist has no such name, ${names}. ` +
        'Correct saAmfNodeClmNode, unless it is the name of a host.',
    )
  }
}
