// Finds the address of a node whose own host name resolves to a loopback address, as Debian's /etc/hosts makes it do.
// In: a description. Out: the addresses of its names, where this node's is one that reaches the other nodes.

import type { NodeDescription } from '../../connection/embedded/node-description.js'
import { isLoopbackAddress, parseIp } from '../../engine/config/ip.js'
import { resolveNames } from '../../runtime/executive/host.js'
import type { LookupResult } from '../../runtime/executive/name-service.js'
import { localAddressTowards } from '../membership/join-request.js'

/** Debian and Ubuntu give the name of the host this address. */
const DEBIAN_OWN_ADDRESS = '127.0.1.1'

/** A route does not depend on the port, and no packet is sent. */
const ANY_PORT = 5405

export async function resolveNodes(
  { nodeId, nodes }: NodeDescription,
  warn: (message: string) => void,
): Promise<ReadonlyMap<string, LookupResult>> {
  const names = nodes.flatMap(({ address }) => (parseIp(address) === undefined ? [address] : []))
  const answers = await resolveNames(names, { warn })
  const name = nodes.find(node => node.nodeId === nodeId)?.address ?? ''
  const own = answers.get(name)
  if (own === undefined) return answers
  const peers = nodes
    .filter(node => node.nodeId !== nodeId)
    .map(({ address }) => answers.get(address)?.found ?? [address])
  if (peers.length === 0 && `${own.found}` === DEBIAN_OWN_ADDRESS) {
    const fault = `The name '${name}' of this node resolves to the loopback address ${DEBIAN_OWN_ADDRESS}`
    warn(`${fault}, so no other host can join it. List the address of this host in /etc/hosts.`)
  }
  return new Map(answers).set(name, await reachableAnswer(own, peers, host => localAddressTowards(host, ANY_PORT)))
}

/**
 * `peers` has the numeric addresses of each other node. `towards` gives the local address that has a route to one. An
 * answer without addresses makes the start wait, and its `failure` says why.
 */
export async function reachableAnswer(
  own: LookupResult,
  peers: readonly (readonly string[])[],
  towards: (host: string) => Promise<string | undefined>,
): Promise<LookupResult> {
  const loopback = own.found.filter(isLoopbackAddress)
  const remote = peers.flat().filter(host => !isLoopbackAddress(host))
  const without = (cause: string): LookupResult => ({
    found: [],
    failure: `it has only the loopback address ${loopback[0]}, and ${cause}. List the address of this host in /etc/hosts`,
  })
  if (loopback.length === 0 || peers.some(hosts => hosts.length > 0 && hosts.every(isLoopbackAddress))) return own
  if (remote.length === 0) {
    const mustWait = peers.length > 0 && loopback.length === own.found.length && loopback.includes(DEBIAN_OWN_ADDRESS)
    return mustWait ? without('the name of no other node resolves') : own
  }
  if (loopback.length < own.found.length) return { found: own.found.filter(host => !loopback.includes(host)) }
  const locals = await Promise.all(remote.map(towards))
  const found = locals.flatMap(local => (local === undefined || remote.includes(local) ? [] : local))
  if (found.length > 0) return { found: [...new Set(found)] }
  // The other nodes run on this host, where they can reach a loopback address.
  return locals.some(local => local !== undefined) ? own : without(`this host has no route to ${remote[0]}`)
}
