// Many histories of clients with sessions (history.ts). Arguments are those of history-campaign.ts.

import { fileURLToPath } from 'node:url'
import { runCampaign } from '../mutants/history-campaign.js'
import { SessionHistory } from './history.js'

await runCampaign(fileURLToPath(import.meta.url), 20_000, (seed, tell) => new SessionHistory(seed, tell))
