// Many histories of an operator on the real storage code. Arguments are those of history-campaign.ts.

import { fileURLToPath } from 'node:url'
import { runCampaign } from '../mutants/history-campaign.js'
import { countedHistory, runOnStorage } from './operator-storage.js'

await runCampaign(fileURLToPath(import.meta.url), 10_000, (seed, tell) =>
  countedHistory(() => runOnStorage(seed, { tell })),
)
