// Connects the editor of the node list to a real node. In: a cluster handle. Out: the `EditorHost` of list-editor.ts.

import { randomUUID } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import type { ClusterHandle } from '../../connection/core/handle.js'
import { addressesOfName } from '../../runtime/executive/name-service.js'
import type { EditorHost } from './list-editor.js'
import { ListStore } from './list-store.js'
import { followingReplicas, replicaThatNeeds } from './local-voters.js'

export function editorHostOf(cluster: ClusterHandle): EditorHost {
  const { context } = cluster
  const ended = new AbortController()
  setMaxListeners(0, ended.signal)
  cluster.once('end', () => ended.abort())
  const warn = (message: string): void => context.log('warning', message)
  return {
    nodeId: cluster.nodeId,
    get members(): readonly number[] {
      return cluster.members
    },
    get isClosed(): boolean {
      return context.departure.isClosed
    },
    timers: context.timers,
    store: new ListStore(cluster),
    followingReplicas: () => followingReplicas(cluster),
    replicaThatNeeds: (nodeId, staying) => replicaThatNeeds(cluster, nodeId, staying),
    detectionMs: () => detectionMs(cluster),
    lookUp: async name => (await addressesOfName(name, { signal: ended.signal, warn })).found,
    newClusterId: () => randomUUID(),
    log: (level, message) => context.log(level, message),
    close: () => cluster.close(),
  }
}

async function detectionMs({ cmap }: ClusterHandle): Promise<number> {
  const timers = await Promise.all(['token', 'consensus'].map(name => cmap.get(`runtime.config.totem.${name}`)))
  return timers.reduce((sum, timer) => sum + Number(timer?.value ?? 0), 0)
}
