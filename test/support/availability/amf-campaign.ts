// Many histories of applications that the availability manager runs (amf-history.ts). Arguments are those of
// history-campaign.ts.

import { fileURLToPath } from 'node:url'
import { runCampaign } from '../mutants/history-campaign.js'
import { AmfHistory } from './amf-history.js'

await runCampaign(fileURLToPath(import.meta.url), 20_000, (seed, tell) => new AmfHistory(seed, tell))
