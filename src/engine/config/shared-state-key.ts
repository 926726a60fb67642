// Validates `quorum.shared_state`. Clients of a daemon load shared-state.ts, which therefore must not load the schema.

import { PARSE_ERROR, type Settings } from './settings.js'
import { SHARED_STATE_KEY } from './shared-state.js'

/**
 * Rejects `shared_state: majority` in a file that lists no nodes. `memberCount` is the length of a legacy member list.
 */
export function checkSharedStateKey(settings: Settings, memberCount: number): void {
  if (!settings.legacy || memberCount > 0 || settings.given(SHARED_STATE_KEY) !== 'majority') return
  settings.fail(
    SHARED_STATE_KEY,
    `${PARSE_ERROR}"shared_state: majority" needs a list of the nodes`,
    'remove the key, or add a nodelist ("corosync --translate" writes one)',
  )
}
