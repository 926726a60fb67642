// Asks a cluster about the disk of a stopped node, from that node's host. In: the node's folder, and the hosts, port
// and keys of its settings. Out: a verdict. It only reads the folder, and its datagrams change nothing on any node.

import { randomUUID } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { nodesInWords } from '../../connection/core/members.js'
import { parseIp } from '../../engine/config/ip.js'
import type { MembershipDatagrams } from '../../node/membership/datagrams.js'
import { type DiskVerdict, diskVerdict, type StoppedDisk } from '../../node/membership/disk-standing.js'
import type { InquiryReply } from '../../node/membership/inquiries.js'
import { datagramsWithKeys } from '../../node/membership/key-files.js'
import { readListFile, type StoredNode } from '../../node/membership/list-file.js'
import { replicaNumber } from '../../replication/consensus/replica-id.js'
import { decodeHistory } from '../../replication/consensus/stored-history.js'
import { parseFile } from '../../replication/storage/damage.js'
import { IDENTITY_FILE } from '../../replication/storage/file-names.js'
import { DirectoryFiles } from '../../replication/storage/files.js'
import { readFiles } from '../../replication/storage/read-files.js'
import { decodeIdentity } from '../../replication/storage/records.js'
import { addressesOfName } from '../../runtime/executive/name-service.js'
import { RING_PORT, type SetAsideOptions } from './options.js'

const REPEAT_MS = 250
/** How long to wait for a node with a majority. The others may first have to notice that this node has stopped. */
const REPLY_MS = 5000
/** How long the other nodes may take after that reply. One of them may know a later list. */
const LATER_REPLY_MS = 750

export interface DiskFinding {
  readonly verdict: DiskVerdict
  /** The evidence, as text. */
  readonly observed: string
}

export async function inquireAboutDisk(folder: string, nodeId: number, options: SetAsideOptions): Promise<DiskFinding> {
  const stored = await readListFile(folder).catch(() => undefined)
  const own = await stoppedDisk(folder, nodeId, stored)
  const listed = stored?.list.nodes.filter(node => node.nodeId !== nodeId).map(({ address }) => address) ?? []
  const hosts = [...new Set([...options.hosts, ...listed])]
  const port = options.port ?? Number(stored?.settings.port ?? RING_PORT)
  const without = (observed: string): DiskFinding => ({ verdict: diskVerdict(own, []), observed })
  if (hosts.length === 0) return without('neither the state nor --nodes or --join names another node')
  if (options.encryption === undefined) return without('there is no --secrets-dir with the ring key')
  let datagrams: MembershipDatagrams
  try {
    datagrams = datagramsWithKeys(options.encryption)
  } catch (error) {
    return without((error as Error).message)
  }
  const replies = await ask(hosts, port, datagrams, nodeId)
  const verdict = diskVerdict(own, replies)
  const current = [...new Set(replies.filter(({ isCurrent }) => isCurrent).map(reply => reply.nodeId))].sort(
    (a, b) => a - b,
  )
  if (current.length > 0) {
    const finding = verdict === 'unknown' ? ', but another state or an older one' : ''
    return { verdict, observed: `the replies of ${nodesInWords(current)} show a majority${finding}` }
  }
  if (replies.length > 0)
    return { verdict, observed: 'the nodes that have replied have no majority, and may need this disk to get one' }
  const guess = 'they may be down, have another ring key, or run a release before 0.5.0'
  return { verdict, observed: `none of ${hosts.join(', ')} has replied on UDP port ${port}; ${guess}` }
}

async function stoppedDisk(folder: string, nodeId: number, stored: StoredNode | undefined): Promise<StoppedDisk> {
  const files = new DirectoryFiles(join(folder, 'maps'))
  const identity = await parseFile(files, IDENTITY_FILE, decodeIdentity).catch(() => undefined)
  const readLog = async (): Promise<StoppedDisk['log']> => {
    const { image } = (await readFiles(files, 0)).saved
    if (image === undefined) return undefined
    const { features, point } = decodeHistory(image.history)
    return { origin: `${features.restoredAt}.${features.root.join('.')}`, term: point.term }
  }
  return {
    nodeId,
    listId: stored?.removedAt ?? stored?.list.id,
    knowsOfRemoval: stored?.removedAt !== undefined,
    disk: identity && replicaNumber(identity.directoryId),
    log: await readLog().catch(() => undefined),
  }
}

/** Resolves with the last reply from each address. */
async function ask(
  hosts: readonly string[],
  port: number,
  datagrams: MembershipDatagrams,
  subject: number,
): Promise<readonly InquiryReply[]> {
  const found = await Promise.all(
    hosts.map(async host => (parseIp(host) ? [host] : (await addressesOfName(host, { timeoutMs: REPLY_MS })).found)),
  )
  const addresses = [...new Set(found.flat())]
  const request = randomUUID()
  const replies = new Map<string, InquiryReply>()
  let until = performance.now() + REPLY_MS
  const sockets = addresses.map(address =>
    createSocket(parseIp(address)?.family === 6 ? 'udp6' : 'udp4')
      .on('error', () => {})
      .on('message', (bytes, source) => {
        const message = datagrams.decode(bytes, source.address)
        if (message?.kind !== 'standing' || message.request !== request || replies.get(address)?.isCurrent) return
        replies.set(address, message)
        if (message.isCurrent) until = Math.min(until, performance.now() + LATER_REPLY_MS)
      }),
  )
  const inquiry = datagrams.encode({ kind: 'inquiry', request, subject })
  const isAwaited = (address: string): boolean => replies.get(address)?.isCurrent !== true
  while (performance.now() < until && addresses.some(isAwaited)) {
    for (const [index, address] of addresses.entries()) {
      if (isAwaited(address)) for (const datagram of inquiry) sockets[index]!.send(datagram, port, address, () => {})
    }
    await pause(REPEAT_MS)
  }
  for (const socket of sockets) socket.close()
  return [...replies.values()]
}
