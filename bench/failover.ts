// How long Redis at a floating address takes to return after a fault, under our availability manager, Pacemaker
// and keepalived (failover/), or an earlier release. Every loss of a node gets a new cluster, and the sides take turns.
// In: the number of rounds, and the peer. Out: tables of medians, and each sample on stderr. Needs root.

import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { ADDRESS, CLIENT, RedisSite } from '../test/support/failover/redis-site.js'
import { interopSkipReason, pause, until } from '../test/support/testbed/testbed.js'
import type { ServerSeen } from './failover/client.js'
import { KEEPALIVED, startKeepalived, startTunedKeepalived } from './failover/keepalived.js'
import {
  type StartManager,
  startOurs,
  startPacemaker,
  startUnfenced,
  startUnfencedEarlier,
  startWithDefaultTimers,
} from './failover/managers.js'
import { startBesideSlowService, WAIT_RUNS, waitTable } from './failover/waits.js'
import { readOptions } from './options.js'
import { figureTable } from './page.js'
import { machine } from './provenance.js'
import { median } from './readings.js'
import { recordTable } from './record.js'

const CLIENT_PROGRAM = fileURLToPath(new URL('failover/client.js', import.meta.url))
const RETURN_MS = 120_000
/**
 * Each fault follows a random pause of one to two times this, so that it hits monitors and ring timers at a random
 * phase.
 */
const PHASE_MS = 1000
/** Our manager moves the service at the fourth failure within a minute. */
const KILLS_PER_CLUSTER = 3

/** The fault injectors. Each resolves with the time of the fault. */
const FAULTS = {
  'Redis is killed': async (site, node, pid) => Number((await site.sh(node, `date +%s%3N; kill -KILL ${pid}`)).stdout),
  'corosync is killed': async (site, node) => {
    site.host(node).daemon!.signal('SIGKILL')
    return Date.now()
  },
  'the host loses power': async (site, node) => {
    const faultMs = Date.now()
    await site.power.off(node)
    return faultMs
  },
  'the host is partitioned': async (site, node) => {
    const faultMs = Date.now()
    for (const link of [0, 1]) site.host(node).cut(link)
    return faultMs
  },
  'the public cable is pulled': async (site, node) => {
    const faultMs = Date.now()
    site.host(node).cut()
    return faultMs
  },
} satisfies Record<string, (site: RedisSite, node: number, pid: number) => Promise<number>>
const MANAGERS = {
  ours: startOurs,
  Pacemaker: startPacemaker,
  unfenced: startUnfenced,
  'unfenced, defaults': startWithDefaultTimers,
  'beside a slow service': startBesideSlowService,
  keepalived: startKeepalived,
  'keepalived, tuned': startTunedKeepalived,
  earlier: startOurs,
  'earlier, unfenced': startUnfencedEarlier,
} satisfies Record<string, StartManager>

type Fault = keyof typeof FAULTS
type Side = keyof typeof MANAGERS

interface Sample {
  readonly side: Side
  readonly fault: Fault
  /** From the fault until the first reply of a new Redis. */
  readonly recoveryMs: number
  /** From the last reply of the old Redis, which may outlive a killed daemon, until the first reply of the new one. */
  readonly outageMs: number
}

/** Causes `nodeFault` in a new cluster. With fencing, Redis is killed a few times first. */
async function measure(side: Side, nodeFault: Fault): Promise<Sample[]> {
  const isFenced = side === 'ours' || side === 'Pacemaker' || side === 'earlier'
  // A real host takes longer to boot than a takeover lasts, so a host that was reset stays down.
  const site = await RedisSite.create('three nodes', {
    boot: () => {},
    hasRingNetwork: !isFenced,
    hasPageTimeouts: !isFenced,
    ...(side.startsWith('earlier') && { bin: resolve(options.old!, 'bin') }),
  })
  try {
    const idle = await MANAGERS[side](site)
    const client = site.host(CLIENT).spawn(process.execPath, [CLIENT_PROGRAM, ADDRESS, 'change-me'])
    const servers = (): ServerSeen[] =>
      client.stdout
        .split('\n')
        .slice(0, -1)
        .map(line => JSON.parse(line))
    const serverAt = (index: number) =>
      until(
        'a new Redis to reply',
        RETURN_MS,
        () => servers()[index],
        () => client.stderr + site.logs(),
      )
    const samples: Sample[] = []
    for (const fault of [...Array<Fault>(isFenced ? KILLS_PER_CLUSTER : 0).fill('Redis is killed'), nodeFault]) {
      await idle()
      await serverAt(0)
      await pause(PHASE_MS * (1 + Math.random()))
      const [node, before] = [site.holders[0]!, servers()]
      const faultMs = await FAULTS[fault](site, node, before.at(-1)!.pid)
      const { firstReplyMs, previousReplyMs } = await serverAt(before.length)
      if (fault === 'Redis is killed') assert.deepEqual(site.holders, [node], 'Redis was not restarted in place')
      if (isFenced && fault === 'corosync is killed')
        assert.ok(site.power.fenced.includes(node), 'the node was not fenced')
      samples.push({ side, fault, recoveryMs: firstReplyMs - faultMs, outageMs: firstReplyMs - previousReplyMs })
      console.error(JSON.stringify(samples.at(-1)))
    }
    if (!side.startsWith('keepalived')) assert.deepEqual(site.violations, [], 'two hosts had the address')
    return samples
  } finally {
    await site.down()
  }
}

function timesOf(
  samples: readonly Sample[],
  side: Side,
  fault: Fault,
  key: 'recoveryMs' | 'outageMs' = 'recoveryMs',
): number[] {
  return samples.filter(each => each.side === side && each.fault === fault).map(each => each[key])
}

