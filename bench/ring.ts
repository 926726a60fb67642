// Measures a ring's throughput, latency and CPU time by message size. It compares our daemon and the C daemon, both
// loaded by `cpgload` on the stock C library, and the embedded engine. They alternate within one run, because only
// ratios from the same run are meaningful. As root it uses namespaces, with and without segmentation offload, over udpu
// or over knet with and without encryption; otherwise it measures only the embedded engine on loopback. --write records
// the tables in docs/reference/performance.md.

import type { Crypto } from '../test/support/testbed/knet-ring.js'
import { refuse } from './command-line.js'
import { bytesTitle, measureLoad, type PathRow, pathTable } from './load-table.js'
import { readOptions } from './options.js'
import { machine } from './provenance.js'
import { expectQuiet } from './quiet.js'
import { recordTable } from './record.js'
import { type BenchEngine, type BenchRing, loopbackReason, withRings } from './rings.js'

const options = readOptions({
  nodes: { type: 'string', default: '3' },
  rounds: { type: 'string', default: '3' },
  seconds: { type: 'string', default: '1' },
  offload: { type: 'string', default: 'off' },
  transport: { type: 'string', default: 'udpu' },
  /** Ciphers and hashes; knet only. */
  crypto: { type: 'string', default: 'aes256/sha256' },
  sizes: { type: 'string', default: '64,1024,65536' },
  /** The engines to measure. Defaults to c,daemon,ours over udpu and c,daemon over knet. */
  only: { type: 'string' },
  write: { type: 'boolean', default: false },
})
const rounds = Number(options.rounds)
const seconds = Number(options.seconds)
const plan = { sizes: options.sizes.split(',').map(Number), rounds, seconds }
const transport = options.transport === 'knet' ? 'knet' : 'udpu'
const nodes = options.nodes.split(',').map(Number)
const only = options.only ?? (transport === 'knet' ? 'c,daemon' : 'c,daemon,ours')
const engines = loopbackReason ? (['ours'] as const) : (only.split(',') as BenchEngine[])
if (loopbackReason) console.error(`on loopback, without the C engine: ${loopbackReason}`)

/** The name of the table's section in the page. */
function pathOf(engine: BenchEngine, crypto: Crypto): string {
  if (engine === 'ours') return 'embedded'
  if (engine === 'portable') return `portable-${transport}`
  if (transport === 'udpu') return 'udpu'
  return crypto === 'none' ? 'knet' : 'knet-sealed'
}

/** The rings to measure. A single node sends no packets, so it runs with one offload setting only. */
function ringsWith(crypto: Crypto): BenchRing[] {
  return nodes.flatMap(count =>
    options.offload
      .split(',')
      .filter((_, i) => i === 0 || (count > 1 && !loopbackReason))
      .map(offload => ({ nodes: count, transport, crypto, offload: offload === 'on' })),
  )
}

function rowTitle(ring: BenchRing, size: number): string {
  const others = ring.nodes === 3 ? '' : `, ${ring.nodes} node${ring.nodes > 1 ? 's' : ''}`
  return `${bytesTitle(size)}${others}${ring.offload && ring.nodes > 1 ? ', offload' : ''}`
}

if (options.write && loopbackReason) refuse(loopbackReason)
if (options.write && options.crypto !== 'aes256/sha256') refuse('--write records only the default --crypto')
await expectQuiet(options.write)
const how = `medians of ${rounds} runs of ${seconds} s after one to warm up, engines in turns`
for (const crypto of transport === 'knet' ? (options.crypto.split(',') as Crypto[]) : (['none'] as const)) {
  const loads: { ring: BenchRing; rows: Awaited<ReturnType<typeof measureLoad<BenchEngine>>> }[] = []
  for (const ring of ringsWith(crypto)) {
    loads.push({ ring, rows: await withRings(engines, ring, rings => measureLoad(rings, plan)) })
  }
  const isCompared = engines.some(engine => engine === 'c')
  for (const engine of engines) {
    if (engine === 'c' && engines.length > 1) continue
    const path = pathOf(engine, crypto)
    const rows = loads.flatMap(({ ring, rows }) =>
      rows.map(
        (load): PathRow<BenchEngine> => ({
          title: rowTitle(ring, load.size),
          load,
        }),
      ),
    )
    const other = isCompared && engine !== 'c' ? (['c', 'C'] as const) : undefined
    const table = pathTable(rows, { own: engine, other, isBrief: path === 'embedded' && engines.length === 3 })
    console.log(`${path}: ${how}; ${machine()}\n\n${table}\n`)
    if (options.write && other !== undefined) recordTable(path, how, table)
  }
}
