// One trial of the recovery benchmark, in a process of its own. If the service does not return after the scenario, the
// trial acts as the operator. In: the service, the scenario, a log file, and the `bin` folder of our release, if any.
// Out: the outcome as JSON.

import { appendFileSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pause } from '../../test/support/testbed/testbed.js'
import { Cluster, REQUEST_MS } from './cluster.js'
import type { Outcome } from './results.js'
import { SCENARIOS } from './scenarios.js'

/** The operator's wait after the last fault. It exceeds the 30 s between the availability manager's retries. */
const OPERATOR_WAIT_MS = 45_000
const ACTION_WAIT_MS = 15_000
const ACTIONS_MAX = 3
/** A trial ends after this time without an outage or a boot. */
const STEADY_MS = 8000
/** A shorter gap between replies may be scheduling noise. */
const GAP_MIN_MS = 2.5 * REQUEST_MS
/** After a longer gap, the service counts as down. */
const DOWN_MS = 1000

const [service = '', scenario = '', logFile = '', bin] = process.argv.slice(2)
const cluster = await Cluster.create(service, bin)
const { site, manager, repliesMs } = cluster

/** Resolves with true once the service is steady, or with false if it is down after `waitMs`. */
async function recovers(waitMs: number): Promise<boolean> {
  const beganMs = Date.now()
  let downMs = beganMs
  while (Date.now() - Math.max(downMs, cluster.bootedMs) < STEADY_MS) {
    await pause(REQUEST_MS)
    if (Date.now() - (repliesMs.at(-1) ?? 0) > DOWN_MS) downMs = Date.now()
    if (downMs - beganMs > waitMs) return false
  }
  return true
}

function outageSince(beganMs: number): number {
  const times = [beganMs, ...repliesMs.filter(ms => ms > beganMs), Date.now()]
  const gaps = times.slice(1).map((ms, i) => ms - times[i]!)
  return gaps.reduce((sum, gapMs) => (gapMs < GAP_MIN_MS ? sum : sum + gapMs), 0)
}

function runningNode(): number {
  return site.nodes.findLast(node => site.host(node).daemon?.running) ?? 1
}

async function runLogged(command: string): Promise<void> {
  const { stdout } = await site.sh(runningNode(), `${command} 2>&1 || :`)
  appendFileSync(logFile, `--- ${new Date().toISOString()} ${command}\n${stdout}`)
}

/** Takes one action, and returns it. A server that still runs is killed first, as the manual requires for `repair`. */
async function intervene(): Promise<string | undefined> {
  await runLogged(manager.status)
  const stuck = site.nodes.find(node => cluster.processes(node).length > 0)
  if (stuck !== undefined) {
    await cluster.signal(stuck, 'KILL')
    return `kill the server on n${stuck}`
  }
  const command = await manager.remedy(runningNode())
  if (command !== undefined) await runLogged(command)
  return command
}

async function measure(): Promise<Outcome> {
  await cluster.install()
  const beganMs = await SCENARIOS[scenario]!(cluster)
  appendFileSync(logFile, `--- faults from ${new Date(beganMs).toISOString()} to ${new Date().toISOString()}\n`)
  const actions: string[] = []
  let isServing = await recovers(OPERATOR_WAIT_MS)
  for (let i = 0; i < ACTIONS_MAX && !isServing; i++) {
    const action = await intervene()
    if (action !== undefined) actions.push(action)
    isServing = await recovers(ACTION_WAIT_MS)
  }
  const { hadTwoCopies, route } = cluster
  return { outageMs: outageSince(beganMs), isServing, resets: site.power.fenced, actions, hadTwoCopies, route }
}

try {
  writeFileSync(logFile, '')
  console.log(JSON.stringify(await measure()))
} finally {
  await runLogged(manager.status)
  for (const node of site.nodes) {
    const host = site.host(node)
    const pacemakerLog = join(host.directory, 'pacemaker/log/pacemaker.log')
    appendFileSync(logFile, `--- n${node}\n${host.log()}${host.daemon?.stderr ?? ''}`)
    if (existsSync(pacemakerLog)) appendFileSync(logFile, readFileSync(pacemakerLog))
  }
  await cluster.down()
}
