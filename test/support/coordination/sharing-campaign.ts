// Many histories of programs that share things (sharing-history.ts). Arguments are those of history-campaign.ts.

import { fileURLToPath } from 'node:url'
import { runCampaign } from '../mutants/history-campaign.js'
import { SharingHistory } from './sharing-history.js'

await runCampaign(fileURLToPath(import.meta.url), 50_000, (seed, tell) => new SharingHistory(seed, tell))
