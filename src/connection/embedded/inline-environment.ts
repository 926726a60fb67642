// Implements administrative commands for a node that runs on the application's thread. The node can be stopped, but has
// no access to the host's files or programs. In: calls of the configuration service. Out: requests to stop the node.

import type { CfgService } from '../../engine/services/cfg/service.js'
import { type CfgEnvironment, type LinkStatusSource, NO_LINKS } from '../../engine/services/cfg/types.js'

export interface InlineEnds {
  /** Stops the node immediately, without notifying the other nodes. */
  killed(reason: string): void
  /** Leaves the ring gracefully. */
  leave(reason: string): void
}

/**
 * Creates the cfg service's environment. `cfg` is a getter, because the service and its environment depend on each
 * other.
 */
export function inlineEnvironment(
  ends: InlineEnds,
  cfg: () => CfgService,
  links: LinkStatusSource = NO_LINKS,
): CfgEnvironment {
  return {
    links,
    killed: reason => ends.killed(reason),
    othersKilled() {},
    shutdown: reason => ends.leave(reason),
    readConfiguration: () =>
      cfg().configurationRead({
        kind: 'unreadable',
        problem: 'this node is configured by its program and has no configuration file',
      }),
    refuses: () => undefined,
    apply() {},
    reopenLogFiles: () => cfg().logFilesReopened(false),
    loadCrypto: () => false,
    activateCrypto() {},
    cleanUpCrypto() {},
  }
}
