// One fault of the failover campaign, with its repair and its verdict.

import assert from 'node:assert/strict'
import type { Prng } from '../../../src/sim/prng.js'
import type { Fault } from './faults.js'
import { type ClientReport, Sessions } from './sessions.js'
import type { Trial } from './trial.js'

/** Resolves with the report of the clients, if the service is a session server. */
export async function runFault(
  trial: Trial,
  fault: Fault,
  prng: Prng,
  note: (text: string) => void,
): Promise<ClientReport | undefined> {
  const { site, workload } = trial
  const run = (): Promise<undefined> => injectAndRepair(trial, fault, prng, note)
  return workload instanceof Sessions ? workload.withClients(site, run) : run()
}

async function injectAndRepair(
  trial: Trial,
  fault: Fault,
  prng: Prng,
  note: (text: string) => void,
): Promise<undefined> {
  const { site } = trial
  const active = await site.serving()
  const standby = prng.pick(site.nodes.filter(each => each !== active))
  const node = prng.chance(0.7) ? active : standby
  note(`${node === active ? 'active' : 'standby'} n${node}`)
  const fences = site.power.fenced.length
  const identity = async (): Promise<string> => `${await site.serverOf(active)} ${site.observer.changes}`
  const before = await identity()
  await fault.run({ trial, prng, active, standby, node, note })
  await trial.repair()
  await site.serving()
  await trial.settle()
  note(`now on n${await site.serving()}`)
  const fenced = site.power.fenced.slice(fences)
  for (const each of fenced) note(`fenced n${each}`)
  assert.ok(site.violations.length === 0, 'two hosts were active')
  if (fault.interrupts === 'never') assert.ok(fenced.length === 0, 'a node was fenced')
  if (fault.interrupts === 'never' || (fault.interrupts !== 'always' && node !== active))
    assert.ok((await identity()) === before, 'the service was interrupted')
}
