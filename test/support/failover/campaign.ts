// Random faults for Redis with a floating address (redis-site.ts), on real daemons, with and without fencing. It fails
// if two hosts ever have the address, if the service does not return without an operator, or if a fault of a standby
// interrupts it. Needs root.
// Arguments: the number of faults (200), the seed (1), and a pattern for the titles of the clusters to run.

import { writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Prng } from '../../../src/sim/prng.js'
import { pause } from '../testbed/testbed.js'
import { AGENT_ADDRESS, type ProcessRole, RedisSite, type SiteKind } from './redis-site.js'

const CLUSTERS: readonly (readonly [SiteKind, hasFencing: boolean])[] = [
  ['three nodes', true],
  ['quorum device', true],
  ['three nodes', false],
  ['quorum device', false],
]
/** Some faults end during the takeover. Infinity: the fault lasts until the service is back. */
const DURATIONS_MS = [500, 3000, 8000, Infinity, Infinity, Infinity]
/** Longer than every lease. */
const LASTING_MS = 18_000

interface Fault {
  readonly text: string
  begin(): Promise<unknown>
  /** True if the service cannot return until this fault ends. */
  readonly stopsAll?: true
}

function signals(site: RedisSite, prng: Prng, node: number, roles: readonly ProcessRole[]): Fault {
  const chosen = roles.filter(() => prng.chance(0.5))
  const given = Object.fromEntries(
    (chosen.length > 0 ? chosen : [prng.pick(roles)]).map(role => [role, prng.pick(['KILL', 'STOP'] as const)]),
  )
  const text = Object.entries(given).map(([role, signal]) => `${signal === 'KILL' ? 'kill' : 'freeze'} ${role}`)
  return { text: text.join(', '), begin: () => site.signal(node, given) }
}

function randomFault(site: RedisSite, prng: Prng, node: number, hasFencing: boolean): Fault {
  const roles: readonly ProcessRole[] = ['component', 'agent', 'daemon', hasFencing ? 'guard' : 'keeper']
  const cut: Fault = { text: 'cut', begin: async () => site.host(node).cut() }
  const roll = prng.int(hasFencing ? 20 : 16)
  if (roll < 9) return signals(site, prng, node, roles)
  if (roll < 12) return cut
  if (roll < 14) return { text: 'power off', begin: () => site.power.off(node) }
  if (roll < 15) return { text: 'stop corosync', begin: async () => site.host(node).daemon!.signal('SIGTERM') }
  if (roll < 16) {
    return {
      text: 'reboot all',
      stopsAll: true,
      begin: () => Promise.all(site.nodes.map(each => site.power.off(each))),
    }
  }
  const how = prng.pick(['fails', 'hangs'] as const)
  const swap: Fault = { text: 'swap', begin: () => site.sh(node, 'corosync-amf swap --timeout 0 redis') }
  const cause = prng.pick([cut, swap, signals(site, prng, node, roles)])
  return { text: `stop ${how}; ${cause.text}`, begin: () => site.breakStop(node, how).then(cause.begin) }
}

/** Ends the fault, as a service manager and a network technician would. No administrative command is given. */
async function endFault(site: RedisSite): Promise<void> {
  for (const node of site.nodes) {
    site.host(node).heal()
    await site.thaw(node)
    await site.power.on(node)
    await site.breakStop(node, 'works')
  }
  // A daemon that was asked to stop may still be doing so.
  const restarting = setInterval(() => site.nodes.map(node => site.startMissing(node)), 500)
  await site.whole().finally(() => clearInterval(restarting))
}

function titleOf(index: number): string {
  const [kind, hasFencing] = CLUSTERS[index]!
  return `${kind}, ${hasFencing ? 'fenced' : 'unfenced'}`
}

async function runCluster(index: number, faults: number, seed: number): Promise<number> {
  const [kind, hasFencing] = CLUSTERS[index]!
  const title = titleOf(index)
  const prng = new Prng(seed, title)
  const site = await RedisSite.create(kind, hasFencing ? { address: AGENT_ADDRESS } : {})
  let done = 0
  try {
    site.describe(hasFencing ? site.fencing : '')
    site.start()
    await site.whole()
    for (; done < faults; done++) {
      const active = await site.serving()
      const node = prng.chance(0.75) ? active : prng.pick(site.nodes.filter(each => each !== active))
      const fault = randomFault(site, prng, node, hasFencing)
      const durationMs = fault.stopsAll ? 500 : prng.pick(DURATIONS_MS)
      const fences = site.power.fenced.length
      const name = `${title}, ${done + 1}: ${node === active ? 'active' : 'standby'} n${node}: ${fault.text}`
      process.stderr.write(`${new Date().toISOString()} ${name}, for ${durationMs} ms\n`)
      const server = await site.serverOf(active)
      await fault.begin()
      await pause(Math.min(durationMs, LASTING_MS))
      if (durationMs === Infinity) await site.serving()
      await endFault(site)
      const holder = await site.serving()
      if (site.violations.length > 0) throw new Error(`two hosts had the address: ${site.violations}`)
      const isSpared = node !== active && !fault.stopsAll && !fault.text.endsWith('swap')
      if (isSpared && (await site.serverOf(active)) !== server) throw new Error('the active node was interrupted')
      const fenced = site.power.fenced.slice(fences).map(each => `, fenced n${each}`)
      console.log(`${name}: now on n${holder}${fenced.join('')}`)
    }
  } catch (error) {
    const file = join(tmpdir(), `failover-${seed}-${index}.log`)
    writeFileSync(file, `${(error as Error).message}\n${site.logs(200_000)}`)
    console.log(
      `FAILED: ${title}, fault ${done + 1}: ${(error as Error).message.slice(0, 200)}\nThe logs are in ${file}`,
    )
    process.exitCode = 1
  } finally {
    await site.down()
  }
  return done
}

const [faults = '200', seed = '1', pattern = ''] = process.argv.slice(2)
const chosen = [...CLUSTERS.keys()].filter(index => new RegExp(pattern).test(titleOf(index)))
const counts = await Promise.all(
  chosen.map(index => runCluster(index, Math.ceil(Number(faults) / chosen.length), Number(seed))),
)
const passed = counts.reduce((sum, count) => sum + count, 0)
console.log(
  process.exitCode
    ? `FAILED after ${passed} faults`
    : `${passed} faults: the address was never on two hosts, and the service always returned`,
)
