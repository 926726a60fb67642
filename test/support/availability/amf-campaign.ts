// Many histories of applications that the availability manager runs (amf-history.ts), of which a fifth each have
// maintenance mode and retries after failed cleanups. Arguments are those of history-campaign.ts.

import { fileURLToPath } from 'node:url'
import { runCampaign } from '../mutants/history-campaign.js'
import { AmfHistory, RetryHistory } from './amf-history.js'
import { MaintenanceHistory } from './maintenance-history.js'

const KINDS = [MaintenanceHistory, RetryHistory]

await runCampaign(
  fileURLToPath(import.meta.url),
  20_000,
  (seed, tell) => new (KINDS[seed % 5] ?? AmfHistory)(seed, tell),
)
