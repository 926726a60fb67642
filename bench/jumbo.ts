// Measures the throughput of large messages with jumbo frames, configured as the C engine's manual recommends: `netmtu:
// 8982` on a network with an MTU of 9000. Three nodes over udpu; our daemon and the C daemon are loaded alternately by
// `cpgload`. Needs root for namespaces. --write records the table in docs/reference/measurements.md.

import { measureLoad } from './load-table.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'
import { expectQuiet } from './quiet.js'
import { recordTable } from './record.js'
import { type BenchRing, loopbackReason, withRings } from './rings.js'

const BYTES = 175_000
const RING: Omit<BenchRing, 'offload'> = {
  nodes: 3,
  transport: 'udpu',
  crypto: 'none',
  mtu: 9000,
  totem: '  netmtu: 8982\n',
}

const options = readOptions({
  rounds: { type: 'string', default: '3' },
  seconds: { type: 'string', default: '1' },
  write: { type: 'boolean', default: false },
})
if (loopbackReason) throw new Error(loopbackReason)
await expectQuiet(options.write)
const plan = { sizes: [BYTES], rounds: Number(options.rounds), seconds: Number(options.seconds) }

const rows: string[][] = []
for (const offload of [false, true]) {
  const [row] = await withRings(['c', 'daemon'], { ...RING, offload }, rings => measureLoad(rings, plan))
  const [c, ours] = (['c', 'daemon'] as const).map(engine => ((row!.flood.get(engine) ?? 0) * BYTES) / 1e6)
  const work = row!.work.get('daemon')! / row!.work.get('c')!
  const title = offload ? 'on' : 'off'
  rows.push([title, c!.toFixed(0), ours!.toFixed(0), (ours! / c!).toFixed(2), work.toFixed(2)])
}
const columns = ['segmentation offload', 'C, MB/s', 'ours, MB/s', 'ours/C', 'processor, ours/C']
const table = markdownTable(columns, rows)
console.log(table)
const how = `medians of ${plan.rounds} runs of ${plan.seconds} s after one to warm up, engines in turns`
if (options.write) recordTable('jumbo', how, table)
