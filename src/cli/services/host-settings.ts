// The settings of a host that a command admits. In: the server's own settings, the node list, and the new node. Out:
// the variables and the lines of /etc/corosync-node/environment, and notes on what the operator has to check.

import { parseIp } from '../../engine/config/ip.js'
import { isLoopbackHost } from '../../node/access/advertised-address.js'
import type { ListedNode, NodeListing } from '../../node/access/node-listing.js'
import { endpointText, parseEndpoint } from '../../node/access/options.js'
import { variableOf } from '../standalone/environment.js'
import { isSameName } from './node-hosts.js'

/** As in the guide to the deployment under systemd. */
const MINIMAL = { [variableOf('secrets-dir')]: '/etc/corosync-node/secrets', [variableOf('listen')]: '0.0.0.0' }
const ADVERTISE = variableOf('advertise')

export interface HostSettings {
  readonly variables: Readonly<Record<string, string>>
  readonly notes: readonly string[]
}

/** `serverId` is the node that has sent the listing. */
export function hostSettings(
  { nodes, settings }: NodeListing,
  serverId: number,
  { nodeId, address }: Pick<ListedNode, 'nodeId' | 'address'>,
): HostSettings {
  const peers = nodes.filter(node => node.nodeId !== nodeId && !node.isLeaving).map(node => node.address)
  const place =
    peers.length === 0
      ? { [variableOf('nodes')]: `${nodeId}=${address}` }
      : { [variableOf('join')]: peers.join(), [variableOf('address')]: address }
  const variables: Record<string, string> = { [variableOf('node-id')]: `${nodeId}`, ...place, ...(settings ?? MINIMAL) }
  const notes: string[] = []
  if (settings === undefined) {
    const cause = `node ${serverId} is embedded, and does not report its settings`
    notes.push(`these settings are minimal, because ${cause}. Add its ports, quota, key files and feature level`)
  }
  const server = nodes.find(node => node.nodeId === serverId)
  const ownHosts = [server?.address, server?.currentAddress].filter(host => host !== undefined)
  const isOwn = (host: string): boolean => ownHosts.some(own => isSameName(own, host))
  for (const option of ['listen', 'status']) {
    const name = variableOf(option)
    const value = variables[name] ?? ''
    const endpoint = parseEndpoint(value)
    if (endpoint === undefined || /^[0.:]+$/.test(endpoint.host)) continue
    if (isLoopbackHost(endpoint.host) && !isOwn(endpoint.host)) continue
    // The status port takes no host name.
    const host = option === 'status' && parseIp(address) === undefined ? 'localhost' : address
    variables[name] = endpointText({ host, port: endpoint.port })
    if (host !== address || !isOwn(endpoint.host)) notes.push(`check ${name}: on node ${serverId}, it is ${value}`)
  }
  if ((variables[ADVERTISE] ?? 'none') !== 'none') {
    notes.push(`add ${ADVERTISE} if this host needs it: on node ${serverId}, it is ${variables[ADVERTISE]}`)
    delete variables[ADVERTISE]
  }
  return { variables, notes }
}

/** Both systemd and a shell read these lines. */
export function settingLines(variables: HostSettings['variables']): readonly string[] {
  return Object.entries(variables).map(
    ([name, value]) => `${name}=${/^[\w.,:/=@%+-]*$/.test(value) ? value : `"${value.replace(/["\\$`]/g, '\\$&')}"`}`,
  )
}
