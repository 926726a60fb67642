// The switch points of feature levels 7 to 9, each with a scenario in which the search finds its mutant. A scenario
// names the faults, but not their timing.

import { type Change, force, set } from '../../mutants/edits.js'

export interface SearchRule {
  readonly words: string
  readonly change: Change
  readonly scenario: string
  readonly violation: RegExp
}

export const SEARCH_RULES: readonly SearchRule[] = [
  {
    words: 'any successful stop command is trusted, even for a service that was restarted by hand',
    change: force('evidence-escaped-needs-healthy-stop', false),
    scenario: 'redis-grep/none/restart by hand@n1,busy@n1',
    violation: /^safe/,
  },
  {
    words: 'a lost node is fenced at once on the mere suspicion that it runs a copy of the service',
    change: set('suspicion-fences-only-for-a-start', '() => true'),
    scenario: 'remote/fence/partition@n2',
    violation: /^reset/,
  },
  {
    words: 'other nodes do not learn that a service has run as supervised processes',
    change: force('tracking-counts-on-all-nodes', true),
    scenario: 'redis-grep/fence/swap,misconfigured@n2',
    violation: /^needless doubt/,
  },
  {
    words: 'the start of a service is not retried after a failed cleanup',
    change: force('doubt-is-retried-in-place', true),
    scenario: 'docker/none/crash@n1',
    violation: /^available/,
  },
  {
    words: 'a manual repair is accepted although a retry has since started the service',
    change: force('repair-needs-retries-stopped', false),
    scenario: 'docker/none/crash@n1,stop by hand@n1,misconfigured@n1,repair@n1',
    violation: /^safe/,
  },
  {
    words: 'a host is reset because a service cannot start after a typo in maintenance mode',
    change: force('maintenance-typo-resets-no-host', false),
    scenario: 'postgres/fence/maintenance,crash@n1,misconfigured@n1',
    violation: /^reset/,
  },
  {
    words: 'a manual repair is refused because a retry has already started the service',
    change: force('late-repair-succeeds', false),
    scenario: 'docker/none/crash@n1,late repair@n1',
    violation: /^operator/,
  },
  {
    words: 'a lost node is trusted to stop although the model does not say so',
    change: force('guard-is-trusted-only-if-declared', true),
    scenario: 'mount/undeclared/partition@n1,stop fails@n1',
    violation: /^safe/,
  },
]
