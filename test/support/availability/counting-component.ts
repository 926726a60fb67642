// A component that counts in a map how often one of its kind has become active, and writes that into a file.

import { appendFileSync } from 'node:fs'
import { managedComponent } from 'corosync-ts'

const [file = ''] = process.argv.slice(2)
const component = managedComponent()
const cluster = await component.cluster()
const counters = cluster.map<number>('counters')
const tell = (line: string) => appendFileSync(file, `${line}\n`)

component.on('active', async () => {
  tell(`node ${cluster.nodeId} counts ${await counters.update('active', (count = 0) => count + 1)}`)
})
await cluster.cpg.join('group').catch((error: Error) => tell(error.message))
// The fake ring does not announce to other nodes that the map is in use, and the map needs both nodes.
await counters.get('active')
await component.ready()
