// Times every SA Forum service from C, with many items and with a tenth as many, to find what grows faster than its
// work. Runs one node that keeps its state in memory, so that neither the network nor the disk hides that growth. Needs
// root and a C compiler. --write records the table in docs/reference/performance.md.

import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, readlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { CLibraries, printed } from '../test/support/saforum/c-programs.js'
import { daemonCommand, ServiceCluster } from '../test/support/testbed/service-cluster.js'
import type { Host, HostProcess } from '../test/support/testbed/testbed.js'
import { wholeNumber } from './command-line.js'
import { readOptions } from './options.js'
import { figureTable } from './page.js'
import { expectQuiet } from './quiet.js'
import { processorSeconds, residentMegabytes } from './readings.js'
import { recordTable } from './record.js'

const SOURCE = fileURLToPath(new URL('../../bench/sa-growth.c', import.meta.url))
const SERVICES = fileURLToPath(new URL('../../bin/corosync-services', import.meta.url))
const TOTEM = '  token: 10000\n'
const IDLE_MS = 30
const AMF_TIMEOUT_MS = 300_000
/** Makes the server print its live heap on a signal. Resident memory would only show the largest earlier load. */
const HEAP_PROBE = `data:text/javascript,process.on('SIGUSR2', () => {
  gc(); gc(); const { heapUsed, external } = process.memoryUsage(); console.log('heap', heapUsed + external) })`

interface Load {
  /** Its function in sa-growth.c. */
  readonly name: string
  readonly title: string
  readonly size: number
  /** The components and service instances of an AMF load. It gets a new node for each size. */
  readonly model?: (size: number) => readonly [components: number, instances: number]
}

/** A service allows at most 1024 queues, 1024 sessions of a client, and 4096 groups of a handle. */
const LOADS: readonly Load[] = [
  { name: 'sections', title: 'CKPT sections', size: 10_000 },
  { name: 'checkpoints', title: 'CKPT checkpoints', size: 5000 },
  { name: 'retained', title: 'EVT retained events', size: 10_000 },
  { name: 'channels', title: 'EVT channels', size: 5000 },
  { name: 'subscriptions', title: 'EVT subscriptions', size: 5000 },
  { name: 'locks', title: 'LCK held locks', size: 5000 },
  { name: 'waiters', title: 'LCK waiters for one lock', size: 5000 },
  { name: 'messages', title: 'MSG queued messages', size: 10_000 },
  { name: 'queues', title: 'MSG queues', size: 1000 },
  { name: 'timers', title: 'TMR timers', size: 20_000 },
  { name: 'trackers', title: 'CLM handles', size: 1000 },
  { name: 'groups', title: 'EVS groups', size: 4000 },
  { name: 'instances', title: 'AMF service instances', size: 3000, model: size => [1, size] },
  { name: 'components', title: 'AMF components', size: 100, model: size => [size, 1] },
]

interface Node {
  readonly host: Host
  readonly server: HostProcess
}

/** The times are for one item. The memory is the growth since the load began. */
interface Step {
  readonly name: string
  readonly micros: number
  readonly cpuMicros: number
  readonly heapMegabytes: number
  readonly daemonMegabytes: number
}

const clusters: ServiceCluster[] = []

async function createCluster(more = ''): Promise<ServiceCluster> {
  const cluster = await ServiceCluster.create(['ours'], { totem: TOTEM, more })
  clusters.push(cluster)
  return cluster
}

