// The rules whose mutants the search finds, and where it looks for each. docs/internals/verification.md lists the rules
// that are beyond its bounds.

import type { Start } from './moves.js'
import type { Bounds } from './systematic.js'

/** With bounds, the search is systematic, and otherwise random. Restricting the faults only saves time. */
export type Reach = readonly [mode: string, faults?: RegExp, start?: Start, bounds?: Bounds]

export const REACHED_RULES: Readonly<Record<string, Reach>> = {
  'excluded-replica-abstains': ['c-siblings', /kill/],
  'idle-sibling-takes-no-vote': ['c-siblings', /kill/],
  'outdated-opening-takes-no-vote': ['c-siblings', /kill/],
  'stop-log-at-gap': ['concurrent', /lost/, 'running', { faults: 1, calls: 1 }],
  'commit-waits-for-disks': ['durable'],
  'later-term-wins': ['durable', /lost/],
  'new-era-when-rings-restart': ['durable'],
  'new-log-is-not-stored': ['durable', /lost/],
  'open-needs-whole-view': ['durable'],
  'promise-on-disk': ['durable'],
  'silent-leader-is-replaced': ['durable', /kill/, 'running', { faults: 1, stalls: 1 }],
  'silent-member-may-lead': ['durable'],
  'unheard-holder-counts-later': ['durable', /kill/],
  'waiting-replicas-send-heartbeats': ['durable', /kill/, 'running', { faults: 1, stalls: 1 }],
  'donor-holds-state': ['first-witness'],
  'founder-holds-state': ['first-witness'],
  'recovery-waits-for-busy-replica': ['locks', /kill 1/],
  'restarted-log-lacks-memory-commits': ['locks', /kill/],
  'best-log-wins': ['memory'],
  'commit-needs-majority': ['memory'],
  'commit-only-safe': ['memory', /lost/, 'running', { faults: 1, calls: 1 }],
  'deduplicate-commands': ['memory'],
  'departure-is-explicit': ['memory'],
  'incarnation-in-replica-number': ['memory'],
  'keep-log-during-transfer': ['memory', /\|[13] lost/],
  'majority-of-voters': ['memory'],
  'new-state-needs-all-nodes': ['memory'],
  'new-state-needs-voters': ['memory'],
  'overflow-forgets': ['memory'],
  'saw-beginning-counts': ['memory', /\|1 lost/, 'new', { faults: 1 }],
  'state-never-goes-back': ['memory', /lost|uncertain/],
  'sure-replica': ['memory'],
  'companions-of-view': ['mixed-daemons', /kill/],
  'exclude-silent-replicas': ['mixed-daemons'],
  'excluded-nodes-are-absent': ['mixed-daemons'],
  'node-loss-ends-ring': ['mixed-daemons', /lost/, 'running', { faults: 1, calls: 1 }],
  'pass-on-at-ring-end': ['mixed-daemons'],
  'wait-for-confirmations': ['mixed-daemons', /lost/, 'running', { faults: 1, calls: 1 }],
  'vote-from-known-directory': ['new-disk', /swap disk 2|\|[13] lost/],
  'out-of-sync-needs-all-voters': ['quorum', /(1\|23|23\|1) safe/, 'running', { idleFaults: 2, calls: 2 }],
  'stale-replica-abstains': ['siblings', /kill 2b|overflow 2|1 lost|3 lost/],
  'lost-quorum-ends-sync': ['two-node-locks', /\|. safe/],
  'takeover-keeps-applied-entries': ['two-node-locks'],
  'log-of-latest-term': ['witness'],
  'restarted-replicas-abstain': ['witness', /kill|lost/],
}
