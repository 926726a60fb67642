// Many histories of whole nodes (history.ts). Arguments are those of history-campaign.ts.

import { fileURLToPath } from 'node:url'
import { runCampaign } from '../mutants/history-campaign.js'
import { WholeNodeHistory } from './history.js'

await runCampaign(fileURLToPath(import.meta.url), 5000, (seed, tell) => new WholeNodeHistory(seed, tell))