async function startNode(cluster: ServiceCluster, ...variables: readonly string[]): Promise<Node> {
  const host = cluster.host(1)
  cluster.start(1, ['env', ...variables, ...daemonCommand('ours')])
  await cluster.settled()
  const probe = ['--expose-gc', '--import', HEAP_PROBE]
  const server = host.spawn(process.execPath, [...probe, SERVICES, 'serve', '--memory-only'])
  await printed(server, / at \/run\//)
  return { host, server }
}

/** Adds up a reading of a process and its descendants, as far as they run Node.js. */
function sumOverTree(pid: number, read: (pid: number) => number): number {
  try {
    if (readlinkSync(`/proc/${pid}/exe`) !== process.execPath) return 0
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? []
    return children.reduce((sum, child) => sum + sumOverTree(Number(child), read), read(pid))
  } catch (error) {
    // The agent runs short commands, which may exit meanwhile.
    if (['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '')) return 0
    throw error
  }
}

async function heapMegabytes(server: HostProcess): Promise<number> {
  server.stdout = ''
  server.signal('SIGUSR2')
  while (!/^heap \d+\n/m.test(server.stdout)) await once(server.child.stdout!, 'data')
  return Number(/^heap (\d+)/m.exec(server.stdout)![1]) / 1e6
}

/** Waits for the work that continues after a call has returned, and reads the CPU time. */
async function idleCpuMs(cpuMs: () => number): Promise<number> {
  for (let before = cpuMs(); ; before = cpuMs()) {
    await sleep(IDLE_MS)
    if (cpuMs() - before < IDLE_MS / 10) return cpuMs()
  }
}

/** Takes the readings between the steps of a client, which waits meanwhile. */
async function follow({ host, server }: Node, client: HostProcess, size: number): Promise<Step[]> {
  const sum = (read: (pid: number) => number): number => sumOverTree(host.daemon!.pid(), read)
  const cpuMs = (): number => (sum(processorSeconds) + processorSeconds(server.pid())) * 1000
  const steps: Step[] = []
  let first: { readonly heap: number; readonly resident: number } | undefined
  let cpuBeforeMs = 0
  for await (const line of createInterface(client.child.stdout!)) {
    const [, clientCpuMs, ms, name] = /^([\d.]+) ([\d.]+) (.+)$/.exec(line) ?? []
    if (name === undefined) break
    const cpuMicros = (((await idleCpuMs(cpuMs)) - cpuBeforeMs + Number(clientCpuMs)) * 1000) / size
    if (name === 'done') {
      client.child.stdin!.end('\n')
      return steps
    }
    const [heap, resident] = [await heapMegabytes(server), sum(residentMegabytes)]
    if (first === undefined) first = { heap, resident }
    else {
      const memory = { heapMegabytes: heap - first.heap, daemonMegabytes: resident - first.resident }
      steps.push({ name, micros: (Number(ms) * 1000) / size, cpuMicros, ...memory })
    }
    cpuBeforeMs = await idleCpuMs(cpuMs)
    client.child.stdin!.write('\n')
  }
  throw new Error(`the client failed:\n${client.stdout}${client.stderr}${server.stderr}${host.log().slice(-2000)}`)
}

/** One unit, whose first component gets `argv` and all service instances. */
function modelOf(program: string, argv: string, components: number, instances: number): string {
  const repeat = (count: number, text: (i: number) => string): string =>
    Array.from({ length: count }, (_, i) => text(i)).join('\n')
  const component = (i: number): string => `safComp = c${i} {
    saAmfCompCategory = sa_aware
    saAmfCompCapability = x_active_or_y_standby
    saAmfCompNumMaxActiveCsi = ${instances}
    saAmfCompDefaultClcCliTimeout = ${AMF_TIMEOUT_MS}
    saAmfCompDefaultCallbackTimeOut = ${AMF_TIMEOUT_MS}
    saAmfCompInstantiationLevel = ${i === 0 ? 1 : 2}
    saAmfCompInstantiateCmd = ${program}
    ${i === 0 ? `saAmfCompInstantiateCmdArgv = ${argv}` : ''}
    saAmfCompCsTypes {\n${i === 0 ? 'work' : 'other'}\n}\n}`
  const instance = (i: number): string => `safSi = item${i} {\nsafCsi = work {\nsaAmfCSTypeName = work\n}\n}`
  const unit = `safSu = unit {\nsaAmfSUHostedByNode = n1\n${repeat(components, component)}\n}`
  const group = `safSg = group {\nsaAmfSGRedundancyModel = 2n\n${unit}\n}`
  const application = `safApp = app {\n${group}\n${repeat(instances, instance)}\n}`
  return `safAmfCluster = bench {\nsafAmfNode = n1 {\n}\n${application}\n}\n`
}

async function runComponent(program: string, { name, model }: Load, size: number): Promise<Step[]> {
  const cluster = await createCluster('amf {\n  mode: enabled\n}')
  const { directory } = cluster.host(1)
  const [input, output, file] = [join(directory, 'input'), join(directory, 'output'), join(directory, 'amf.conf')]
  execFileSync('mkfifo', [input, output])
  writeFileSync(file, modelOf(program, `${name} ${size} ${input} ${output}`, ...model!(size)))
  const node = await startNode(cluster, `COROSYNC_AMF_CONFIG_FILE=${file}`)
  const steps = await follow(node, node.host.spawn('sh', ['-c', 'cat "$1" & cat >"$0"', input, output]), size)
  await cluster.down()
  return steps
}

function rowsOf(title: string, size: number, small: readonly Step[], large: readonly Step[]): string[][] {
  return large.map((step, i) => {
    const tenth = small[i]!
    const times = [tenth.micros, step.micros, tenth.cpuMicros, step.cpuMicros].map(micros => micros.toFixed(1))
    const memory = [tenth.heapMegabytes, step.heapMegabytes, step.daemonMegabytes].map(mb => mb.toFixed(1))
    return [`${title}: ${step.name}`, `${size}`, ...times, (step.cpuMicros / tenth.cpuMicros).toFixed(2), ...memory]
  })
}

const options = readOptions({
  divide: { type: 'string', default: '1' },
  only: { type: 'string' },
  write: { type: 'boolean', default: false },
})
const divisor = wholeNumber('divide', options.divide, 1)
const loads = LOADS.filter(({ name }) => options.only?.split(',').includes(name) ?? true)
if (loads.length === 0) throw new Error(`--only takes some of ${LOADS.map(({ name }) => name).join(',')}`)
await expectQuiet(options.write)
try {
  const node = await startNode(await createCluster())
  const libraries = await new CLibraries(node.host.directory, ['-O2']).install()
  const program = await libraries.compile(SOURCE, '-lais', '-levs')
  const rowsByLoad: string[][][] = []
  for (const load of loads) {
    const run = (size: number): Promise<Step[]> =>
      load.model
        ? runComponent(program, load, size)
        : follow(node, node.host.spawn(program, [load.name, `${size}`]), size)
    const tenth = Math.ceil(load.size / divisor / 10)
    // The small size comes last, because a slow start of V8 there would hide growth.
    if (!load.model) await run(tenth)
    const large = await run(10 * tenth)
    rowsByLoad.push(rowsOf(load.title, 10 * tenth, await run(tenth), large))
  }
  const times = ['µs at N/10', 'µs at N', 'CPU µs at N/10', 'CPU µs at N', 'CPU ratio']
  const memory = ['server heap at N/10, MB', 'server heap at N, MB', 'daemon at N, MB']
  const columns = ['items: operation', 'N', ...times, ...memory]
  console.log(figureTable(columns, rowsByLoad.flat()))
  const ratioOf = (row: readonly string[]): number => Number(row[columns.indexOf('CPU ratio')])
  const worst = rowsByLoad.map(rows => rows.toSorted((a, b) => ratioOf(b) - ratioOf(a))[0]!)
  const how = 'one node in memory; of each kind of item, the operation with the highest ratio'
  if (options.write) recordTable('sa-growth', how, figureTable(columns, worst))
} finally {
  await Promise.all(clusters.map(cluster => cluster.down()))
}
