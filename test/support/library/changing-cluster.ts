// Embedded nodes on loopback addresses, for tests that change the node list. Node N is at 127.0.0.N by default.

import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import {
  type Cluster,
  type JoinClusterOptions,
  joinCluster,
  type NodeDescription,
  type StartOptions,
  startNode,
} from '../../../src/index.js'
import { followingReplicas } from '../../../src/node/membership/local-voters.js'
import { eventually } from '../processes/eventually.js'
import { freePort } from '../processes/free-port.js'

export const KEY = 'b1946ac92492d2347c6235b4d2611184'
export const addressed = (...ids: number[]) => ids.map(nodeId => ({ nodeId, address: `127.0.0.${nodeId}` }))
export const idsOf = (cluster: Cluster) => cluster.nodeList().map(({ nodeId }) => nodeId)

/** Waits until every replica on these nodes has exactly these voters, and the nodes are ready. */
export async function untilVoters(voters: readonly number[], ...nodes: Cluster[]) {
  const hasVoters = (node: Cluster) => followingReplicas(node).every(each => `${each.settledVoters()}` === `${voters}`)
  await eventually(`the voters are ${voters}`, () => nodes.every(hasVoters))
  await Promise.all(nodes.map(node => node.ready({ waitMs: 60_000 })))
}

export async function changingCluster(t: TestContext, common: Omit<StartOptions, 'config'>) {
  const port = await freePort()
  const root = mkdtempSync(join(tmpdir(), 'corosync-members-'))
  const started: Cluster[] = []
  const lines: string[] = []
  t.after(async () => {
    for (const cluster of started) cluster.context.departure.handOverMs = 0
    await Promise.all(started.map(cluster => cluster.close()))
    rmSync(root, { recursive: true })
  })
  const volume = (name: number | string) => {
    mkdirSync(join(root, `${name}`), { recursive: true })
    return join(root, `${name}`)
  }
  const optionsOf = (name: number | string): Omit<StartOptions, 'config'> => ({
    stateDir: volume(name),
    log: ({ subsystem, level, message }) => {
      if (subsystem === 'CPG' || level === 'error') lines.push(`${name}: ${message}`)
    },
    ...common,
  })
  const track = async (starting: Promise<Cluster>) => {
    started.push(await starting)
    return starting
  }
  const describe = (nodeId: number, nodes: NodeDescription['nodes'], more: Partial<NodeDescription> = {}) => ({
    ...optionsOf(nodeId),
    config: { nodeId, nodes, port, clusterName: 'shop', token: 3000, ...more },
  })
  const start = (...args: Parameters<typeof describe>) => track(startNode(describe(...args)))
  return {
    port,
    lines,
    volume,
    describe,
    start,
    /** Starts a node with the volume of that name. */
    startIn: (name: string, ...args: Parameters<typeof describe>) =>
      track(startNode({ ...describe(...args), ...optionsOf(name) })),
    wipe: (name: number) => rmSync(volume(name), { recursive: true }),
    /** Joins with the volume and the address of that number. */
    join: (host: number, more: Partial<JoinClusterOptions> = {}) =>
      track(joinCluster({ ...optionsOf(host), member: '127.0.0.1', port, address: `127.0.0.${host}`, ...more })),
    async found(...ids: number[]) {
      const nodes = await Promise.all(ids.map(id => start(id, addressed(...ids))))
      await untilVoters(ids, ...nodes)
      await nodes[0]!.map('orders').set('first', 1)
      return nodes as [Cluster, Cluster, Cluster, ...Cluster[]]
    },
  }
}
