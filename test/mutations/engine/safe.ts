// Mutations that violate the properties of safe messages: D8 to D10, and S7.

import { force, rewrite, set, skip } from '../../support/mutants/edits.js'
import type { Mutation } from './mutation.js'

export const SAFE: readonly Mutation[] = [
  {
    property: 'D8',
    words: 'a message counts as safe the first time that the aru of the token covers it',
    on: 'torn',
    within: 4,
    change: force('safe-after-two-visits', true),
  },
  {
    property: 'D8',
    words: 'a duplicate of an old token counts as a completed token rotation',
    on: 'torn',
    within: 2,
    change: rewrite(
      'drop-old-token',
      `if ($1) {
        if (membership.state === 'operational' && safe.tokenCame(token.aru)) this.#tellSafe()
        return
      }`,
    ),
  },
  {
    property: 'D8',
    words: 'the safe-delivery position of one ring is carried over to the next',
    on: 'torn',
    within: 2,
    change: skip('safe-line-per-ring'),
  },
  {
    property: 'D9',
    words: 'a message counts as safe as soon as a node forwards a token whose aru covers it',
    on: 'torn',
    within: 2,
    change: force('safe-after-two-visits', false),
  },
  {
    property: 'D10',
    words: 'recovered messages count as safe as soon as the local node installs the new ring',
    on: 'idle',
    within: 2,
    change: set('report-only-safe', '$it || state !== membership.state'),
  },
  {
    property: 'S7',
    words: 'an idle ring holds its token while a client waits for safe delivery',
    on: 'waiting',
    within: 20,
    change: skip('no-hold-while-awaiting-safe'),
  },
]
