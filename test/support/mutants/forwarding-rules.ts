// The rules of forwarding along the ring, each broken, and the unit test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, set, skip } from './edits.js'

export const FORWARDING_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('integration/sim/whole-nodes', {
    'form a ring again': [['recovery visits stay large', set('recovery-visits-keep-shrinking', '64 << 10')]],
  }),
  ...caughtIn('sim/engine/totem/ordering/forwarding', {
    'sends a frame once to each other member': [
      ['a frame returns to its sender', set('forward-until-origin', '$1')],
      ['a duplicate is passed on', skip('forward-only-new-frames')],
    ],
    'sends more frames per token visit': [
      ['visits stay at max_messages', set('forwarded-visit-grows', 'Math.min($1, maxMessages)')],
      ['forwarded frames overdraw the window', force('forwarded-frames-share-window', false)],
    ],
    'sends light traffic directly': [['single frames are forwarded', skip('light-traffic-is-direct')]],
    'limits the bytes per token visit': [
      ['recovery starts with full visits', force('small-recovery-after-forwarding', false)],
    ],
    'when a member has a slow uplink': [['any rate is fast enough', force('forwarding-must-be-faster', false)]],
    'when a frame is lost on the hop to node': [
      ['forwarding continues after a loss', skip('loss-ends-forwarding')],
      ['a retransmission keeps its target', skip('sent-frame-has-no-target')],
    ],
    'costs less than a rotation': [
      ['full visits follow a lost frame', force('short-rotations-until-arrival', false)],
      ['a failed relay is tried again soon', skip('failed-relay-postpones-trial')],
    ],
    'lets the sender, not the relay, retransmit': [
      ['a relay retransmits at once', force('relay-does-not-retransmit', false)],
    ],
    'does not reassemble parts from two': [['parts outlast their ring', skip('parts-end-with-ring')]],
    'retransmits them directly to all': [
      ['a relay never retransmits', force('relay-does-not-retransmit', true)],
      ['a received frame keeps its target', skip('stored-frame-has-no-target')],
    ],
    'when the token is lost': [['the next ring forwards at once', skip('token-loss-pauses-forwarding')]],
    'has forwarding disabled': [['a reload has no effect', skip('member-vetoes-forwarding')]],
    'if delay limits': [['a trial starts on idle links', force('delay-prevents-forwarding', false)]],
    'neither offers nor vetoes': [['one offer is enough', set('all-members-offer-forwarding', '$1 > 0')]],
  }),
  ...caughtIn('unit/engine/totem/ordering/forwarding-control', {
    'starts a forwarding trial at 20 KiB': [
      ['a trial starts with a full visit', set('trial-starts-small', '$1.maxMessages')],
      ['a trial has longer bursts than direct sends', set('trial-keeps-burst-size', 'Infinity')],
    ],
    'sends less per token visit when a rotation': [
      ['visits ignore the timers', set('forwarded-visit-fits-timers', '$2')],
    ],
  }),
]
