// Compares the C libraries with openais 0.80, libcpg and a Node.js client: messages, events and checkpoint writes
// of 1000 bytes. All clients take turns. Needs root, a C compiler and libcpg. OPENAIS_LEGACY_080 names the prefix of
// openais; without it, those rows are left out, and --write records only CPG in docs/reference/performance.md.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { CLibraries, printed, startServerOn } from '../test/support/saforum/c-programs.js'
import { compileForOpenais, startOpenais } from '../test/support/testbed/openais-peers.js'
import { ServiceCluster } from '../test/support/testbed/service-cluster.js'
import { type Host, type HostProcess, Testbed, until } from '../test/support/testbed/testbed.js'
import { wholeNumber } from './command-line.js'
import { readOptions } from './options.js'
import { figureTable } from './page.js'
import { expectQuiet } from './quiet.js'
import { median } from './readings.js'
import { isTrial, recordTable } from './record.js'

const OPENAIS = process.env.OPENAIS_LEGACY_080
const SOURCE = fileURLToPath(new URL('../../bench/c-libraries.c', import.meta.url))
const CMAPCTL = fileURLToPath(new URL('../../bin/corosync-cmapctl', import.meta.url))
const LIBRARIES = ['-lSaCkpt', '-lSaEvt', '-levs', '-lcpg']
/** V8 compiles a function after thousands of calls. */
const WARMUPS = 5
const RING_MS = 30_000

type Comparison = readonly [load: string, ours: HostProcess, name: string, other: HostProcess | undefined]

const testbeds: { down(): Promise<void> }[] = []

/** The counterpart of c-libraries.c. */
async function writeMap(): Promise<void> {
  const map = (await (await import('corosync-ts')).connect()).map('bench')
  const value = 'x'.repeat(1000)
  for await (const ms of createInterface(process.stdin)) {
    const start = performance.now()
    let writes = 0
    for (; performance.now() < start + Number(ms); writes++) await map.set('a', value)
    console.log(`${(writes * 1000) / (performance.now() - start)}`)
  }
}

async function startOurs(nodes: number, totem: string, ...serverOptions: readonly string[]): Promise<Host> {
  const cluster = await ServiceCluster.form(Array(nodes).fill('ours'), { totem })
  testbeds.push(cluster)
  await Promise.all(cluster.testbed.hosts.map(host => startServerOn(host, ...serverOptions)))
  return cluster.host(1)
}

/** Like our daemon, it runs without encryption or realtime priority. */
function startAisexec(host: Host): HostProcess {
  // It finds a network only by the broadcast address, which these interfaces lack.
  const ring = `interface {\nringnumber: 0\nbindnetaddr: ${host.address()}\nmcastaddr: 239.192.1.1\nmcastport: 5405\n}`
  const logging = 'logging {\nto_stderr: yes\nto_syslog: no\n}'
  writeFileSync(host.configFile, `totem {\nversion: 2\ntoken: 3000\nsecauth: off\n${ring}\n}\n${logging}\n`)
  startOpenais(host, '0.80')
  return host.daemon!
}

/** Returns a function that starts a client. */
async function startOpenaisRing(nodes: number): Promise<(load: string) => HostProcess> {
  const testbed = await Testbed.create({ hosts: nodes })
  testbeds.push(testbed)
  const program = join(testbed.directory, 'client')
  compileForOpenais('0.80', SOURCE, program, ['-O2', ...LIBRARIES])
  const [first] = testbed.hosts.map(startAisexec)
  const log = (): string => first!.stderr
  const isJoined = (host: Host): boolean => log().includes(`nodejoin message ${host.address()}`)
  await until('a ring of openais', RING_MS, () => testbed.hosts.every(isJoined) || undefined, log)
  return load => testbed.host(1).spawn(program, [load])
}

async function compileWithOurCpg(prefix: string): Promise<string> {
  const libraries = await new CLibraries(prefix, ['-O2']).install()
  await libraries.install('ipc')
  return libraries.compile(SOURCE, ...(await libraries.flagsOf('cpg')), ...LIBRARIES)
}

