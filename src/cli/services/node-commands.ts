// The commands `node ...` of corosync-services. In: parsed arguments. Out: calls on one server, and their results.

import type { ListedNode } from '../../library/access/admin-calls.js'
import type { CallClient } from '../../library/call-protocol/client.js'
import type { MemberStatus } from '../../library/cluster/cluster-membership.js'
import { nodesInWords } from '../../library/core/members.js'
import { U32_MAX } from '../../library/core/validation/arguments.js'
import { wholeNumber } from '../getopt.js'
import { withOptionNames } from '../standalone/option-names.js'
import {
  type AdminCommand,
  type AdminCommands,
  type AdminOutput,
  type AdminRequest,
  adminOutput,
  tableLines,
} from './admin-command.js'
import { changeOn, withServer } from './admin-connection.js'
import { SERVICES_PROGRAM, servicesFailure } from './options.js'

/** After this long, a removal says what it waits for. */
const SLOW_REMOVAL_MS = 2000
const ROLE = 'It needs the role admin without a prefix.'

export const NODE_COMMANDS: AdminCommands = {
  'node list': { help: `Lists the standalone or embedded nodes. ${ROLE}`, run: listNodes },
  'node add': {
    operands: ['ID', 'HOST'],
    help: `Adds a node, before its first start. ${ROLE}`,
    run: nodeChange('node.add', 'was added; now start it'),
  },
  'node remove': { operands: ['ID,...'], help: `Removes nodes, which may be down. ${ROLE}`, run: removeNodes },
  'node set-address': {
    operands: ['ID', 'HOST'],
    help: `Gives a stopped node a new address. ${ROLE}`,
    run: nodeChange('node.setAddress', 'has the new address'),
  },
}

export async function nodesOf(server: CallClient): Promise<readonly ListedNode[]> {
  return (await server.call<{ nodes: ListedNode[] }>('node.list')).nodes
}

async function listNodes({ settings }: AdminRequest): Promise<AdminOutput> {
  const nodes = await withServer(settings, nodesOf)
  const rows = nodes.map(({ nodeId, address, name, isRunning, isLeaving, sharedState, haltedServices }) => [
    `${nodeId}`,
    name === undefined ? address : `${address} (${name})`,
    [
      isRunning ? 'running' : 'absent',
      ...(isLeaving ? ['leaving'] : []),
      ...(sharedState === false ? ['no vote'] : []),
      ...(haltedServices ? [`halted: ${haltedServices.join(', ')}`] : []),
    ].join(', '),
  ])
  return adminOutput('nodes', { nodes }, tableLines([['ID', 'ADDRESS', 'STATE'], ...rows]))
}

function nodeChange(call: string, result: string): AdminCommand['run'] {
  return async ({ operands: [id, address], settings }) => {
    const nodeId = nodeIdOf(id!)
    await withServer(settings, server => changeOn(server, call, { nodeId, address })).catch((error: Error) => {
      error.message = withOptionNames(error.message)
      throw error
    })
    return adminOutput('node', { nodeId, address }, [`node ${nodeId} ${result}`])
  }
}

/** The removals overlap, because one of them may need a majority without the other absent nodes. */
async function removeNodes({ operands: [list], settings, terminal }: AdminRequest): Promise<AdminOutput> {
  const ids = list!.split(',').map(nodeIdOf)
  const remove = async (server: CallClient): Promise<void> => {
    const notice = removalNotice(ids, await nodesOf(server))
    const timer = setTimeout(() => terminal.err(`${SERVICES_PROGRAM}: ${notice}`), SLOW_REMOVAL_MS)
    await Promise.all(ids.map(nodeId => changeOn(server, 'node.remove', { nodeId }))).finally(() => clearTimeout(timer))
  }
  await withServer(settings, remove, { avoided: ids })
  const lines = ids.map(nodeId => `node ${nodeId} was removed`)
  return adminOutput('node-remove', { nodeIds: ids }, lines)
}

function removalNotice(ids: readonly number[], nodes: readonly MemberStatus[]): string {
  const waiting = `waiting until a majority in every service has removed ${nodesInWords(ids)} from its voters`
  const absent = nodes.filter(node => !node.isRunning && !ids.includes(node.nodeId)).map(({ nodeId }) => nodeId)
  if (absent.length === 0)
    return `${waiting}; if you have forced a recovery over the network, repeat that with --server SOCKET`
  return `${waiting}. Start ${nodesInWords(absent)}, or remove all lost nodes together: node remove ${[...ids, ...absent]}`
}

function nodeIdOf(text: string): number {
  const nodeId = wholeNumber(text, 1, U32_MAX)
  if (nodeId === undefined) throw servicesFailure(`ID must be a number from 1 to ${U32_MAX}, not '${text}'`)
  return nodeId
}
