// Measures the startup time of a three-node cluster whose nodes start at once, alternating between C daemons, our
// daemons and embedded nodes. It times both full membership on every node and the delivery of each node's first
// message. Needs root for namespaces. --write records the table in docs/reference/performance.md.

import { fileURLToPath } from 'node:url'
import { startNode } from 'corosync-ts'
import { compileClient } from '../test/support/testbed/clients.js'
import {
  type Host,
  type HostProcess,
  interopSkipReason,
  pause,
  Testbed,
  until,
} from '../test/support/testbed/testbed.js'
import { readOptions } from './options.js'
import { figureTable } from './page.js'
import { median } from './readings.js'
import { recordTable } from './record.js'

const HOSTS = 3
const LOOK_MS = 2
const START_MS = 30_000
const COROSYNC = fileURLToPath(new URL('../../bin/corosync', import.meta.url))
const THIS_FILE = fileURLToPath(import.meta.url)

/** The monotonic clock, which all processes share, including the C probe. */
function monotonicMs(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

/** Runs an embedded node on a host, and prints the same timestamps as formed.c. */
async function embedded(config: string): Promise<void> {
  const cluster = await startNode({ config })
  await until('all members', START_MS, () => cluster.members.length === HOSTS || undefined, undefined, LOOK_MS)
  console.log(monotonicMs())
  const group = await cluster.cpg.join('formed')
  await group.send(new Uint8Array(1))
  for await (const event of group) if (event.type === 'message') break
  console.log(monotonicMs())
  // The testbed stops this node. If it left now, a slower one might never see all members.
  await pause(START_MS)
}

interface Start {
  readonly formedMs: number
  readonly messageMs: number
}

/** The times of the slowest probe, relative to `began`. */
async function slowest(programs: readonly HostProcess[], began: number): Promise<Start> {
  const isDone = ({ stdout, result }: HostProcess): boolean => stdout.split('\n').length > 2 || Boolean(result)
  await until('a message on each node', START_MS, () => programs.every(isDone) || undefined)
  const said = programs.map(({ stdout, stderr }) => {
    const [formed, message] = stdout.trim().split('\n').map(Number)
    if (formed === undefined || message === undefined) throw new Error(`no ring: ${stderr}`)
    return { formedMs: formed - began, messageMs: message - began }
  })
  return {
    formedMs: Math.max(...said.map(each => each.formedMs)),
    messageMs: Math.max(...said.map(each => each.messageMs)),
  }
}

const COMMANDS = {
  C: (host: Host) => host.start(['corosync']),
  ours: (host: Host) => host.start([process.execPath, COROSYNC]),
  'embedded engine': (host: Host) => host.spawn(process.execPath, [THIS_FILE, '--node', host.configFile]),
}
type Kind = keyof typeof COMMANDS

async function start(kind: Kind): Promise<Start> {
  const testbed = await Testbed.create({ hosts: HOSTS })
  try {
    testbed.configure({ transport: 'udpu' })
    // Start the probes before the daemons, so that their own startup is not measured.
    const probes = kind === 'embedded engine' ? [] : testbed.hosts.map(host => host.spawn(probe, [String(HOSTS)]))
    const began = monotonicMs()
    const started = testbed.hosts.map(COMMANDS[kind])
    return await slowest(probes.length > 0 ? probes : started, began)
  } finally {
    await testbed.down()
  }
}

const options = readOptions({
  rounds: { type: 'string', default: '5' },
  node: { type: 'string' },
  write: { type: 'boolean', default: false },
})
if (options.node !== undefined) {
  await embedded(options.node)
  process.exit()
}
const blocker = interopSkipReason()
if (blocker) throw new Error(blocker)
const probe = compileClient('formed', ['quorum', 'cpg'])

const kinds = Object.keys(COMMANDS) as Kind[]
const starts = new Map(kinds.map(kind => [kind, [] as Start[]]))
for (let round = 0; round < Number(options.rounds); round++)
  for (const [kind, times] of starts) times.push(await start(kind))
const rows = [...starts].map(([kind, times]) => [
  kind,
  ...(['formedMs', 'messageMs'] as const).map(of => median(times.map(each => each[of])).toFixed(0)),
])
const table = figureTable(['nodes', 'all members, ms', 'first message, ms'], rows)
console.log(table)
if (options.write) recordTable('start', `medians of ${options.rounds} rounds in turns, three nodes over udpu`, table)
