// A shared counter: each typed line increments it exactly once, even when several nodes count concurrently.

import { createInterface } from 'node:readline'
import { cluster } from './node.js'

const counters = cluster.map<number>('counters')

for await (const _ of createInterface({ input: process.stdin })) {
  console.log(await counters.update('lines', count => (count ?? 0) + 1))
}
