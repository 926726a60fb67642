// The part `campaigns`: the same seeds of the deterministic campaigns run on both builds, each in a process of its own
// (history-worker.ts).

import { type ChildProcess, fork } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import type { Answer } from './history-worker.js'
import { type Comparison, decisionsIn, differenceOf } from './trace.js'

const WORKER = fileURLToPath(new URL('./history-worker.js', import.meta.url))
const KINDS = ['replicas', 'operator', 'membership', 'primary-component', 'nodes'] as const

export type CampaignName = (typeof KINDS)[number]

function ask(worker: ChildProcess, kind: CampaignName, seed: number): Promise<Answer> {
  return new Promise((resolve, reject) => {
    worker.removeAllListeners('exit').once('message', resolve)
    worker.once('exit', status => reject(new Error(`${kind}, seed ${seed}: a worker exited with ${status}`)))
    worker.send({ kind, seed })
  })
}

/** Takes the paths of the builds. */
export async function compareCampaigns(ours: string, theirs: string, seconds: number): Promise<Comparison> {
  const workers = [ours, theirs].map(build => fork(WORKER, [build], { serialization: 'advanced' }))
  const progress: string[] = []
  let decisions = 0
  let difference: string | undefined
  try {
    for (const kind of KINDS) {
      let seed = 0
      let failed = 0
      const before = decisions
      for (let left = seconds / KINDS.length; left > 0 && difference === undefined; ) {
        seed++
        const [own, other] = (await Promise.all(workers.map(worker => ask(worker, kind, seed)))) as [Answer, Answer]
        left -= own.seconds + other.seconds
        decisions += decisionsIn(own.trace)
        if (own.hasFailed) failed++
        const found = differenceOf(own.trace, other.trace)
        if (found !== undefined) difference = `the campaign ${kind}, seed ${seed}\n${found}`
      }
      progress.push(`${kind} ${seed} (${decisions - before} decisions${failed > 0 ? `, ${failed} failed here` : ''})`)
    }
  } finally {
    for (const worker of workers) worker.kill()
  }
  return { decisions, summary: `histories: ${progress.join(', ')}`, difference }
}
