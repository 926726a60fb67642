// Many histories with sick disks on the real storage code. Arguments are those of history-campaign.ts.

import { fileURLToPath } from 'node:url'
import { runCampaign } from '../mutants/history-campaign.js'
import { countedHistory, runOnSickDisks } from './operator-storage.js'

await runCampaign(fileURLToPath(import.meta.url), 20_000, (seed, tell) =>
  countedHistory(() => runOnSickDisks(seed, tell)),
)