function cell(times: number[]): string {
  const seconds = (ms: number): string => (ms / 1000).toFixed(2)
  if (times.length === 1) return seconds(times[0]!)
  return `${seconds(median(times))} (${seconds(Math.min(...times))} to ${seconds(Math.max(...times))})`
}

function row(title: string, ours: number[], theirs: number[]): string[] {
  return [title, cell(ours), cell(theirs), (median(ours) / median(theirs)).toFixed(2)]
}

interface Comparison {
  /** The table's place in the performance page. */
  readonly place?: string
  readonly sides: readonly Side[]
  readonly faults: readonly Fault[]
  /** Replaces the combinations of all sides and faults. */
  readonly runs?: readonly (readonly [Side, Fault])[]
  readonly needed: readonly string[]
  table(samples: readonly Sample[]): string
}

const COMPARISONS: Readonly<Record<string, Comparison>> = {
  pacemaker: {
    place: 'failover',
    sides: ['ours', 'Pacemaker'],
    faults: ['corosync is killed', 'the host loses power'],
    needed: ['/usr/sbin/fence_ipmilan', '/usr/lib/ocf/resource.d/heartbeat/IPaddr2'],
    table(samples) {
      const rowOf = (fault: Fault, title: string = fault, key?: 'outageMs') =>
        row(title, timesOf(samples, 'ours', fault, key), timesOf(samples, 'Pacemaker', fault, key))
      return figureTable(
        ['fault', 'ours, s', 'Pacemaker, s', 'ratio'],
        [
          rowOf('Redis is killed'),
          ...this.faults.map(fault => rowOf(fault)),
          rowOf('corosync is killed', 'corosync is killed: only the time without replies', 'outageMs'),
        ],
      )
    },
  },
  waits: {
    place: 'waits',
    sides: [],
    faults: [],
    runs: WAIT_RUNS,
    needed: [],
    table: samples => waitTable((side, fault) => cell(timesOf(samples, side, fault, 'outageMs'))),
  },
  keepalived: {
    place: 'keepalived',
    sides: ['unfenced, defaults', 'keepalived', 'unfenced', 'keepalived, tuned'],
    faults: ['corosync is killed', 'the host loses power', 'the public cable is pulled'],
    needed: [KEEPALIVED],
    table(samples) {
      const rowsOf = (timers: string, ours: Side, theirs: Side): string[][] =>
        this.faults.map(fault =>
          row(
            `${timers}: ${fault.replace('corosync', 'the daemon')}`,
            timesOf(samples, ours, fault),
            timesOf(samples, theirs, fault),
          ),
        )
      const rows = [
        ...rowsOf('defaults', 'unfenced, defaults', 'keepalived'),
        ...rowsOf('tuned', 'unfenced', 'keepalived, tuned'),
      ]
      return figureTable(['timers and fault', 'ours, s', 'keepalived, s', 'ratio'], rows)
    },
  },
}

/** The comparison with the built release in `folder`, which has no table in the manual. */
function withRelease(folder: string): Comparison {
  return {
    sides: ['ours', 'earlier', 'unfenced', 'earlier, unfenced'],
    faults: ['corosync is killed', 'the host loses power'],
    needed: [...COMPARISONS.pacemaker!.needed, resolve(folder, 'bin/corosync')],
    table(samples) {
      const rowOf = (title: string, fault: Fault, ours: Side, theirs: Side): string[] =>
        row(title, timesOf(samples, ours, fault), timesOf(samples, theirs, fault))
      return figureTable(
        ['fault', 'ours, s', 'earlier release, s', 'ratio'],
        [
          ...(['Redis is killed', ...this.faults] as const).map(fault => rowOf(fault, fault, 'ours', 'earlier')),
          ...this.faults.map(fault => rowOf(`${fault}, no fencing`, fault, 'unfenced', 'earlier, unfenced')),
        ],
      )
    },
  }
}

function blockerTo(rounds: number, chosen: readonly Comparison[]): string | undefined {
  if (!Number.isInteger(rounds) || rounds < 1) return '--rounds must be a positive integer'
  if (chosen.length === 0) return `--only must be ${Object.keys(COMPARISONS).join(' or ')}`
  const missing = ['/usr/bin/redis-server', ...chosen.flatMap(({ needed }) => needed)].filter(path => !existsSync(path))
  if (missing.length > 0) return `not installed: ${missing.join(', ')} (scripts/install-interop.sh installs them)`
  return interopSkipReason()
}

const options = readOptions({
  rounds: { type: 'string', default: '1' },
  only: { type: 'string' },
  old: { type: 'string' },
  write: { type: 'boolean' },
})
const rounds = Number(options.rounds)
const peers = Object.entries(COMPARISONS).flatMap(([name, each]) => ((options.only ?? name) === name ? [each] : []))
const chosen = options.old === undefined ? peers : [withRelease(options.old)]
const blocker = blockerTo(rounds, chosen)
if (blocker !== undefined) {
  console.error(blocker)
  process.exit(1)
}

for (const comparison of chosen) {
  const samples: Sample[] = []
  const { sides, faults, runs = faults.flatMap(fault => sides.map(side => [side, fault] as const)) } = comparison
  for (let round = 0; round < rounds; round++)
    for (const [side, fault] of runs) samples.push(...(await measure(side, fault)))
  const how = rounds === 1 ? 'one round' : `medians and ranges of ${rounds} rounds in turns`
  const table = comparison.table(samples)
  console.log(`${how}; ${machine()}\n\n${table}`)
  if (options.write && comparison.place !== undefined) recordTable(comparison.place, how, table)
}
