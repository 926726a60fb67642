// The rules of the services for a node that is slow or sick, each broken, and the unit test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, rewrite, set, skip } from './edits.js'

export const REMOVAL_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('integration/coordination/leases/partitioned-holders', {
    'does not get its grant': [
      ['own deliveries renew a lease', rewrite('heartbeat-reaches-every-node', 'return this.#sendTwice()')],
    ],
    'is notified before the next grant': [
      ['a blocked holder is evicted before its node notices', skip('silent-holder-counts-from-removal')],
    ],
    'even if its ring is changing again': [
      ['an evicted holder waits for its ring', force('evicted-holder-waits-for-no-ring', false)],
    ],
    'starts no step once': [['only a heartbeat notices a removal', set('removal-ends-grace-at-once', 'undefined')]],
    'if its whole process was frozen': [['only isHeld notices a pause', skip('paused-node-gets-no-grace')]],
  }),
  ...caughtIn('unit/engine/totem/membership/outsiders', {
    'doubles while': [['delayed joins split two rings for ever', force('repeated-refusal-doubles-pause', false)]],
    'leaves a node alone': [
      ['lone nodes refuse each other in every round', set('lone-node-ignores-last-refusals', '[]')],
    ],
  }),
  ...caughtIn('integration/coordination/leases/short-removals', {
    'keeps a lock until': [['a removal ends ownership', skip('removal-keeps-ownership')]],
    'keeps its place': [['a waiter is evicted at once', set('removed-owner-gets-a-lease', '0')]],
    'loses its lock at once': [['a pause extends the lease in a minority', force('minority-ends-grace', true)]],
    'renew an expired lease': [['an evicted holder renews its lease', skip('heartbeat-after-removal-reads-log')]],
    'renews its lease even while the other': [
      ['a return always waits for the log', force('return-within-lease-needs-no-log', false)],
    ],
    'loses its locks before the quorate': [
      ['voters without quorum renew leases', skip('follower-heartbeat-needs-quorum')],
    ],
    'is fenced only when': [
      ['a removed node is fenced at once', set('removed-agent-keeps-its-node', "'none'")],
      ['an old heartbeat counts', skip('follower-counts-from-absence')],
    ],
  }),
  ...caughtIn('unit/failover/agent/short-removals', {
    'keeps its component': [['a removal stops the components', force('removed-agent-keeps-running', false)]],
  }),
  ...caughtIn('unit/coordination/leases/memory-leases', {
    'never expires': [
      ['a restart forgets renewals', skip('restart-counts-as-renewal')],
      ['a minority renews', force('renewal-needs-majority', true)],
      ['a minority proves an expiry', set('expiry-needs-majority', 'times[0]')],
      ['a late reply proves an expiry', set('expiry-counts-until-poll', 'expiresAt <= now')],
    ],
    'is renewed only': [
      ['an old quorum decision counts', force('renewal-needs-current-decision', true)],
      ['a replica renews out of sync', skip('renewal-needs-sync')],
    ],
    'runs from the departure of its holder': [['a merge expires a lease', skip('blocked-follower-assumes-renewals')]],
  }),
  ...caughtIn('isolated/failover/agent/leases/lease', {
    'stays expired': [['a late renewal counts', skip('expired-lease-stays-expired')]],
    'lasts while it is renewed in memory': [
      ['an uncommitted lease counts', set('renewal-keeps-committed-time', 'this.#owner.times()')],
    ],
    'only after a poll': [
      ['a timer alone ends a lease', skip('memory-lease-needs-silence')],
      ['any answer ends a lease', force('renewed-lease-is-not-reported', false)],
    ],
  }),
  ...caughtIn('isolated/failover/agent/guard/watchdog-feeder', {
    'with nowayout keeps being fed after a clean': [
      ['a clean stop resets the host', force('nowayout-stays-fed', false)],
    ],
  }),
  ...caughtIn('unit/coordination/leases/lease-marker', {
    'keeps its lock, whether or not the cluster': [
      ['a lock at level 1 is granted again at once', force('slow-removal-needs-leases', true)],
    ],
  }),
  ...caughtIn('unit/engine/node/services-majority', {
    'counts only voters': [['every node counts', set('majority-counts-running-voters', 'nodeIds')]],
    'only if quorum prevents a removed': [
      ['a pause splits the services', force('removed-follower-cannot-take-over', true)],
    ],
  }),
]
