// Measures how long writes pause when a primary component fails over or merges, by the number of nodes. Each node runs
// a daemon with the multicast file of the original manuals, and a coordination server. Needs root.

import { writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { ykdFile } from '../test/support/primary/testbed.js'
import { startServerOn } from '../test/support/saforum/c-programs.js'
import { type HostProcess, until } from '../test/support/testbed/testbed.js'
import { itemsOf, wholeNumber } from './command-line.js'
import { readOptions } from './options.js'
import { figureTable } from './page.js'
import { methodLine } from './provenance.js'
import { expectQuiet } from './quiet.js'
import { NODES_MAX, NODES_MIN, stepLimitMs, VICTIM, WatchedRing } from './watched-ring.js'

const WRITE_INTERVAL_MS = 50
/** A step is complete when no write has been slow for this long, so a later pause still counts for it. */
const STEADY_MS = 5000
const SLOW_MS = 500

/** Overwrites a checkpoint, and prints the time of each acknowledged write. */
async function write(): Promise<void> {
  const sa = await import('corosync-ts/sa')
  const { ckptHandle = 0n } = await sa.saCkptInitialize({}, { releaseCode: 'B', majorVersion: 1, minorVersion: 1 })
  const sizes = { checkpointSize: 100, maxSections: 1, maxSectionSize: 100, maxSectionIdSize: 1 }
  const attributes = { ...sizes, creationFlags: sa.SA_CKPT_WR_ALL_REPLICAS, retentionDuration: sa.SA_TIME_END }
  const flags = sa.SA_CKPT_CHECKPOINT_CREATE | sa.SA_CKPT_CHECKPOINT_WRITE
  let handle: bigint | undefined
  for (; ; await sleep(WRITE_INTERVAL_MS)) {
    handle ??= (await sa.saCkptCheckpointOpen(ckptHandle, 'bench', attributes, flags)).checkpointHandle
    if (handle === undefined) continue
    const { rc } = await sa.saCkptSectionOverwrite(handle, sa.SA_CKPT_DEFAULT_SECTION_ID, Buffer.alloc(100))
    if (rc === sa.SA_AIS_OK) console.log(Date.now())
    else if (rc === sa.SA_AIS_ERR_BAD_HANDLE) handle = undefined
    else console.error(`a write returned ${rc}`)
  }
}

function writesSince({ stdout }: HostProcess, sinceMs: number): number[] {
  const times = stdout.split('\n').slice(0, -1).map(Number)
  return times.filter(atMs => atMs >= sinceMs)
}

/** Waits until the writer is steady, and returns its longest pause since that time. */
function longestPauseMs(writer: HostProcess, sinceMs: number, nodes: number): Promise<number> {
  const look = (): number | undefined => {
    const times = [sinceMs, ...writesSince(writer, sinceMs)]
    const pauses = times.slice(1).map((atMs, i) => atMs - times[i]!)
    const steadySinceMs = times[pauses.findLastIndex(ms => ms > SLOW_MS) + 1]!
    return times.at(-1)! - steadySinceMs >= STEADY_MS ? Math.max(...pauses) : undefined
  }
  return until('steady writes', stepLimitMs(nodes), look, () => writer.stderr.slice(-500), 200)
}

async function measure(nodes: number, merges: number): Promise<string[]> {
  const ring = await WatchedRing.create({ engines: Array(nodes).fill('ours'), transport: 'udpu' })
  try {
    const { hosts } = ring.testbed
    for (const host of hosts) writeFileSync(host.configFile, ykdFile(host))
    ring.startAll()
    await ring.whole()
    const servers = await Promise.all(hosts.map(host => startServerOn(host)))
    const startedMs = Date.now()
    const [inside, outside] = [hosts[0]!, hosts.at(-1)!].map(host =>
      host.spawn(process.execPath, [fileURLToPath(import.meta.url), 'write']),
    ) as [HostProcess, HostProcess]
    const pauseOf = (writer: HostProcess, sinceMs: number): Promise<number> => longestPauseMs(writer, sinceMs, nodes)
    await pauseOf(outside, startedMs)

    const rounds: number[][] = []
    for (let round = 0; round < merges; round++) {
      const splitMs = Date.now()
      await ring.split()
      await pauseOf(inside, Date.now())
      const partitionMs = await pauseOf(inside, splitMs)
      const healedMs = Date.now()
      const ringMs = (await ring.merge()) - healedMs
      const backMs = await pauseOf(outside, healedMs)
      rounds.push([partitionMs, ringMs, await pauseOf(inside, healedMs), backMs])
      console.error(`${nodes} nodes: ${rounds.at(-1)!.join(' ')} ms`)
    }

    ring.mark()
    const killedMs = Date.now()
    await Promise.all([ring.stop(VICTIM, 'SIGKILL'), servers[VICTIM - 1]!.stop('SIGKILL')])
    await ring.without(VICTIM)
    const worst = rounds[0]!.map((_, column) => Math.max(...rounds.map(round => round[column]!)))
    return [`${nodes}`, ...[await pauseOf(inside, killedMs), ...worst].map(ms => (ms / 1000).toFixed(2))]
  } finally {
    await ring.down()
  }
}

async function main(): Promise<void> {
  const options = readOptions({ nodes: { type: 'string', default: '3,16' }, merges: { type: 'string', default: '3' } })
  const sizes = itemsOf(options.nodes).map(text => wholeNumber('nodes', text, NODES_MIN, NODES_MAX))
  const merges = wholeNumber('merges', options.merges, 1)
  await expectQuiet(false)
  const rows: string[][] = []
  for (const nodes of sizes) rows.push(await measure(nodes, merges))
  const columns = ['nodes', 'a kill: pause, s', 'partition: pause, s', 'merge: one ring, s', 'merge: pause, s']
  const how = `wire 1.4 with multicast and \`vsftype: ykd\`, default timers; the worst of ${merges} partitions in halves`
  console.log(`${methodLine(how, [])}\n\n${figureTable([...columns, 'merge: the other half writes, s'], rows)}`)
}

await (process.argv[2] === 'write' ? write() : main())
