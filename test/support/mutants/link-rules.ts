// The rules for lossy and failed knet links, each broken, and the unit test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, set, skip } from './edits.js'

export const LINK_MUTATIONS: readonly TestedMutation[] = caughtIn('sim/engine/knet/lossy-links', {
  'stays up and keeps its MTU': [
    ['a lost ping is not repeated', skip('repeat-lost-pings')],
    ['three lost probes lower the MTU', set('repeat-lost-probes', '$1 <= 1')],
  ],
  'all carry a retransmitted token, which': [['a repeated token uses one link', skip('repeat-uses-all-links')]],
  'when the peer pauses': [['pings from before a pause prove silence', skip('silence-needs-later-pings')]],
  'is avoided within seconds in': [['a lossy link keeps its traffic', skip('avoid-lossy-link')]],
  'is also avoided by a peer that has measured': [
    ['each end waits for its own lost ping', skip('join-survey-of-peer')],
  ],
  'is used again after a loss-free period': [
    ['traffic returns at once', set('lossy-link-is-held', '0')],
    ['a relapse is forgotten', force('lossy-link-is-held', false)],
  ],
  'does not cause flapping when the other': [
    ['a small difference swaps two lossy links', force('swap-needs-more-loss', false)],
    ['a few lost pings prove silence', force('loss-explains-silence', false)],
  ],
  'is avoided within 70 ms of an unanswered': [
    ['a silent link keeps its traffic', skip('avoid-silent-link')],
    ['one outage makes a link lossy', force('outage-is-not-loss', true)],
  ],
  'is still used if the other link goes': [['an avoided link is never used', set('avoided-link-is-last-resort', '[]')]],
  'stays in use when its packet loss': [
    ['a full queue makes a link lossy', force('queueing-explains-loss', false)],
    ['a full queue makes a link silent', skip('queueing-explains-silence')],
    ['a repeated token overtakes bulk data', force('repeat-uses-all-links', true)],
  ],
  'is taken out of use only once when its packet': [['congestion is forgotten', skip('congestion-is-remembered')]],
  'is reconnected only after a delay': [
    ['a C daemon in a crash loop gets early pings', force('libknet-crash-loop-waits', false)],
  ],
  'is reconnected at once if no node': [
    ['a clean restart waits', force('clean-stop-is-no-failure', false)],
    ['a node that the majority needs waits', force('needed-peer-does-not-wait', true)],
  ],
  'is reconnected no sooner than libknet': [
    ['extra pings bring a failed link up', force('no-early-pings-beside-libknet', true)],
    ['data brings a failed link up', force('no-early-up-beside-libknet', false)],
    ['a failed link is pinged more often than by libknet', skip('ping-at-pace-of-libknet')],
  ],
}).concat(
  caughtIn('sim/sick-reports', {
    'is not counted as a token loss': [['a copy on a spare link proves a loss', skip('spare-copy-is-unmarked')]],
  }),
)
