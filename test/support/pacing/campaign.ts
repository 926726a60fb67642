// Random histories of token pacing. Arguments are those of history-campaign.ts.

import { fileURLToPath } from 'node:url'
import { runCampaign } from '../mutants/history-campaign.js'
import { checkPacing, planOf } from './history.js'

await runCampaign(fileURLToPath(import.meta.url), 1000, (seed, tell) => {
  const counts = { 'paced writes': 0 }
  const run = (): void => {
    tell?.(JSON.stringify(planOf(seed)))
    counts['paced writes'] = checkPacing(seed)
  }
  return { counts, run }
})
