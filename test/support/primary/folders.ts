// Every sequence in which an operator changes ports and handles folders, between partitions. The shipped search lists
// simulated state directories. In: a sequence. Out: it throws on two primaries or a lost write, or if the cluster does
// not serve once each node has only the folder that it used last.

import assert from 'node:assert/strict'
import { findOtherFolders } from '../../../src/coordination/storage/other-folders.js'
import { emptyRecord } from '../../../src/replication/primary/records.js'
import { Prng } from '../../../src/sim/prng.js'
import { PrimaryCluster } from './cluster.js'
import { NodeDisks } from './node.js'

const STATE_DIR = '/simulated'

class Host {
  readonly folders = new Map<string, NodeDisks>()
  configured = 'services-a-1'
  other = 'services-b-1'
  lastUsed: NodeDisks
  isOtherUnreadable = false

  constructor(disks: NodeDisks) {
    this.lastUsed = disks
    this.folders.set(this.configured, disks)
  }

  async list(path: string): Promise<readonly string[]> {
    if (path === STATE_DIR) return [...this.folders.keys()]
    const [name = '', inner] = path.slice(STATE_DIR.length + 1).split('/')
    if (!this.folders.has(name)) throw Object.assign(new Error(path), { code: 'ENOENT' })
    if (name === this.other && this.isOtherUnreadable) throw Object.assign(new Error(path), { code: 'EIO' })
    return [inner === undefined ? 'primary' : 'decision']
  }
}

function changePort(host: Host): void {
  Object.assign(host, { configured: host.other, other: host.configured })
}

/** What an operator does while a node is stopped. */
const ACTIONS: Readonly<Record<string, (host: Host) => void>> = {
  port: changePort,
  unreadable(host) {
    changePort(host)
    host.isOtherUnreadable = true
  },
  // Only the record is copied, so the logs hide no fault of the voting behind one of their own.
  copy(host) {
    changePort(host)
    if (!host.folders.has(host.configured)) host.folders.set(host.configured, { ...host.lastUsed })
  },
  damage({ lastUsed }) {
    Object.assign(lastUsed, { record: emptyRecord(lastUsed.record.id + 1), wasDamaged: true })
  },
  choose(host) {
    host.folders.clear()
    host.folders.set(host.configured, host.lastUsed)
  },
}

/** Node 4 is new, and always reaches node 3. A recovery is forced only while all nodes are in one ring. */
const EVENTS = [
  ...Object.keys(ACTIONS).flatMap(action => ['1', '23', '123'].map(nodes => `${action} ${nodes}`)),
  ...['1|234', '12|34', '1234'].map(sides => `partition ${sides}`),
  'add 4',
  'force 3',
]

/** Each starts from a primary of three nodes, and from one that has shrunk to node 1. */
export const FOLDER_SEQUENCES: readonly (readonly string[])[] = [[], ['partition 12|34', 'partition 1|234']].flatMap(
  start => EVENTS.flatMap(a => EVENTS.flatMap(b => EVENTS.map(c => [...start, a, b, c]))),
)

export async function runFolderSequence(events: readonly string[], seed: number): Promise<void> {
  const prng = new Prng(seed, 'folders')
  const cluster = new PrimaryCluster('123', { seed }).partition('1234')
  const hosts = [1, 2, 3].map(id => new Host(cluster.disks.get(id)!))
  const restart = async (id: number, action: string): Promise<void> => {
    const host = hosts[id - 1]!
    cluster.kill(id)
    ACTIONS[action]!(host)
    const isRefused = (await findOtherFolders(`${STATE_DIR}/${host.configured}`, path => host.list(path))).length > 0
    if (!isRefused) {
      host.lastUsed = host.folders.get(host.configured) ?? new NodeDisks(prng)
      host.folders.set(host.configured, host.lastUsed)
    }
    cluster.disks.set(id, isRefused ? undefined : host.lastUsed)
    cluster.start(id, true, isRefused ? [0] : [0, 1, 2], isRefused)
  }
  const run = async (event: string): Promise<string> => {
    const [action, nodes] = event.split(' ') as [string, string]
    if (action === 'partition') return cluster.partition(nodes).serving()
    if (action === 'force') {
      cluster.partition('1234').settle()
      const node = cluster.nodes.get(Number(nodes))!
      if (!node.hasOtherFolder) for (const { replica } of node.logs) replica.forceRecovery()
      return cluster.serving()
    }
    if (action !== 'add') for (const id of nodes) await restart(Number(id), action)
    else if (!cluster.nodes.has(4)) cluster.start(4)
    return cluster.partition().serving()
  }
  cluster.serving()
  for (const event of [...events, 'choose 123']) await run(event)
  const serving = await run(events.some(event => event.startsWith('damage')) ? 'force 3' : 'partition 1234')
  assert.equal(serving, [...cluster.nodes.keys()].sort().join(''))
}
