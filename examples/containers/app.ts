// A key-value service for a StatefulSet or Compose, with an embedded node. Pods 0 to 2 found the cluster, and later
// ones join it. docs/how-to/containers.md explains how to run and scale it.

import { existsSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type RequestListener } from 'node:http'
import { hostname, tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { ClusterError, joinCluster, NotAMemberError, type StartOptions, startNode } from 'corosync-ts'

const { PEER_DOMAIN = '', KEY_FILE = '/etc/app/authkey', STATE_DIR = '/var/lib/corosync' } = process.env
const podOf = (ordinal: number): { nodeId: number; address: string } => ({
  nodeId: ordinal + 1,
  address: `app-${ordinal}${PEER_DOMAIN}`,
})
const founders = [0, 1, 2].map(podOf)
const self = podOf(Number(hostname().split('.')[0]!.split('-').at(-1)))
const options: Omit<StartOptions, 'config'> = {
  encryption: { keyFile: KEY_FILE },
  stateDir: STATE_DIR,
  quotaBytes: Number(process.env.QUOTA_MIB ?? 128) * 2 ** 20,
  log: ({ level, message }) => console.log(`${level}: ${message}`),
  logLevel: 'notice',
}
// /tmp lasts as long as the pod. So a removed pod stays out when its container restarts, and a new pod is added again.
const removedMark = join(tmpdir(), 'removed')

// A new pod waits for a majority to admit it. Liveness must not depend on that.
let handle: RequestListener = (request, response) => response.writeHead(request.url === '/livez' ? 200 : 503).end()
const server = createServer((request, response) => handle(request, response)).listen(8080)

const member = founders.map(pod => pod.address)
const cluster = await (self.nodeId <= founders.length
  ? startNode({
      ...options,
      config: { nodeId: self.nodeId, nodes: founders, clusterName: 'app', removeSlowNodes: true },
    })
  : joinCluster({ ...options, ...self, member, rejoin: !existsSync(removedMark), waitMs: 300_000 }))
const values = cluster.map<string>('values')

async function answer(request: IncomingMessage): Promise<[status: number, body?: string]> {
  const [, kind, name = ''] = (request.url ?? '').split('/')
  const call = `${request.method} ${kind}`
  if (call === 'GET kv') return values.get(name).then(value => (value === undefined ? [404] : [200, value]))
  if (call === 'PUT kv') return values.set(name, await text(request)).then(() => [204])
  if (call !== 'DELETE nodes' && call !== 'GET restart-check') return [404]
  // These are for `kubectl exec`.
  if (!request.socket.remoteAddress?.endsWith('127.0.0.1')) return [403]
  if (call === 'DELETE nodes') return cluster.removeNode(Number(name)).then(() => [204])
  const { isOk, reasons } = await cluster.health.checkRestart()
  return isOk ? [204] : [503, reasons.join('\n')]
}

handle = (request, response) =>
  cluster.health.handler(request, response, async () => {
    const [status, body] = await answer(request).catch((error: Error): [number, string] => [
      error instanceof ClusterError ? 503 : 400,
      `${error.message}\n`,
    ])
    response.writeHead(status).end(body)
  })

process.once('SIGTERM', () => cluster.close())
cluster.once('end', error => {
  if (error instanceof NotAMemberError) writeFileSync(removedMark, '')
  process.exitCode = error === undefined ? 0 : 1
  server.close()
  setTimeout(() => server.closeAllConnections(), 1000).unref()
})