async function startComparisons(nodes: number): Promise<readonly Comparison[]> {
  const [memory, disk] = [await startOurs(nodes, '', '--memory-only'), await startOurs(nodes, '')]
  const fastPath = await startOurs(nodes, 'fast_path: yes\n', '--memory-only')
  const program = await (await new CLibraries(memory.directory, ['-O2']).install()).compile(SOURCE, ...LIBRARIES)
  const withOurCpg = await compileWithOurCpg(disk.directory)
  const openais = OPENAIS === undefined ? undefined : await startOpenaisRing(nodes)
  const ours = (load: string, host: Host = memory): HostProcess => host.spawn(program, [load])
  const [evs, map] = [ours('evs'), disk.spawn(process.execPath, [fileURLToPath(import.meta.url), 'map'])]
  const stockCpg = ours('cpg')
  const [events, theirEvents] = [ours('events'), openais?.('events')]
  // The key is read at the initialization.
  await until('the first publisher', RING_MS, () => events.stderr.includes('ready') || undefined)
  for (const key of ['event.pipelining', 'checkpoint.pipelining']) {
    const { code, stderr } = await memory.run(process.execPath, [CMAPCTL, '-s', key, 'str', 'yes'])
    if (code !== 0) throw new Error(`cannot set ${key}: ${stderr}`)
  }
  const [writes, pipelinedWrites, pipelinedEvents] = [ours('checkpoint'), ours('asynchronous'), ours('events')]
  const theirWrites = openais?.('checkpoint')
  const pipelined = 'checkpoint writes, in memory, `checkpoint.pipelining`'
  return [
    ['CPG messages', memory.spawn(withOurCpg, ['cpg']), 'stock libcpg on our daemon', stockCpg],
    ['EVS messages', evs, 'openais 0.80', openais?.('evs')],
    ['EVS messages', evs, 'stock libcpg on our daemon', stockCpg],
    ['events, in memory', events, 'openais 0.80', theirEvents],
    ['events, in memory, `fast_path: yes`', ours('events', fastPath), 'openais 0.80', theirEvents],
    ['events, in memory, `event.pipelining`', pipelinedEvents, 'openais 0.80', theirEvents],
    ['checkpoint writes, in memory', writes, 'openais 0.80', theirWrites],
    ['checkpoint writes, in memory, `fast_path: yes`', ours('checkpoint', fastPath), 'openais 0.80', theirWrites],
    [pipelined, pipelinedWrites, 'openais 0.80', openais?.('asynchronous')],
    [pipelined, pipelinedWrites, 'our synchronous writes', writes],
    [pipelined, pipelinedWrites, 'our pipelined events', pipelinedEvents],
    ['checkpoint writes, on disk', ours('checkpoint', disk), 'map writes from Node.js', map],
  ]
}

function rowOf([load, ours, name, other]: Comparison): string[] {
  const [own = 0, others = 0] = [ours, other!].map(({ stdout }) =>
    median(stdout.trim().split('\n').slice(WARMUPS).map(Number)),
  )
  return [load, own.toFixed(0), name, others.toFixed(0), (own / others).toFixed(2)]
}

async function measure(): Promise<void> {
  const options = readOptions({
    nodes: { type: 'string', default: '3' },
    rounds: { type: 'string', default: '5' },
    ms: { type: 'string', default: '1000' },
    write: { type: 'boolean', default: false },
  })
  const [rounds, ms] = [wholeNumber('rounds', options.rounds, 1), wholeNumber('ms', options.ms, 1)]
  await expectQuiet(options.write)
  try {
    const all = await startComparisons(wholeNumber('nodes', options.nodes, 1))
    const comparisons = all.filter(([, , , other]) => other !== undefined)
    for (let round = 1; round <= WARMUPS + rounds; round++) {
      for (const client of new Set(comparisons.flatMap(([, ours, , other]) => [ours, other!]))) {
        client.child.stdin!.write(`${ms}\n`)
        await printed(client, new RegExp(`^(.+\n){${round}}`))
      }
    }
    // aisexec removes the System V memory of a client only if it outlives it.
    for (const [, , , other] of comparisons) await other!.stop()
    const tableOf = (rows: readonly Comparison[]): string =>
      figureTable(['load', 'ours, 1/s', 'compared with', 'its rate, 1/s', 'ratio'], rows.map(rowOf))
    console.log(tableOf(comparisons))
    if (!options.write) return
    const how = `medians of ${rounds} rounds of ${ms} ms in turns`
    recordTable('c-cpg', how, tableOf(comparisons.slice(0, 1)))
    if (isTrial || OPENAIS !== undefined)
      recordTable('c-libraries', `${how}, beside openais 0.80`, tableOf(comparisons.slice(1)))
  } finally {
    await Promise.all(testbeds.map(testbed => testbed.down()))
  }
}

if (process.argv[2] === 'map') await writeMap()
else await measure()
