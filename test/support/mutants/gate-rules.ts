// Each condition of the start gate and each row of evidence is needed: without it, a case on simulated hosts fails.

import { NAMED_CASES as CASES, type NamedCase } from '../availability/hosts/named-cases.js'
import type { BrokenRule } from './broken-rules.js'
import { type Change, force, rewrite, set, skip, unfiltered } from './edits.js'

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
    'a service starts without waiting for the active instance to stop',
    skip('one-active-unit'),
    CASES.stopSucceeded,
    /^an invariant is violated/,
  ),
  rule('a stray copy of a service counts as stopped', skip('gate-copy-is-not-stopped'), CASES.hungCopy, TWICE),
  rule(
    'a service starts before the other nodes have checked that they do not run it',
    skip('gate-awaits-probe'),
    CASES.unlock,
    TWICE,
  ),
  rule(
    'a service starts before all nodes have checked for its floating address',
    skip('gate-awaits-address-check'),
    CASES.newAddress,
    TWICE,
  ),
  rule(
    'a delayed start of a service ignores a stray copy that was found in the meantime',
    skip('gate-applies-at-execution'),
    CASES.staleReplica,
    TWICE,
  ),
  rule(
    'a service starts on the basis of stale replicated state',
    skip('start-follows-read-barrier'),
    CASES.staleReplica,
    TWICE,
  ),
  rule(
    'a node starts a service without first stopping its own stray copy',
    skip('gate-own-copy-stops-first'),
    CASES.localCopy,
    OTHER_RESULT,
  ),
  rule(
    'a stray copy of a running component blocks the restart of other components',
    set('gate-spares-running-components', '[]'),
    CASES.restartBesideAddress,
    OTHER_RESULT,
  ),
  rule(
    'an unreachable standby is assumed not to have started the service',
    skip('doubt-blocks-activation'),
    CASES.twoUnlocks,
    TWICE,
  ),
  rule(
    'a service restart on the same node needlessly waits for unreachable nodes',
    force('gate-spares-last-unit', true),
    CASES.lastUnit,
    OTHER_RESULT,
  ),
  rule(
    'a service fails over before the lease of the lost node has expired',
    rewrite('wait-for-lost-node', 'this.#release(nodeDn)'),
    CASES.lease,
    TWICE,
  ),
  rule(
    'a service fails over on lease expiry although both sides of a partition have quorum',
    skip('split-needs-confirmation'),
    CASES.twoQuorateSides,
    TWICE,
  ),
  rule(
    'a service that an administrator has stopped may still restart during a partition',
    skip('idle-unit-loses-precedence'),
    CASES.idleSide,
    TWICE,
  ),
  rule(
    'a node still trusts the confirmation that its peer is down after its own agent has restarted',
    force('new-agent-may-have-been-confirmed-down', false),
    CASES.oldConfirmation,
    TWICE,
  ),
  rule(
    'a lost node is assumed to run only what the local configuration assigns to it',
    force('lost-node-may-run-anything', false),
    CASES.oldPlacement,
    TWICE,
  ),
  rule(
    'a voting node that the service configuration does not name is assumed to run nothing',
    skip('join-awaits-unnamed-voters'),
    CASES.unnamedVoter,
    TWICE,
  ),
  rule(
    'a voting node that rejoins is assumed to run no service',
    skip('idle-voter-has-no-records'),
    CASES.busyVoter,
    TWICE,
  ),
  rule(
    'loading a configuration forgets a lost node that may still run a service',
    force('lost-node-stays-in-model', false),
    CASES.droppedNode,
    TWICE,
  ),
  rule(
    'service processes die when their supervisor process is killed',
    force('next-guard-takes-over', false),
    CASES.killedGuard,
    /abrupt stop/,
  ),
  rule(
    'stopping a service waits for a frozen supervisor process',
    force('frozen-guard-is-replaced', false),
    CASES.frozenGuard,
    /abrupt stop/,
  ),
  rule(
    'a repeated request to stop a service sends a second SIGTERM',
    force('sigterm-is-sent-once', true),
    CASES.interruptedStop,
    /abrupt stop/,
  ),
  rule(
    'a service fails over on lease expiry although fencing is required',
    force('fenced-node-needs-confirmation', false),
    CASES.unguarded,
    TWICE,
  ),
  rule('a failed fencing attempt counts as successful', force('only-success-releases', true), CASES.failedFence, TWICE),
  rule(
    'the watchdog is still fed on a host that must be reset',
    force('unsafe-host-is-not-fed', true),
    CASES.watchdog,
    TWICE,
  ),
  rule(
    'a failover agent that shuts down does not retry its uncommitted commands',
    force('shutdown-repeats-commands', true),
    CASES.refusedShutdown,
    TWICE,
  ),
  rule(
    'a lost node with a stray copy of a service is not fenced',
    force('gate-fences-lost-copy', false),
    CASES.lostCopy,
    OTHER_RESULT,
  ),
  rule(
    'a node leaves the cluster without checking for stray copies of services',
    skip('leave-follows-probe'),
    CASES.leave,
    TWICE,
  ),
  rule(
    'the stop of a service is not verified with its monitor command',
    set('evidence-confirms-stop', 'judgeWithoutMonitor($1, $2, { ...$3, monitor: undefined })'),
    CASES.earlyStop,
    TWICE,
  ),
  rule(
    'a stray copy of a service is treated as never having been started',
    force('evidence-copy-counts-as-started', false),
    CASES.silentCopy,
    TWICE,
  ),
  rule(
    'a monitor timeout counts as proof that a service has stopped',
    skip('evidence-needs-ordinary-failure'),
    CASES.hungMonitor,
    TWICE,
  ),
  rule(
    'a successful stop command does not count as proof that the service has stopped',
    skip('evidence-stop-succeeded'),
    CASES.stopSucceeded,
    OTHER_RESULT,
  ),
  rule(
    'a failed stop command counts as proof that the service has stopped',
    force('evidence-stop-succeeded', true),
    CASES.deadEngine,
    TWICE,
  ),
  rule(
    'a monitor exit code that means "stopped" does not count as proof of a stop',
    skip('evidence-stopped-code'),
    CASES.stoppedCode,
    OTHER_RESULT,
  ),
  rule('every monitor exit code counts as "stopped"', force('evidence-stopped-code', true), CASES.deadClient, TWICE),
  rule(
    'a standby that never started the service must still run a successful stop',
    skip('evidence-not-started'),
    CASES.notStarted,
    /^no first start/,
  ),
  rule(
    'a standby counts as stopped regardless of its probe result',
    set('evidence-not-started', '$1'),
    CASES.hungProbe,
    TWICE,
  ),
  rule(
    'the exit of all service processes does not count as proof of a stop',
    force('evidence-processes-exited', false),
    CASES.processesExited,
    OTHER_RESULT,
  ),
  rule(
    'a service counts as stopped when its known processes exit, even if it runs outside those processes',
    force('evidence-processes-exited', true),
    CASES.deadEngine,
    TWICE,
  ),
  rule(
    'a service counts as stopped when its process exits, although its monitor must confirm that',
    skip('evidence-codes-replace-processes'),
    CASES.deadClient,
    TWICE,
  ),
  rule(
    'a service counts as stopped when its process exits, although it may have been restarted by hand',
    force('evidence-maintenance-voids-processes', false),
    CASES.refusedStop,
    TWICE,
  ),
  rule(
    'a standby need not prove that the service is stopped after maintenance mode',
    skip('evidence-maintenance-needs-stopped-code'),
    CASES.movedContainer,
    TWICE,
  ),
  rule(
    'a probe that times out on a leaving node is mistaken for a running copy of the service',
    set('leave-probe-needs-success', '$1'),
    CASES.hungLeave,
    OTHER_RESULT,
  ),
  rule(
    'a periodic probe that times out is mistaken for a running copy of the service',
    skip('periodic-probe-needs-success'),
    CASES.hungPeriodicProbe,
    OTHER_RESULT,
  ),
  rule(
    'an unconfirmed stray copy of a service is stopped while another node runs the service',
    force('periodic-finding-spares-active', false),
    CASES.periodicFinding,
    OTHER_RESULT,
  ),
  rule(
    'a node is fenced on the mere suspicion that it runs a stray copy of a service',
    force('remote-reply-proves-nothing', true),
    CASES.hungCopy,
    /^needless fence/,
  ),
  rule(
    'a guard sends its stop notice before it has stopped the components',
    rewrite('notice-follows-cleanups', 'await this.#sendNotice(this.#notice); $it'),
    CASES.slowNotice,
    TWICE,
  ),
  rule(
    'a guard sends its stop notice while a start is still in flight',
    rewrite('notice-follows-cleanups', 'await this.#sendNotice(this.#notice); $it'),
    CASES.noticeAtStart,
    TWICE,
  ),
  rule(
    'a guard sends its stop notice after a failed cleanup',
    skip('notice-needs-evidence'),
    CASES.noticeWithoutEvidence,
    OTHER_RESULT,
  ),
  rule(
    'a late stop notice counts for the next agent of its node',
    set('notice-names-one-run', 'this.#host.identity.machine'),
    CASES.lateNotice,
    TWICE,
  ),
  rule('a node that has rejoined still counts as stopped', skip('join-voids-notice'), CASES.replayedNotice, TWICE),
  rule(
    'a lost node is trusted to stop although the model does not say so',
    force('guard-is-trusted-only-if-declared', true),
    CASES.undeclaredFencing,
    TWICE,
  ),
  rule(
    'the first model of a cluster counts as one of an earlier release',
    skip('first-model-requires-fencing'),
    CASES.undeclaredAfterUpgrade,
    TWICE,
  ),
  rule(
    'a new cluster fails over without a choice of fencing until it reaches feature level 9',
    force('new-cluster-awaits-choice', false),
    CASES.undeclaredAtLevel8,
    TWICE,
  ),
  rule('a stop notice replaces a fence', skip('early-release-leaves-fencing'), CASES.noticeWithFence, OTHER_RESULT),
  rule(
    'SIGKILL follows the deadline of the slowest unit of the node',
    set('guard-enforces-unit-deadline', 'undefined'),
    CASES.ownDeadline,
    TWICE,
  ),
  rule(
    'a start in flight is killed at the deadline of the slowest unit of the node',
    set('guard-enforces-unit-deadline', 'undefined'),
    CASES.deadlineAtStart,
    TWICE,
  ),
  rule(
    'a slow service fails over after the wait of a faster one',
    unfiltered('unit-keeps-its-wait'),
    CASES.ownWait,
    TWICE,
  ),
  rule(
    'a longer stop timeout applies before the other nodes wait longer for its unit',
    force('unit-wait-grows-first', false),
    CASES.longerStop,
    TWICE,
  ),
]
