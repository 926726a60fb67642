// Many histories on small volumes. Arguments are those of history-campaign.ts.

import { fileURLToPath } from 'node:url'
import { runCampaign } from '../mutants/history-campaign.js'
import { runVolumeHistory } from './full-volumes.js'

await runCampaign(fileURLToPath(import.meta.url), 1000, seed => {
  const counts: Record<string, number> = {}
  const run = async (): Promise<void> => {
    counts['refused writes'] = await runVolumeHistory(seed)
  }
  return { counts, run }
})
