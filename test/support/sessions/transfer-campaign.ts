// Many histories of transfers under a lock (transfers.ts). Arguments are those of history-campaign.ts.

import { fileURLToPath } from 'node:url'
import { runCampaign } from '../mutants/history-campaign.js'
import { SessionHistory } from './history.js'
import { TRANSFERS } from './transfers.js'

await runCampaign(fileURLToPath(import.meta.url), 20_000, (seed, tell) => new SessionHistory(seed, tell, TRANSFERS))
