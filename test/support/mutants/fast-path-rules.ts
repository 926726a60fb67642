// The ring's rules of the fast path, each broken, and the unit test that then fails.
// `npm run campaign mutations` runs them.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, set, skip } from './edits.js'

export const FAST_PATH_MUTATIONS: readonly TestedMutation[] = caughtIn('unit/engine/totem/ordering/fast-path', {
  'at any ring size': [['no frame asks for acknowledgements', force('last-frame-ends-loan', false)]],
  'is delayed by one timeout and a few': [
    ['a late shortcut starts no rotation', skip('late-shortcut-starts-rotation')],
    ['only rounds have a timeout', skip('unsafe-message-has-timeout')],
    ['a request outlasts a visit', skip('visit-voids-loan')],
  ],
  'has a shorter timeout for a minute': [
    ['known loss does not shorten the timeout', set('fallback-is-quick-after-loss', 'this.#timeout.firstMs(CAUTIOUS)')],
  ],
  'does not wait for the token hold': [['a hold cancel is not repeated', skip('fast-path-may-hold-token')]],
  'times out relative to its own arrival': [
    [
      'the timeout of a message starts when the one before it is safe',
      set('safe-timeout-runs-from-arrival', 'arrivals.length > 0 ? Number.POSITIVE_INFINITY : $it'),
    ],
  ],
  'while one member lacks it': [['one acknowledgement is enough', skip('all-members-acknowledge')]],
  'is not acknowledged while an earlier': [
    ['an answer names the highest frame', set('answer-stops-at-gap', '$0.high')],
    ['a gap uses up the acknowledgement', skip('acknowledgement-waits-for-gap')],
  ],
  'is requested in advance during a series': [
    ['no member asks early', force('series-asks-early', false)],
    ['a series never ends', force('late-message-ends-series', true)],
  ],
  'one member at a time': [['loans overlap', set('one-loan-at-a-time', '$1')]],
  'until the token has reached the borrower': [
    ['the token names no borrower', skip('token-names-borrower')],
    ['members ignore the borrower', force('borrower-numbers-first', false)],
    ['a lent token promises an immediate send', skip('lent-token-sends-nothing-now')],
  ],
  'duplicate of an earlier frame': [['any frame ends a loan', skip('old-frame-ends-no-loan')]],
  'once the token has left': [['a token that was sent is lent', skip('sent-token-is-not-lent')]],
  'is ignored if it predates the last': [['any loan is used', skip('loan-names-last-visit')]],
  'has all earlier messages': [
    ['a borrower may have a gap', set('borrower-has-all-messages', 'this.#loanSeq !== undefined')],
  ],
  'a partitioned representative': [
    ['the representative needs no answer', set('held-token-needs-round', 'this.#ownRound !== undefined')],
    ['a member borrows again before its frames are safe', force('loan-waits-for-own-frames', true)],
  ],
  'is replaced by a regular rotation': [['loans never give way', skip('loans-give-way-to-rotation')]],
  'completes after two network delays': [
    ['one answer is enough', skip('all-members-answer-round')],
    ['any answer counts for the last round', set('answer-names-round', 'this.#started')],
  ],
  'times out relative to its own start': [
    ['an earlier round extends the timeout', set('round-timeout-runs-from-start', '$it + this.completed * 20')],
  ],
  'completes without acknowledgements': [
    ['one visit completes a round', set('round-needs-whole-rotation', 'this.#started')],
  ],
  'if a member has left the ring': [
    ['a round continues in the next ring', skip('rounds-end-with-ring')],
    ['a node answers in GATHER', skip('fast-path-ends-with-ring')],
  ],
  'names another ring': [
    ['packets of other rings count', skip('fast-path-packets-name-ring')],
    ['packets of non-members count', set('fast-path-packets-from-members', 'isMalformed')],
  ],
  'has not delivered': [
    ['an acknowledgement is believed', set('safe-within-delivered', 'safe.position + ((seq - safe.seq) | 0)')],
    ['a notice is believed', skip('notice-within-delivered')],
  ],
  'turns off, without a new ring, while': [
    ['a later member repairs the count', set('every-member-is-counted', '$1')],
    ['a willing member needs no agreement', set('all-members-agree-to-fast-path', '$1')],
  ],
  'within seconds of a single lost token': [
    ['a lost token does not pause the fast path', skip('lost-token-pauses-fast-path')],
    ['an idle ring pauses for minutes', set('single-loss-pauses-briefly', '$1')],
  ],
  'only if the same hop loses': [['pauses do not add up', set('repeated-loss-extends-pause', '$1')]],
  'is off while a member has a backlog': [['a backlog is light', set('backlog-ends-fast-path', '$1')]],
  'turns off at a high frame rate, and back': [['any rate is light', skip('load-ends-fast-path')]],
  'save as many frames': [['direct messages earn no credit', set('direct-messages-offset-load', '0')]],
  'turns off for a client that sends': [['a loop keeps borrowing', skip('loop-prefers-rotation')]],
  'turns back on after a burst, even': [
    ['the ordered reports count as load', force('slow-path-load-does-not-count', true)],
  ],
  'does not hasten the removal': [['a lasting gap keeps the token moving', skip('lasting-gap-ends-fast-path')]],
  'does not park the token if a message': [['a token stays without a hold timer', skip('wanted-token-is-not-parked')]],
  'needs another visit': [
    ['no member vetoes parking', set('member-vetoes-parking', 'this.isOn')],
    ['a request for a visit is forgotten', skip('visit-request-prevents-parking')],
  ],
})
