// The rules of attempts, lost jobs and the renewing thread, each broken, with the test that then fails.

import { caughtIn, type TestedMutation } from './durability-rules.js'
import { force, rewrite, set, skip } from './edits.js'

export const JOB_MUTATIONS: readonly TestedMutation[] = [
  ...caughtIn('sim/coordination/queues/retries', {
    'uses up no attempt when its worker': [
      ['a postponed job uses an attempt', set('attempt-returns-on-evidence', '$1')],
    ],
    'is retried with a backoff of up to maxBackoffMs': [
      ['a lost job never backs off', force('repeated-loss-backs-off', true)],
    ],
    'keeps the behaviour and snapshot': [
      ['losses count before the switch', skip('losses-begin-at-switch')],
      ['a job is postponed before the switch', force('postponing-begins-at-switch', true)],
    ],
  }),
  ...caughtIn('integration/coordination/stores', {
    'repeats a job whose': [['the next job overtakes a failed done', set('next-job-awaits-done', 'true')]],
    'has returned the next job': [['stop leaves an unseen job', skip('stop-awaits-unseen-release')]],
  }),
  ...caughtIn('integration/sim/session-workers', {
    'its worker has exited': [['a closed connection gets jobs', skip('closed-connection-gets-no-job')]],
    'its server has died with it': [
      ['the sessions of a dead server get jobs', skip('absent-server-disconnects-sessions')],
    ],
    'if its next connection closes': [
      ['a closed connection returns a delivered job', skip('resumed-job-keeps-attempt')],
    ],
    'gets jobs after it resumes, which': [
      ['an earlier connection returns a job', force('disconnect-needs-current-epoch', true)],
    ],
    'loses its job despite the lease renewal': [
      ['the thread renews for ever', force('thread-gives-up-on-hung-process', false)],
    ],
    'counts only confirmed lease renewals': [
      ['the thread counts an unconfirmed renewal', rewrite('thread-awaits-confirmation', 'try { $it } catch {}')],
      ['the thread counts a renewal from its reply', set('thread-lease-from-sending', 'this.#now')],
    ],
  }),
]
