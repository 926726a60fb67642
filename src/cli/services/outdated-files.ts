// Finds the files that a change of the node list has outdated. In: the credential file in use, the new list, and the
// server's connection. Out: notes, each with the command that updates the files. It changes no file, and never fails.

import { X509Certificate } from 'node:crypto'
import { readdir, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { TLSSocket } from 'node:tls'
import { readLimitedFile } from '../../base/sys/limited-file.js'
import { parseServerAddress } from '../../client/addresses.js'
import { readCredentialFile } from '../../client/settings.js'
import type { CallClient } from '../../connection/call-protocol/client.js'
import { CALLS_PORT } from '../../connection/call-protocol/network.js'
import type { ServerDirectory } from '../../connection/call-protocol/server-directory.js'
import { covers } from '../../node/access/advertised-address.js'
import type { ListedNode } from '../../node/access/node-listing.js'
import { endpointText, parseEndpoint, SECRET_FILES } from '../../node/access/options.js'
import { filterAsync, type NodeHosts } from './node-hosts.js'
import { SERVICES_PROGRAM } from './options.js'

/** A larger file beside a credential file is something else, and is not read. */
const FILE_BYTES_MAX = 1 << 20

export interface ServingNode extends Pick<ListedNode, 'nodeId' | 'address' | 'currentAddress'> {
  /** `HOST:PORT` as clients learn it, which may be in another network than `address`. */
  readonly advertised?: string | undefined
}

export function servingNodes(nodes: readonly ListedNode[], server: CallClient): readonly ServingNode[] {
  const { servers = [] } = (server.servers ?? {}) as Partial<ServerDirectory>
  return nodes
    .filter(({ isLeaving }) => !isLeaving)
    .map(node => ({ ...node, advertised: servers.find(({ nodeId }) => nodeId === node.nodeId)?.address }))
}

/** The certificate in the folder of `init` wins over the server's, because the new host gets a copy of that one. */
export async function certificateNotes(
  host: string,
  ownFile: string | undefined,
  { socket }: CallClient,
): Promise<readonly string[]> {
  const folder = dirname(ownFile ?? '')
  const path = join(folder, 'node', SECRET_FILES.certFile)
  const read = async (): Promise<X509Certificate> => new X509Certificate(await readLimitedFile(path))
  const local = ownFile === undefined ? undefined : await read().catch(() => undefined)
  const certificate = local ?? (socket instanceof TLSSocket ? socket.getPeerX509Certificate() : undefined)
  if (certificate === undefined || covers(certificate, host)) return []
  // `init` also adds the host to the credential files, with this port.
  const port = socket.remotePort ?? CALLS_PORT
  const server = shellWord(port === CALLS_PORT ? host : endpointText({ host, port }))
  const command = `${SERVICES_PROGRAM} init ${local ? shellWord(folder) : 'DIR'} --renew --host ${server}`
  const fact = `the servers' certificate lacks ${host}, so clients cannot connect under that name`
  return [`${fact}. Before you copy the secrets to that host, run: ${command}`]
}

export async function credentialNotes(
  ownFile: string | undefined,
  nodes: readonly ServingNode[],
  hosts: NodeHosts,
): Promise<readonly string[]> {
  if (ownFile === undefined) return []
  const folder = dirname(ownFile)
  const beside = (await readdir(folder).catch(() => [])).filter(name => name.endsWith('.json'))
  const paths = [...new Set([join(ownFile), ...beside.map(name => join(folder, name))])].sort()
  const trusted = (await readCredentialFile(ownFile).catch(() => undefined))?.ca
  const outdated = new Map<string, string[]>()
  for (const path of paths) {
    const servers = await updatedServers(path, trusted, nodes, hosts).catch(() => undefined)
    if (servers !== undefined) outdated.set(servers, [...(outdated.get(servers) ?? []), path])
  }
  return Array.from(outdated, ([servers, files]) => {
    const command = `${SERVICES_PROGRAM} credential update ${files.map(shellWord).join(' ')} --hosts ${shellWord(servers)}`
    return `credential files are outdated. As the last step, run this, and give them to the clients: ${command}`
  })
}

/** Undefined if the file is up to date, or belongs to another cluster. Rejects if it is no credential file. */
async function updatedServers(
  path: string,
  trusted: unknown,
  nodes: readonly ServingNode[],
  hosts: NodeHosts,
): Promise<string | undefined> {
  const stats = await stat(path)
  if (!stats.isFile() || stats.size > FILE_BYTES_MAX) return undefined
  const file = await readCredentialFile(path)
  const authorities = (ca: unknown): readonly string[] => `${ca ?? ''}`.replace(/\s/g, '').split(/-+[A-Z]+-+/)
  const isOfCluster = file.ca === trusted || authorities(file.ca).some(one => one && authorities(trusted).includes(one))
  // Sockets and tcp:// are local, and a fixed list may name a load balancer.
  if (!isOfCluster || !file.servers || file.learnServers === false) return undefined
  const listed = `${file.servers}`.split(',').map(text => parseServerAddress(text.trim()))
  const servers = listed.flatMap(server => (server.kind === 'tls' ? [server] : []))
  if (servers.length < listed.length) return undefined
  const ofNodes = await Promise.all(
    nodes.map(async ({ address, currentAddress, advertised }) => {
      const names = [address, currentAddress, parseEndpoint(advertised ?? '')?.host]
      const named = await filterAsync(servers, ({ host }) => hosts.isAmong(host, names))
      if (named.length > 0) return named.map(({ text }) => text)
      return [advertised ?? endpointText({ host: address, port: servers[0]!.port })]
    }),
  )
  const updated = new Set(ofNodes.flat())
  const present = new Set(servers.map(({ text }) => text))
  return updated.size === present.size && [...updated].every(text => present.has(text))
    ? undefined
    : [...updated].join()
}

function shellWord(text: string): string {
  return /^[\w.,:/@%+=-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`
}
