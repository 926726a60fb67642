// A client of this daemon or of the C daemon. It prints the members, the quorum, and changes of the configuration map.
// Run it on a host with a daemon, as a user with access to it:
//
//   node dist/examples/watch.js
//
// It joins the group `watch`, and sends each typed line to all members. It exits on an empty line or at the end of
// input.

import { createInterface } from 'node:readline'
import { connect } from 'corosync-ts'

const cluster = await connect()
console.log(`node ${cluster.nodeId}, ring of nodes ${cluster.members.join(' ')}`)
cluster.on('ring', ({ members }) => console.log(`ring of nodes ${members.join(' ')}`))
cluster.on('end', error => {
  if (error !== undefined) console.log(error.message)
})

const quorum = await cluster.quorum.track()
const changes = await cluster.cmap.track('', { prefix: true })
const group = await cluster.cpg.join('watch')

/** Prints the events until the stream is closed or the daemon exits. */
async function follow<Event>(events: AsyncIterable<Event>, tell: (event: Event) => string | undefined): Promise<void> {
  try {
    for await (const event of events) {
      const line = tell(event)
      if (line !== undefined) console.log(line)
    }
  } catch {
    input.close()
  }
}

const input = createInterface({ input: process.stdin })
const following = Promise.all([
  follow(quorum, event => (event.type === 'quorum' ? (event.quorate ? 'quorate' : 'not quorate') : undefined)),
  // The counters below `runtime.services.` change constantly, so they are skipped.
  follow(changes, ({ key, event, after }) =>
    key.startsWith('runtime.services.') ? undefined : `${event} ${key} ${after?.value ?? ''}`,
  ),
  follow(group, event => {
    if (event.type === 'message') return `node ${event.nodeId} says ${new TextDecoder().decode(event.data)}`
    if (event.type === 'membership') return `members on nodes ${event.members.map(({ nodeId }) => nodeId).join(' ')}`
    return undefined
  }),
])

try {
  for await (const line of input) {
    if (line === '') break
    await group.send(line)
  }
  await group.leave()
  await cluster.close()
} catch (error) {
  console.log(`${error}`)
}
await following
// An open pipe would keep the process running.
process.stdin.destroy()
