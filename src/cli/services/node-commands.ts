// The commands `node ...` of corosync-services, and the listing. In: parsed arguments. Out: calls on one server, and
// their results. node-changes.ts has the commands that change the list.

import { tableLines } from '../../base/table.js'
import { servicesInWords } from '../../coordination/service/service-status.js'
import type { ListedNode } from '../../node/access/node-listing.js'
import { keyFileFingerprint } from '../../node/membership/key-files.js'
import { type AdminCommands, type AdminOutput, type AdminRequest, adminOutput } from './admin-command.js'
import { nodeStatusOf, withServer } from './admin-connection.js'
import {
  addNodeCommand,
  listingOf,
  removeNodesCommand,
  replaceNodeCommand,
  setNodeAddressCommand,
} from './node-changes.js'
import { nodeText } from './node-hosts.js'
import { NODE_LIST_OPTIONS, ShellOutcome, servicesFailure } from './options.js'

const ROLE = 'It needs the role admin without a prefix.'
const NODE = 'is an id, or a name or address of a host.'
const SETTINGS = 'It prints the settings of that host, for /etc/corosync-node/environment.'

export const NODE_COMMANDS: AdminCommands = {
  'node list': {
    withArgument: ['has-key'],
    help: `Lists the standalone or embedded nodes, with the fingerprints of their ring keys.\n${ROLE}\n\n${NODE_LIST_OPTIONS}`,
    run: listNodes,
  },
  'node add': {
    operands: ['[ID]', 'HOST'],
    help: `Adds a node before its first start, by default with a new id. A member stays as it is.\n${SETTINGS}\n${ROLE}`,
    run: addNodeCommand,
  },
  'node replace': {
    operands: ['OLD', 'NEW'],
    help: `Gives the id of the stopped node OLD to the host NEW, which may be the same. OLD ${NODE}\n${SETTINGS}\n${ROLE}`,
    run: replaceNodeCommand,
  },
  'node remove': {
    operands: ['NODE,...'],
    help: `Removes nodes, which may be down. NODE ${NODE}\n${ROLE}`,
    run: removeNodesCommand,
  },
  'node set-address': {
    operands: ['NODE', 'HOST'],
    help: `Gives a stopped node, which keeps its disk, a new address. NODE ${NODE}\n${SETTINGS}\n${ROLE}`,
    run: setNodeAddressCommand,
  },
}

async function listNodes({ settings, options }: AdminRequest): Promise<AdminOutput> {
  const keyFile = options.get('has-key')
  const wanted = keyFile === undefined ? undefined : fingerprintOfFile(keyFile)
  const [{ nodes }, status] = await withServer(settings, server =>
    Promise.all([listingOf(server), wanted === undefined ? undefined : nodeStatusOf(server)]),
  )
  const rows = nodes.map(({ nodeId, address, name, isRunning, isLeaving, sharedState, haltedServices }) => [
    `${nodeId}`,
    name === undefined ? address : `${address} (${name})`,
    [
      isRunning ? 'running' : 'absent',
      ...(isLeaving ? ['leaving'] : []),
      ...(sharedState === false ? ['no vote'] : []),
      ...(haltedServices ? [`halted: ${servicesInWords(haltedServices)}`] : []),
    ].join(', '),
  ])
  const output = adminOutput('nodes', { nodes }, [
    ...tableLines([['ID', 'ADDRESS', 'STATE'], ...rows]),
    ...keyLines(nodes),
  ])
  if (wanted === undefined) return output
  const lacks = nodes.flatMap(node => (node.ringKeys?.includes(wanted) ? [] : `${nodeText(node)} ${lackOf(node)}`))
  if (lacks.length === 0 && !status?.hasMajority) lacks.push('the server has no majority, so its list may be outdated')
  if (lacks.length === 0) return output
  const failure = new ShellOutcome(`not every node has the key ${wanted} of ${keyFile}: ${lacks.join('; ')}`, 2)
  return { ...output, failure }
}

/** A further column would pass for a part of the state, which scripts read up to the end of the line. */
function keyLines(nodes: readonly ListedNode[]): readonly string[] {
  return nodes.map(({ nodeId, ringKeys }) => {
    const [key = 'none', next] = ringKeys ?? ['unknown']
    return `# ring key of node ${nodeId}: ${key}${next === undefined ? '' : `, next key: ${next}`}`
  })
}

function lackOf({ isRunning, ringKeys }: ListedNode): string {
  if (!isRunning) return 'is absent'
  return ringKeys === undefined ? 'does not report its keys, and may run a release before 0.5.0' : 'runs without it'
}

function fingerprintOfFile(keyFile: string): string {
  try {
    return keyFileFingerprint(keyFile, '--has-key')
  } catch (error) {
    throw servicesFailure((error as Error).message)
  }
}
