// Each condition of the start gate and each row of evidence is needed: without it, a case on simulated hosts fails.

import { NAMED_CASES as CASES, type NamedCase } from '../availability/hosts/named-cases.js'
import type { BrokenRule } from './broken-rules.js'
import { type Change, force, rewrite, set, skip } from './edits.js'

export interface GateRule extends BrokenRule {
  readonly caughtBy: NamedCase
}

const TWICE = /^two actives/
const OTHER_RESULT = /^unexpected result/

function rule(words: string, change: Change, caughtBy: NamedCase, fault: RegExp): GateRule {
  return { words, change, caughtBy, fault }
}

export const GATE_RULES: readonly GateRule[] = [
  rule(
    'a start does not wait for the active unit',
    skip('one-active-unit'),
    CASES.stopSucceeded,
    /^an invariant is violated/,
  ),
  rule('a copy counts as stopped', skip('gate-copy-is-not-stopped'), CASES.hungCopy, TWICE),
  rule('a start does not wait for probes', skip('gate-awaits-probe'), CASES.unlock, TWICE),
  rule('a start does not wait for the checks of addresses', skip('gate-awaits-address-check'), CASES.newAddress, TWICE),
  rule('a start that has waited ignores a new copy', skip('gate-applies-at-execution'), CASES.staleReplica, TWICE),
  rule('a start trusts a stale replica', skip('start-follows-read-barrier'), CASES.staleReplica, TWICE),
  rule('a node starts over its own copy', skip('gate-own-copy-stops-first'), CASES.localCopy, OTHER_RESULT),
  rule(
    'the copy of a running component blocks the others',
    set('gate-spares-running-components', '[]'),
    CASES.restartBesideAddress,
    OTHER_RESULT,
  ),
  rule('a lost standby cannot have started anything', skip('doubt-blocks-activation'), CASES.twoUnlocks, TWICE),
  rule('a restart waits like a takeover', force('gate-spares-last-unit', true), CASES.lastUnit, OTHER_RESULT),
  rule(
    'a takeover does not wait for the lease',
    rewrite('wait-for-lost-node', 'this.#release(nodeDn)'),
    CASES.lease,
    TWICE,
  ),
  rule(
    'a lease counts although both sides are quorate',
    skip('split-needs-confirmation'),
    CASES.twoQuorateSides,
    TWICE,
  ),
  rule('a locked unit keeps its right to restart', skip('idle-unit-loses-precedence'), CASES.idleSide, TWICE),
  rule(
    'a confirmation outlasts a restart',
    force('new-agent-may-have-been-confirmed-down', false),
    CASES.oldConfirmation,
    TWICE,
  ),
  rule(
    'a lost node runs only what the own model gives it',
    force('lost-node-may-run-anything', false),
    CASES.oldPlacement,
    TWICE,
  ),
  rule('a voter outside the model runs nothing', skip('join-awaits-unnamed-voters'), CASES.unnamedVoter, TWICE),
  rule('a voter that has returned runs nothing', skip('idle-voter-has-no-records'), CASES.busyVoter, TWICE),
  rule('a load removes a lost node', force('lost-node-stays-in-model', false), CASES.droppedNode, TWICE),
  rule('programs die with their guard', force('next-guard-takes-over', false), CASES.killedGuard, /abrupt stop/),
  rule('a stop waits for a frozen guard', force('frozen-guard-is-replaced', false), CASES.frozenGuard, /abrupt stop/),
  rule('each stop sends SIGTERM', force('sigterm-is-sent-once', true), CASES.interruptedStop, /abrupt stop/),
  rule('a lease replaces the fence', force('fenced-node-needs-confirmation', false), CASES.unguarded, TWICE),
  rule('a failed fence counts', force('only-success-releases', true), CASES.failedFence, TWICE),
  rule('the watchdog is always fed', force('unsafe-host-is-not-fed', true), CASES.watchdog, TWICE),
  rule('a shutdown submits each command once', force('shutdown-repeats-commands', true), CASES.refusedShutdown, TWICE),
  rule('a lost node with a copy is not fenced', force('gate-fences-lost-copy', false), CASES.lostCopy, OTHER_RESULT),
  rule('a node leaves without a probe', skip('leave-follows-probe'), CASES.leave, TWICE),
  rule(
    'no monitor confirms a stop',
    set('evidence-confirms-stop', 'judgeWithoutMonitor($1, $2, { ...$3, monitor: undefined })'),
    CASES.earlyStop,
    TWICE,
  ),
  rule('a copy counts as never started', force('evidence-copy-counts-as-started', false), CASES.silentCopy, TWICE),
  rule('a timeout is evidence', skip('evidence-needs-ordinary-failure'), CASES.hungMonitor, TWICE),
  rule('a successful stop is no evidence', skip('evidence-stop-succeeded'), CASES.stopSucceeded, OTHER_RESULT),
  rule('a failed stop is evidence', force('evidence-stop-succeeded', true), CASES.deadEngine, TWICE),
  rule('a stopped code is no evidence', skip('evidence-stopped-code'), CASES.stoppedCode, OTHER_RESULT),
  rule('every exit code means stopped', force('evidence-stopped-code', true), CASES.deadClient, TWICE),
  rule('a standby needs a successful stop', skip('evidence-not-started'), CASES.notStarted, /^no first start/),
  rule('a standby is stopped whatever its probe says', set('evidence-not-started', '$1'), CASES.hungProbe, TWICE),
  rule(
    'the exit of the processes is no evidence',
    force('evidence-processes-exited', false),
    CASES.processesExited,
    OTHER_RESULT,
  ),
  rule('every workload counts as tracked', force('evidence-processes-exited', true), CASES.deadEngine, TWICE),
  rule('processes count beside stopped codes', skip('evidence-codes-replace-processes'), CASES.deadClient, TWICE),
  rule(
    'processes count after maintenance mode',
    force('evidence-maintenance-voids-processes', false),
    CASES.refusedStop,
    TWICE,
  ),
  rule(
    'a standby needs no stopped code after maintenance mode',
    skip('evidence-maintenance-needs-stopped-code'),
    CASES.movedContainer,
    TWICE,
  ),
  rule('a timeout before a leave is a finding', set('leave-probe-needs-success', '$1'), CASES.hungLeave, OTHER_RESULT),
  rule('a periodic timeout is a finding', skip('periodic-probe-needs-success'), CASES.hungPeriodicProbe, OTHER_RESULT),
  rule(
    'a plain finding is stopped at once',
    force('periodic-finding-spares-active', false),
    CASES.periodicFinding,
    OTHER_RESULT,
  ),
  rule(
    'a plain finding gets a node fenced',
    force('remote-reply-proves-nothing', true),
    CASES.hungCopy,
    /^needless fence/,
  ),
]
