// The rules by which clients learn and choose servers, each broken, with the test that then fails.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, set } from './edits.js'

export const CLIENT_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('unit/client/connector', {
    'are contacted only over TLS': [['a client learns addresses without TLS', set('learned-server-needs-tls', 'true')]],
    'are not replaced by an older list': [['an older list wins', force('older-server-list-is-ignored', false)]],
  }),
  ...caughtIn('unit/client/contacts', {
    'waits while one of its own servers may run': [
      ['a client follows a successor at once', set('own-history-comes-first', 'false')],
    ],
    'takes it over from its lease thread': [
      ['the main thread keeps its history', force('main-thread-follows-lease-thread', false)],
    ],
  }),
  ...caughtIn('integration/client/channel', {
    'cannot rule out': [['events are pushed after a revocation', force('push-needs-valid-credential', false)]],
  }),
  ...caughtIn('integration/node/access/server-exchange', {
    'without a majority': [['a retired server lists its peers', set('server-list-needs-majority', 'true')]],
  }),
]
