// Mutations that break what is promised of safe messages: D8 to D10, and S7.

import type { Mutation } from './mutation.js'

export const SAFE: readonly Mutation[] = [
  {
    property: 'D8',
    words: 'a message is safe when the aru of the token covers it for the first time',
    on: 'torn',
    within: 4,
    file: 'engine/totem/safe-line',
    original: 'const safe = seqLess(aru, this.#sentAru) ? aru : this.#sentAru;',
    replacement: 'const safe = aru;',
  },
  {
    property: 'D8',
    words: 'a copy of an old token counts as its return',
    on: 'torn',
    within: 2,
    file: 'engine/totem/single-ring',
    original: 'if (history.isOld(token)) return;',
    replacement: `if (history.isOld(token)) {
      if (membership.state === 'operational' && safe.tokenCame(token.aru)) this.#tellSafe();
      return;
    }`,
  },
  {
    property: 'D8',
    words: 'the safe messages of one ring are taken for those of the next',
    on: 'torn',
    within: 2,
    file: 'engine/totem/ordering',
    original: 'this.safe.ringInstalled(this.log.highDelivered, position);',
    replacement: '',
  },
  {
    property: 'D9',
    words: 'a message is safe when the token has left this node with an aru that covers it',
    on: 'torn',
    within: 2,
    file: 'engine/totem/safe-line',
    original: 'const safe = seqLess(aru, this.#sentAru) ? aru : this.#sentAru;',
    replacement: 'const safe = this.#sentAru;',
  },
  {
    property: 'D10',
    words: 'the messages of RECOVERY are safe as soon as this node installs the ring',
    on: 'idle',
    within: 2,
    file: 'engine/totem/single-ring',
    original: 'if (moreSafe) this.#tellSafe();',
    replacement: 'if (moreSafe || state !== membership.state) this.#tellSafe();',
  },
  {
    property: 'S7',
    words: 'an idle ring holds its token while somebody waits',
    on: 'waiting',
    within: 20,
    file: 'engine/totem/single-ring',
    original: 'this.#hastenSafe();',
    replacement: '',
  },
]
