// Runs histories for histories.ts, and answers with their decisions. All of src/ comes from the build that the argument
// names, including the simulator, which reads internals. The harnesses in test/ are those of this checkout.

import crypto from 'node:crypto'
import { existsSync, realpathSync } from 'node:fs'
import nodeModule from 'node:module'
import { pathToFileURL } from 'node:url'
import type { HistoryKind } from '../../../../src/sim/replicas/campaign.js'
import type { CampaignName } from './histories.js'
import { note, observeCores, takeTrace } from './trace.js'

export interface Answer {
  readonly trace: readonly string[]
  readonly hasFailed: boolean
  /** The CPU time. */
  readonly seconds: number
}

type Resolve = (specifier: string, context: object, next: (specifier: string, context: object) => Resolved) => Resolved
type Resolved = { readonly url: string }

const OWN = new URL('../../../../src/', import.meta.url).href
const CHOSEN = `${pathToFileURL(realpathSync(process.argv[2]!)).href}/dist/src/`

const resolve: Resolve = (specifier, context, next) => {
  const resolved = next(specifier, context)
  const url = resolved.url.replace(OWN, CHOSEN)
  // A harness may import a constant from a file that the other build lacks.
  return url !== resolved.url && existsSync(new URL(url)) ? { ...resolved, url } : resolved
}
const { registerHooks } = nodeModule as { registerHooks?: (hooks: { resolve: Resolve }) => void }
if (registerHooks === undefined) throw new Error('the part `campaigns` needs Node.js 22.15 or later')
registerHooks({ resolve })

// The marks of lock holders are random, and are part of commands.
let draws = 0
const randomBytes = (outputLength: number): Buffer =>
  crypto.createHash('shake256', { outputLength }).update(String(draws++)).digest()
Object.assign(crypto, { randomBytes })
nodeModule.syncBuiltinESMExports()

const { ConsensusCore } = await import('../../../../src/replication/consensus/core.js')
const { HISTORY_KINDS } = await import('../../../../src/sim/replicas/campaign.js')
const { runHostChanges } = await import('../../primary/hosts.js')
const primary = await import('../../primary/sequences.js')
const { WholeNodeHistory } = await import('../../whole-nodes/history.js')

const runSequence = (seed: number): unknown =>
  primary.runSequence(primary.SEQUENCES[(seed * 7919) % primary.SEQUENCES.length]!, seed)
const PRIMARY_RUNS = [runHostChanges, primary.runFirstStart, primary.runEmptiedStart, primary.runLateMerge, runSequence]

async function run(kind: CampaignName, seed: number): Promise<void> {
  if (kind === 'nodes') await new WholeNodeHistory(seed).run()
  else if (kind === 'primary-component') await PRIMARY_RUNS[seed % PRIMARY_RUNS.length]!(seed)
  else {
    const { fault } = await (HISTORY_KINDS[kind] as HistoryKind).run(seed)
    if (fault !== undefined) throw new Error(fault)
  }
}

observeCores(ConsensusCore.prototype)
process.on('message', async ({ kind, seed }: { kind: CampaignName; seed: number }) => {
  const began = process.cpuUsage()
  let hasFailed = false
  await run(kind, seed).catch(error => {
    hasFailed = true
    note('fails', error)
  })
  const { user, system } = process.cpuUsage(began)
  process.send!({ trace: takeTrace(), hasFailed, seconds: (user + system) / 1e6 } satisfies Answer)
})
