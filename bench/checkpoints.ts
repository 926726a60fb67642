// Compares consecutive 1 KiB checkpoint writes of a C program, through the coordination server and the daemon, with
// those of a Node.js program with an embedded node. Both clusters run on the same hosts, and take turns. The goal is
// half the embedded rate. Needs root and a C compiler. --memory runs both without state directories. --write records
// the table in docs/reference/measurements.md.

import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { startNode } from '../src/index.js'
import * as sa from '../src/sa.js'
import { CLibraries, printed, startServerOn } from '../test/support/saforum/c-programs.js'
import { ServiceCluster } from '../test/support/testbed/service-cluster.js'
import type { HostProcess } from '../test/support/testbed/testbed.js'
import { wholeNumber } from './command-line.js'
import { besideGoal } from './goals.js'
import { readOptions } from './options.js'
import { markdownTable } from './page.js'
import { expectQuiet } from './quiet.js'
import { median } from './readings.js'
import { recordTable } from './record.js'

const BYTES = 1024
const EMBEDDED_PORT = 5505
/** V8 compiles a function after thousands of calls. */
const WARMUPS = 3
const GOAL = { least: 0.5 }

/** The counterpart of checkpoints.c. */
async function writeEmbedded(options: Parameters<typeof startNode>[0]): Promise<void> {
  const cluster = await startNode(options)
  await cluster.ready()
  sa.saUseCluster(cluster)
  const { ckptHandle = 0n } = await sa.saCkptInitialize({}, { releaseCode: 'B', majorVersion: 1, minorVersion: 1 })
  const sizes = { checkpointSize: BYTES, maxSections: 1, maxSectionSize: BYTES, maxSectionIdSize: 0 }
  const attributes = { ...sizes, creationFlags: sa.SA_CKPT_WR_ALL_REPLICAS, retentionDuration: sa.SA_TIME_END }
  const flags = sa.SA_CKPT_CHECKPOINT_CREATE | sa.SA_CKPT_CHECKPOINT_WRITE
  const { checkpointHandle = 0n } = await sa.saCkptCheckpointOpen(ckptHandle, 'bench', attributes, flags)
  const vector = [{ sectionId: sa.SA_CKPT_DEFAULT_SECTION_ID, dataBuffer: new Uint8Array(BYTES) }]
  for await (const line of createInterface(process.stdin)) {
    const writes = Number(line)
    const start = performance.now()
    for (let i = 0; i < writes; i++) {
      const { rc } = await sa.saCkptCheckpointWrite(checkpointHandle, vector)
      if (rc !== sa.SA_AIS_OK) throw new Error(`SA Forum error ${rc}`)
    }
    console.log(`${(writes * 1000) / (performance.now() - start)}`)
  }
}

/** Starts both clusters. Returns the embedded writer and the C writer. */
async function startWriters({ testbed }: ServiceCluster, isInMemory: boolean): Promise<readonly HostProcess[]> {
  const { hosts, directory } = testbed
  const libraries = await new CLibraries(directory, ['-O2']).install()
  const program = await libraries.compile('bench/checkpoints.c', '-lSaCkpt')
  await Promise.all(hosts.map(host => startServerOn(host, ...(isInMemory ? ['--memory-only'] : []))))
  const nodes = hosts.map(host => ({ nodeId: host.index, address: host.address() }))
  const [embedded] = hosts.map(host => {
    const config = { nodeId: host.index, port: EMBEDDED_PORT, nodes, totem: { transport: 'udpu' } }
    const storage = isInMemory ? { memoryOnly: true } : { stateDir: host.directory }
    return host.spawn(process.execPath, [
      fileURLToPath(import.meta.url),
      'node',
      JSON.stringify({ config, ...storage }),
    ])
  })
  return [embedded!, testbed.host(1).spawn(program, [])]
}

async function measure(): Promise<void> {
  const options = readOptions({
    nodes: { type: 'string', default: '3' },
    rounds: { type: 'string', default: '9' },
    writes: { type: 'string', default: '1000' },
    memory: { type: 'boolean', default: false },
    write: { type: 'boolean', default: false },
  })
  const [rounds, writes] = [wholeNumber('rounds', options.rounds, 1), wholeNumber('writes', options.writes, 1)]
  await expectQuiet(options.write)
  const cluster = await ServiceCluster.form(Array(wholeNumber('nodes', options.nodes, 1)).fill('ours'), { totem: '' })
  try {
    const writers = await startWriters(cluster, options.memory)
    for (let round = 1; round <= WARMUPS + rounds; round++) {
      for (const writer of writers) {
        writer.child.stdin!.write(`${writes}\n`)
        await printed(writer, new RegExp(`^(.+\n){${round}}`))
      }
    }
    const [embedded = 0, c = 0] = writers.map(({ stdout }) =>
      median(stdout.trim().split('\n').slice(WARMUPS).map(Number)),
    )
    const row = [embedded.toFixed(0), c.toFixed(0), besideGoal(c / embedded, GOAL)]
    const table = markdownTable(['embedded Node.js, writes/s', 'C, writes/s', 'ratio'], [row])
    console.log(table)
    if (options.write) recordTable('checkpoints', `medians of ${rounds} rounds of ${writes} writes, in turns`, table)
  } finally {
    await cluster.down()
  }
}

if (process.argv[2] === 'node') await writeEmbedded(JSON.parse(process.argv[3]!))
else await measure()
