// Which locks, maps, queues and channels a client may see. Calls and listings apply the same rule.

import type { Credential } from '../../connection/call-protocol/session.js'

/** The library keeps its own data under such names, for example the node list and the credentials. */
export const INTERNAL_NAME_PREFIX = 'corosync-ts/'

export function mayUseName({ prefix }: Credential, name: string): boolean {
  return name.startsWith(prefix) && !name.startsWith(INTERNAL_NAME_PREFIX)
}

/** A client of a Unix socket has no credential, and sees all items. So does any client if they have no names. */
export function visibleItems<Item extends object>(
  credential: Credential | undefined,
  items: readonly Item[],
): readonly Item[] {
  if (credential === undefined) return items
  return items.filter(item => !('name' in item) || mayUseName(credential, item.name as string))
}
