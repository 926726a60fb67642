// Many histories of programs that share things (sharing-history.ts). Arguments are those of history-campaign.ts.

import { fileURLToPath } from 'node:url'
import { runCampaign } from '../mutants/history-campaign.js'
import { SharingHistory } from './sharing-history.js'

/** Every fourth history removes slow nodes. */
const focusOf = (seed: number) => (seed % 4 === 0 ? { removesSlowNodes: true, isAgreedOnly: false } : {})

await runCampaign(fileURLToPath(import.meta.url), 50_000, (seed, tell) => new SharingHistory(seed, tell, focusOf(seed)))
