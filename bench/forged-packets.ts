// Runs the forgeries of test/support/engine/knet-forger.ts, for any number of packets, against two encrypted knet
// nodes. It fails at the first packet that has an effect, and prints the seed that reproduces it.

import { attackKnet, FORGERIES } from '../test/support/engine/knet-forger.js'
import { readOptions } from './options.js'

const PROGRESS_INTERVAL_MS = 10_000

const options = readOptions({
  packets: { type: 'string', default: '10000000' },
  seed: { type: 'string', default: '1' },
})
const began = performance.now()
let told = began
const attack = attackKnet(Number(options.seed), Number(options.packets), packets => {
  if (performance.now() - told < PROGRESS_INTERVAL_MS) return
  told = performance.now()
  process.stderr.write(`${packets} of ${options.packets} packets, ${Math.round(packets / ((told - began) / 1000))}/s\n`)
})
for (const forgery of FORGERIES) console.log(`${forgery.padEnd(12)}${String(attack.byForgery[forgery]).padStart(10)}`)
const seconds = ((performance.now() - began) / 1000).toFixed(0)
const megabytes = (process.memoryUsage().rss / 1024 / 1024).toFixed(0)
console.log(`${attack.packets} packets in ${attack.rounds} rounds, ${seconds} s, ${megabytes} MiB resident: no effect`)
