// A web service that counts its visitors. It runs on several nodes, and the availability manager makes one of them
// active. The count is in a replicated map, so it survives a failover.

import { once } from 'node:events'
import { createServer } from 'node:http'
import { managedComponent } from 'corosync-ts'

const component = managedComponent()
const cluster = await component.cluster()
const counters = cluster.map<number>('counters')

const server = createServer(async (_, response) => {
  try {
    const visitors = await counters.update('visitors', (count = 0) => count + 1)
    response.end(JSON.stringify({ visitors, node: cluster.nodeId, pid: process.pid }))
  } catch {
    response.destroy()
  }
})

component.on('active', ({ attributes }) => once(server.listen(Number(attributes.port), '127.0.0.1'), 'listening'))
component.on('quiesce', () => server.close().closeAllConnections())
await component.ready()
