// One history of the campaign `operate`: a cluster is deployed, and goes through the tasks of its guide while retired
// hosts boot and three clients work. The seed decides the steps and their variants, but not the timing.

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Prng } from '../../../src/sim/prng.js'
import { Clients } from './clients.js'
import { shellOf } from './guide.js'
import { Ledger, monotonicMs, WRITES_MAP } from './ledger.js'
import { Mistakes } from './mistakes.js'
import { NODES_MAX, Operator, OUTAGES, STEPS, type Step } from './operator.js'
import { BUILDS, type Machine, type Naming, OperatorSite } from './site.js'

/** Beyond this, the oldest retired host is erased and used again. */
const RETIRED_MAX = 4
/** Each of them restarts its node every few seconds, which costs more CPU time than the whole cluster. */
const BOOTED_MAX = 2
const BOOT_DELAY_MAX_MS = 4000
/** For each retired host, in each step. */
const EMPTYING_CHANCE = 0.25

export interface HistoryOptions {
  readonly seed: number
  /** The steps, or how many to draw. */
  readonly steps: number | readonly Step[]
  /** The steps that may be drawn. */
  readonly among?: readonly Step[]
  readonly naming: Naming
  /** The chance of a mistake at each command. */
  readonly mistakeChance: number
  readonly leaseMs: number
  /** The cluster is deployed with this build, and upgraded in the first step. */
  readonly previousBuild?: string | undefined
  log(line: string): void
}

/** A failure names a folder with all logs. */
export async function playHistory(options: HistoryOptions): Promise<void> {
  const { seed, naming, leaseMs, previousBuild } = options
  const site = await OperatorSite.create({ hosts: NODES_MAX + RETIRED_MAX, naming, leaseMs, previousBuild })
  const ledger = new Ledger()
  const mistakes = new Mistakes(site, new Prng(seed, 'mistakes'), options.mistakeChance)
  const operator = new Operator(site, ledger, mistakes, new Prng(seed, 'variants'))
  const boots = new Prng(seed, 'boots')
  const done: Step[] = []
  let clients: Clients | undefined
  try {
    await operator.deploy(previousBuild === undefined ? BUILDS.current : BUILDS.previous)
    clients = new Clients(site.administrator, ledger, leaseMs)
    let endedAt = monotonicMs()
    await clients.progress(endedAt)
    for (const step of stepsOf(options, operator)) {
      const isOutage = OUTAGES.includes(step)
      // A lock that the previous step has cost must not pass for a loss in this one.
      if (isOutage) await clients.progress(endedAt)
      const startedAt = monotonicMs()
      if (isOutage) ledger.beginOutage(startedAt)
      done.push(step)
      site.transcript += `\n=== step ${done.length}: ${step} on ${operator.description}\n`
      const earlierMistakes = mistakes.made.length
      const variant = await withRetiredHosts(operator, boots, () => operator.perform(step))
      endedAt = monotonicMs()
      await clients.progress(isOutage ? endedAt : startedAt)
      ledger.endOutage(monotonicMs())
      await operator.checkMembers()
      await checkLedger(site, ledger)
      const seconds = Math.round((monotonicMs() - startedAt) / 1000)
      const booted = operator.retired.filter(({ hasPower }) => hasPower).length
      const facts = [`${seconds} s`, `${booted} retired hosts up`, ...mistakes.made.slice(earlierMistakes)]
      options.log(`${done.length}. ${`${step} ${variant}`.trim()} (${facts.join(', ')})`)
    }
    await clients.progress(endedAt)
    await checkLedger(site, ledger)
    options.log(`seed ${seed}: ${done.length} steps passed, with ${mistakes.made.length} mistakes; ${ledger.summary}`)
  } catch (cause) {
    const where = `seed ${seed}, after ${done.join() || 'the deployment'}; the logs are in ${saveLogs(site, clients)}`
    throw new Error(`${where}\n${(cause as Error).message}`, { cause })
  } finally {
    await site.down()
  }
}

function* stepsOf({ seed, steps, among = STEPS, previousBuild }: HistoryOptions, operator: Operator): Iterable<Step> {
  if (previousBuild !== undefined) yield 'upgrade'
  const prng = new Prng(seed, 'steps')
  const count = typeof steps === 'number' ? steps : steps.length
  for (let index = 0; index < count; index++) {
    const possible = (typeof steps === 'number' ? among : [steps[index]!]).filter(step => operator.isPossible(step))
    assert.ok(possible.length > 0, `step ${index + 1} is not possible`)
    yield prng.pick(possible)
  }
}

/** Some retired hosts are switched off, and others boot, emptied or not, before `work` or during it. */
async function withRetiredHosts(operator: Operator, prng: Prng, work: () => Promise<string>): Promise<string> {
  const { retired } = operator
  // The newest always boots.
  const chosen = [...retired.slice(-1), ...prng.shuffled(retired.slice(0, -1))].slice(0, BOOTED_MAX)
  for (const machine of retired) if (!chosen.includes(machine)) await machine.powerOff()
  for (const machine of chosen) if (prng.chance(EMPTYING_CHANCE)) await operator.emptyRetired(machine)
  const bootLater = async (machine: Machine): Promise<void> => {
    await new Promise(resolve => setTimeout(resolve, prng.chance(0.5) ? 0 : prng.int(BOOT_DELAY_MAX_MS)))
    // The step may have taken it as a new host.
    if (retired.includes(machine)) await machine.boot()
  }
  const [variant] = await Promise.all([work(), ...chosen.map(bootLater)])
  return variant
}

async function checkLedger(site: OperatorSite, ledger: Ledger): Promise<void> {
  const readAt = monotonicMs()
  const list = `${shellOf(site, site.administrator)}corosync-services key list ${WRITES_MAP} >keys`
  await site.administrator.run(list)
  const keys = readFileSync(join(site.administrator.home, 'keys'), 'utf8')
  const violations = ledger.check(new Set(keys.split('\n')), readAt)
  assert.ok(violations.length === 0, violations.join('\n'))
}

function saveLogs(site: OperatorSite, clients: Clients | undefined): string {
  const folder = mkdtempSync(join(tmpdir(), 'corosync-operate-'))
  writeFileSync(join(folder, 'commands.log'), site.transcript)
  for (const { host, name, journal } of site.machines)
    if (journal !== '') writeFileSync(join(folder, `host${host.index}-${name}.log`), journal)
  for (const [name, { stderr }] of clients?.processes ?? []) writeFileSync(join(folder, `${name}.log`), stderr)
  return folder
}
