// One embedded node of removals.ts. It holds a lock, a leadership, a job and an ephemeral entry, waits for the locks of
// the other nodes, and counts in a map. In: its options as JSON; SIGUSR2 ends the counting. Out: a line for each event.

import { setTimeout as pause } from 'node:timers/promises'
import { ClusterError, startNode } from 'corosync-ts'

const WRITE_PAUSE_MS = 10

const cluster = await startNode({
  ...JSON.parse(process.argv[2]!),
  log: ({ message }) => console.error(new Date().toISOString(), message),
})
const own = `${cluster.nodeId}`
const counters = cluster.map<number>('counters')
const present = cluster.map<boolean>('present')
await cluster.ready()
await cluster.queue(own).put(own)
await present.set(own, true, { ephemeral: true })
for (const { signal } of [await cluster.lock(own), await cluster.elect(own), await cluster.queue(own).take()]) {
  signal.addEventListener('abort', () => console.log(`LOST ${signal.reason.message}`))
}
await counters.set(own, 0)
while ((await counters.entries()).size < cluster.nodes.length) await pause(100)
for (const other of cluster.nodes.filter(id => id !== cluster.nodeId)) {
  cluster.lock(`${other}`).then(() => console.log(`LOST the lock of node ${other} was granted to this node`))
}

let { members } = cluster
cluster.on('ring', () => {
  const left = members.filter(id => !cluster.members.includes(id))
  members = cluster.members
  // The lowest node of a majority reports.
  if (2 * members.length <= cluster.nodes.length || Math.min(...members) !== cluster.nodeId) return
  for (const id of left) console.log(`removed ${id}`)
})
let isCounting = true
process.on('SIGUSR2', () => {
  isCounting = false
})
console.log('ready')

let count = 0
/** The increments since the last acknowledged one that may have been applied. */
let doubtful = 0
let errors = 0
let longestMs = 0
while (isCounting || doubtful > 0) {
  const start = performance.now()
  try {
    const sum = await counters.increment(own)
    if (sum <= count || sum > count + doubtful + 1) console.log(`LOST the counter went from ${count} to ${sum}`)
    count = sum
    doubtful = 0
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error
    errors++
    if (error.applied !== 'no') doubtful++
  }
  longestMs = Math.max(longestMs, performance.now() - start)
  await pause(WRITE_PAUSE_MS)
}
await cluster.ready()
if ((await counters.get(own)) !== count) console.log(`LOST the counter is not ${count}`)
if (!(await present.has(own))) console.log('LOST its ephemeral entry')
console.log(`done: ${count} writes, ${errors} errors, longest ${Math.round(longestMs)} ms`)
