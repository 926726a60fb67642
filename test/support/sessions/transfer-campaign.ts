// Many histories of transfers under one lock and, with even seeds, under several (transfers.ts).
// Arguments are those of history-campaign.ts.

import { fileURLToPath } from 'node:url'
import { runCampaign } from '../mutants/history-campaign.js'
import { SessionHistory } from './history.js'
import { SET_TRANSFERS, TRANSFERS } from './transfers.js'

await runCampaign(
  fileURLToPath(import.meta.url),
  20_000,
  (seed, tell) => new SessionHistory(seed, tell, seed % 2 ? TRANSFERS : SET_TRANSFERS),
)
