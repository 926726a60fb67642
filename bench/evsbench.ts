// Compares libevs with that of corosync 1.4.10 under the load of evsbench, with standard and jumbo frames. Both daemons
// read the same configuration, and all rings take turns. Needs root, a C compiler, and COROSYNC_LEGACY_14.

import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { CLibraries, printed, startServerOn } from '../test/support/saforum/c-programs.js'
import { createLegacyRing, legacySkip } from '../test/support/testbed/legacy-peers.js'
import { converged } from '../test/support/testbed/peers.js'
import type { Host, HostProcess, Testbed } from '../test/support/testbed/testbed.js'
import { refuse, wholeNumber } from './command-line.js'
import { readOptions } from './options.js'
import { figureTable } from './page.js'
import { expectQuiet } from './quiet.js'
import { median } from './readings.js'
import { recordTable } from './record.js'

const SOURCE = fileURLToPath(new URL('../../bench/evsbench.c', import.meta.url))
const FRAMES = [1500, 8982]
/** V8 compiles a function after thousands of calls. */
const WARMUPS = 3
const RING_MS = 30_000

const options = readOptions({
  nodes: { type: 'string', default: '3' },
  bytes: { type: 'string', default: '175000' },
  rounds: { type: 'string', default: '9' },
  ms: { type: 'string', default: '1000' },
  write: { type: 'boolean', default: false },
})
const nodes = wholeNumber('nodes', options.nodes, 1)
const bytes = wholeNumber('bytes', options.bytes, 8)
const rounds = wholeNumber('rounds', options.rounds, 1)
const ms = wholeNumber('ms', options.ms, 1)
const testbeds: Testbed[] = []
let ourProgram: Promise<string> | undefined

/** Returns the first host. */
async function startRing(kind: 'legacy' | 'ours', netmtu: number): Promise<Host> {
  const ring = { transport: 'udp', totem: `  secauth: off\n  netmtu: ${netmtu}\n`, mtu: netmtu } as const
  const { testbed, peers } = await createLegacyRing('1.4', Array(nodes).fill(kind), ring)
  testbeds.push(testbed)
  for (const peer of peers) peer.start()
  await converged(
    peers,
    peers.map(({ node }) => node),
    RING_MS,
  )
  if (kind === 'ours') await Promise.all(testbed.hosts.map(host => startServerOn(host, '--memory-only')))
  return testbed.host(1)
}

async function startOurClient(netmtu: number): Promise<HostProcess> {
  const host = await startRing('ours', netmtu)
  ourProgram ??= new CLibraries(host.directory, ['-O2']).install().then(built => built.compile(SOURCE, '-levs'))
  return host.spawn(await ourProgram, [`${bytes}`])
}

async function startLegacyClient(netmtu: number): Promise<HostProcess> {
  const host = await startRing('legacy', netmtu)
  const [tree, program] = [process.env.COROSYNC_LEGACY_14, join(host.directory, 'evsbench')]
  const libraries = [`-L${tree}/lib`, `-Wl,--disable-new-dtags,-rpath,${tree}/lib`, '-levs']
  execFileSync('cc', ['-O2', `-I${tree}/include`, '-o', program, SOURCE, ...libraries])
  return host.spawn(program, [`${bytes}`])
}

function ratesOf({ stdout }: HostProcess): number[] {
  return stdout.trim().split('\n').slice(WARMUPS).map(Number)
}

function rowOf(netmtu: number, clients: readonly HostProcess[]): string[] {
  const [ours = [], theirs = []] = clients.map(ratesOf)
  const ratios = ours.map((rate, round) => rate / theirs[round]!)
  const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`
  return [`${netmtu}`, median(ours).toFixed(0), median(theirs).toFixed(0), `${median(ratios).toFixed(2)} (${range})`]
}

const missing = legacySkip('1.4')
if (missing) refuse(`cannot run corosync 1.4.10: ${missing}`)
await expectQuiet(options.write)
try {
  const pairs: HostProcess[][] = []
  for (const netmtu of FRAMES) pairs.push([await startOurClient(netmtu), await startLegacyClient(netmtu)])
  for (let round = 1; round <= WARMUPS + rounds; round++) {
    for (const client of pairs.flat()) {
      client.child.stdin!.write(`${ms}\n`)
      await printed(client, new RegExp(`^(.+\n){${round}}`))
    }
  }
  const rows = FRAMES.map((netmtu, i) => rowOf(netmtu, pairs[i]!))
  const table = figureTable(['`netmtu`', 'ours, MB/s', 'corosync 1.4.10, MB/s', 'ratio (range)'], rows)
  console.log(table)
  const how = `${nodes} nodes, ${bytes} bytes, medians of ${rounds} rounds of ${ms} ms in turns, beside corosync 1.4.10`
  if (options.write) recordTable('evsbench', how, table)
} finally {
  await Promise.all(testbeds.map(testbed => testbed.down()))
}
