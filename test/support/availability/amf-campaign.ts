// Many histories of applications that the availability manager runs (amf-history.ts), and for every fifth seed, of
// maintenance mode. Arguments are those of history-campaign.ts.

import { fileURLToPath } from 'node:url'
import { runCampaign } from '../mutants/history-campaign.js'
import { AmfHistory } from './amf-history.js'
import { MaintenanceHistory } from './maintenance-history.js'

await runCampaign(fileURLToPath(import.meta.url), 20_000, (seed, tell) =>
  seed % 5 === 0 ? new MaintenanceHistory(seed, tell) : new AmfHistory(seed, tell),
)
