// The gaps that the client of docs/how-to/stateful-failover.md sees, with both servers of that guide, and with a server
// without replication under keepalived. In: the number of rounds. Out: a table, and each sample on stderr. Needs root.

import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { RedisSite } from '../test/support/failover/redis-site.js'
import { type ClientReport, Sessions } from '../test/support/failover/sessions.js'
import { Trial } from '../test/support/failover/trial.js'
import { interopSkipReason, pause, until } from '../test/support/testbed/testbed.js'
import { KEEPALIVED, startKeepalivedWith, TUNED_TIMERS } from './failover/keepalived.js'
import { readOptions } from './options.js'
import { figureTable } from './page.js'
import { machine } from './provenance.js'
import { median } from './readings.js'
import { recordTable } from './record.js'

const MEMORY_SERVER = fileURLToPath(new URL('failover/memory-server.js', import.meta.url))
/** A fault follows a random pause of one to two times this, so that it hits the timers at a random phase. */
const PHASE_MS = 500
const WAIT_MS = 60_000

/** Each hits the active node. keepalived would need a script of the user's to notice the first. */
const FAULTS = {
  'the server is killed': (site, node) => site.signal(node, { component: 'KILL' }),
  'the daemon is killed': (site, node) => site.host(node).daemon!.signal('SIGKILL'),
  'the cable is pulled': (site, node) => site.host(node).cut(),
  'the host loses power': (site, node) => site.power.off(node),
} satisfies Record<string, (site: RedisSite, node: number) => unknown>
type Fault = keyof typeof FAULTS
const ALL_FAULTS = Object.keys(FAULTS) as readonly Fault[]

const OURS = ['sessions in TypeScript', 'sessions in C'] as const
type Side = (typeof OURS)[number] | 'keepalived'

const samples: (ClientReport & { readonly side: Side; readonly fault: Fault })[] = []

async function measure(site: RedisSite, sessions: Sessions, side: Side, fault: Fault): Promise<void> {
  const takeover = async (): Promise<void> => {
    const active = await site.serving()
    await pause(PHASE_MS * (1 + Math.random()))
    await FAULTS[fault](site, active)
    await until('another holder', WAIT_MS, () => site.holders.find(node => node !== active))
  }
  const { output, ...report } = await sessions.observe(site, takeover, 1)
  assert.ok(side === 'keepalived' || report.errors === 0, output)
  console.error(JSON.stringify({ side, fault, ...report }))
  samples.push({ side, fault, output, ...report })
}

async function measureOurs(server: (typeof OURS)[number]): Promise<void> {
  const trial = await Trial.create({ server, kind: 'three nodes', hasFencing: false, hasPageTimeouts: true })
  try {
    await trial.start()
    for (const fault of ALL_FAULTS) {
      await trial.repair()
      await trial.settle()
      await measure(trial.site, trial.workload as Sessions, server, fault)
    }
    assert.deepEqual(trial.site.violations, [], 'two hosts had the address')
  } finally {
    await trial.down()
  }
}

async function measureKeepalived(fault: Fault): Promise<void> {
  const workload = new Sessions('TypeScript')
  const site = await RedisSite.create('three nodes', { workload, boot: () => {} })
  try {
    await workload.install(site)
    await startKeepalivedWith(site, TUNED_TIMERS, [process.execPath, MEMORY_SERVER])
    await measure(site, workload, 'keepalived', fault)
  } finally {
    await site.down()
  }
}

function cell(side: Side, fault: Fault): string {
  const own = samples.filter(each => each.side === side && each.fault === fault)
  if (own.length === 0) return 'not measured'
  const seconds = (median(own.map(({ longestGapMs }) => longestGapMs)) / 1000).toFixed(2)
  return own.some(({ errors }) => errors > 0) ? `${seconds}, session lost` : seconds
}

const options = readOptions({ rounds: { type: 'string', default: '1' }, write: { type: 'boolean' } })
const rounds = Number(options.rounds)
const blocker =
  (!(Number.isInteger(rounds) && rounds > 0) && '--rounds must be a positive integer') ||
  (!existsSync(KEEPALIVED) && `not installed: ${KEEPALIVED} (scripts/install-interop.sh installs it)`) ||
  interopSkipReason()
if (blocker !== undefined) {
  console.error(blocker)
  process.exit(1)
}

for (let round = 0; round < rounds; round++) {
  for (const server of OURS) await measureOurs(server)
  for (const fault of ALL_FAULTS.slice(1)) await measureKeepalived(fault)
}
const how = rounds === 1 ? 'one round' : `medians of ${rounds} rounds in turns`
const table = figureTable(
  ['fault', 'ours, TypeScript, s', 'ours, C, s', 'keepalived, s'],
  ALL_FAULTS.map(fault => [fault, ...[...OURS, 'keepalived' as const].map(side => cell(side, fault))]),
)
console.log(`${how}; ${machine()}\n\n${table}`)
if (options.write) recordTable('stateful-failover', how, table)
