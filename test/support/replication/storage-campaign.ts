// Many histories of an operator on the real storage code. Arguments are those of history-campaign.ts.

import { fileURLToPath } from 'node:url'
import { runCampaign } from '../mutants/history-campaign.js'
import { runOnStorage } from './operator-storage.js'

await runCampaign(fileURLToPath(import.meta.url), 10_000, (seed, tell) => {
  const counts: Record<string, number> = {}
  const run = async (): Promise<void> => {
    const { answers, sights, fault } = await runOnStorage(seed, { tell })
    counts.writes = answers
    for (const sight of sights) counts[sight] = 1
    if (fault !== undefined) throw new Error(fault.replace(/^seed \d+: /, ''))
  }
  return { counts, run }
})
