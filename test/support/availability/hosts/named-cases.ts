// Cases that must do more than keep the guarantees, or that once had two actives. The campaign includes them.

import type { Note } from './checker.js'

export interface NamedCase {
  readonly title: string
  readonly name: string
  /** All that the checker notes, so no assumption, fence or command beyond these is allowed. */
  readonly notes: readonly Note[]
}

const UP = 'recovered unattended'
const STOP = 'stop on a standby'

function named(title: string, name: string, ...notes: readonly Note[]): NamedCase {
  return { title, name, notes }
}

export const NAMED_CASES = {
  stopSucceeded: named('a successful stop and a failed monitor allow a move', 'container/fence/swap-n2', UP),
  stoppedCode: named('a stopped code excuses a failed stop', 'container-codes/fence/crash-n1,after,crash-n1', UP),
  notStarted: named('a standby without its monitor blocks nothing', 'daemon/fence/lock/n2:ok,missing,missing', UP),
  unlockAfterFailure: named(
    'an unlock probes although a start has failed',
    'daemon/none/swap-n2,after,lock-copy/n2:fail,ok,hang',
    'advised repair',
  ),
  processesExited: named('a crashed daemon moves although its stop fails', 'daemon/fence/crash-n1,after,crash-n1', UP),
  noMonitor: named('a stop counts by itself without a monitor', 'no-monitor/fence/swap-n2', UP),
  noProbe: named('a monitor with probe = no does not run on standbys', 'no-probe/fence/swap-n2', UP),
  ocf: named('a resource agent answers for a crashed daemon', 'ocf/fence/crash-n1,after,crash-n1/n1:ok,fail,ok', UP),
  systemd: named('systemd answers for a crashed unit', 'systemd/fence/crash-n1,after,crash-n1/n1:ok,fail,ok', UP),
  address: named('an address expires with the lease', 'address/none/freeze-n1/n1:ok,fail,ok', UP),
  remoteMonitor: named(
    'a monitor that reaches the active node allows a takeover',
    'remote-monitor/none/restart,after,power-n1',
    UP,
  ),
  deadEngine: named('a node whose engine has died is fenced', 'container/fence/engine-n1', 'fenced', UP),
  lostDuringRestart: named(
    'no lease covers a workload whose stop has failed',
    'container/none/engine-n1,at-start,partition-n1',
  ),
  silentCopy: named(
    'a failing monitor does not end a confirmed copy',
    'daemon/none/lock-copy,after,resume/n2:ok,fail,fail',
    'advised repair',
  ),
  missingMonitor: named(
    'a missing monitor does not end a copy',
    'daemon/none/copy-n2,after,maintenance-restart/n2:ok,fail,missing',
    STOP,
  ),
  neverUp: named('a component that never comes up gets no node fenced', 'container/fence/swap-n2/n2:fail,fail,fail'),
  neverUpWatchdog: named(
    'a component that never comes up resets no node',
    'container/watchdog/swap-n2/n2:fail,fail,fail',
  ),
  failedShutdown: named(
    'a node reports a failed cleanup before it exits',
    'remote-monitor/none/adopt,during,leave-n1/n1:ok,fail,ok',
    STOP,
    'advised confirm-down',
    'advised repair',
  ),
  joinAtLevel5: named(
    'a monitor that reaches the active node fences no standby at level 5',
    'remote-monitor/fence/boot-copy-n2,after,upgrade',
    STOP,
    UP,
  ),
  localCopy: named('a node stops its copy before it starts', 'daemon/fence/copy-n2,after,swap-n2', UP),
  deadClient: named(
    'with stopped codes, the exit of a client proves nothing',
    'client-codes/fence/engine-n1',
    'fenced',
    UP,
  ),
  earlyStop: named(
    'a start waits for a stop that returns early',
    'container/fence/maintenance-move/n2:ok,early,ok',
    UP,
  ),
  hungMonitor: named('a timeout does not confirm a stop', 'container/fence/swap-n2/n1:ok,early,hang', 'fenced', UP),
  hungProbe: named('a probe that times out blocks a start', 'daemon/fence/lock-copy/n2:ok,fail,hang'),
  hungPeriodicProbe: named('a periodic probe that times out blocks nothing', 'daemon/none/hang-n1/n2:ok,ok,hang', UP),
  hungCopy: named(
    'a timeout does not end a copy',
    'address-daemon/fence/boot-copy-n2,after,lock-n1/n2:ok,fail,hang',
    STOP,
    'advised repair',
  ),
  refusedStop: named(
    'a server that refuses its commands is fenced',
    'daemon/fence/maintenance-restart/n1:ok,fail,fail',
    'fenced',
    UP,
  ),
  movedContainer: named(
    'a container that was moved in maintenance mode needs a stopped code',
    'container-codes/fence/maintenance-move/n2:ok,fail,fail',
  ),
  standbyWithoutEngine: named(
    'a standby without an engine needs no stopped code if the container has not moved',
    'engine-codes/fence/maintenance,after,resume,after,power-n1',
    'fenced',
    UP,
  ),
  stoppedWithoutEngine: named(
    'a standby without an engine needs a repair if the container may have moved',
    'engine-codes/fence/maintenance,after,crash-n1',
    'advised repair',
  ),
  restartedInPlace: named(
    'a daemon that was restarted by hand has not moved',
    'daemon-codes/fence/adopt/n2:ok,fail,fail',
    UP,
  ),
  hungAdopted: named('an adopted daemon is killed when it hangs', 'ocf/fence/adopt,after,hang-n1', UP),
  unlock: named('unlock waits for the probes', 'daemon/fence/lock-copy,before,resume', UP),
  leave: named('a node stops its copy before it leaves', 'daemon/fence/lock-copy,before,leave-n2', UP),
  hungLeave: named(
    'a standby whose commands hang is not fenced after a clean leave',
    'container/fence/leave-n2/n2:ok,hang,hang',
    UP,
  ),
  lostCopy: named(
    'a lost node with a copy is fenced',
    'daemon/fence/lock-copy,after,partition-n2/n2:ok,fail,ok',
    'fenced',
    UP,
  ),
  periodicFinding: named(
    'a plain finding is not stopped beside the active node',
    'daemon/fence/copy-n2',
    'reported copy',
    UP,
  ),
  staleAddress: named(
    'a rejoin does not clear a foreign address',
    'address/none/lock-copy,after,partition-n2',
    'advised a stop by hand',
  ),
  addressAfterLoad: named(
    'a load does not clear a foreign address',
    'address/none/copy-n2,after,load',
    'advised a stop by hand',
  ),
  restartBesideAddress: named(
    'a server restarts beside a copy of its address',
    'address-daemon/none/address-n2,after,crash-n1',
    UP,
  ),
  lease: named('a takeover waits for the lease', 'daemon/none/partition-n1', UP),
  killedGuard: named('a program outlives its guard', 'run/none/kill-guard-n1,after,partition-n1', UP),
  frozenGuard: named(
    'a stop does not wait for a frozen guard',
    'run-monitor/none/freeze-guard-n1,before,kill-agent-n2',
    UP,
  ),
  interruptedStop: named('an interrupted stop sends one SIGTERM', 'run/none/swap-n2,during,kill-agent-n1', UP),
  unguarded: named('a node without a guard is fenced', 'daemon/fence/kill-both-n1', 'fenced', UP),
  failedFence: named('a takeover waits for a fence that succeeds', 'daemon/fence/partition-n1/fence:fail'),
  watchdog: named('a watchdog ends a failed stop', 'container/watchdog/partition-n1/n1:ok,fail,ok', 'fenced', UP),
  quorumDevice: named('a quorum device allows a takeover', 'daemon/device/partition-n1', UP),
  primary: named('a primary component takes over after the lease', 'daemon/primary/partition-n1', UP),
  twoQuorateSides: named('a standby does not take over from a quorate node', 'daemon/two/partition-n1'),
  twoUnlocks: named('neither of two quorate sides starts an idle service', 'daemon/two/lock,after,partition-n1'),
  idleSide: named(
    'a node does not restart what a lock has stopped during a partition',
    'daemon/two/partition-n1,after,confirm-locked',
    UP,
  ),
  oldConfirmation: named(
    'a confirmation does not outlast a restart during a partition',
    'daemon/two/partition-n1,after,confirm-stopped',
    UP,
  ),
  oldPlacement: named(
    'a restarted node waits for a lost one, although the service was only its own',
    'two-services/two/only-n1,after,partition-n1,after,leave-n1,after,confirm-exited,after,all-nodes,after,restart-apart-n1',
    UP,
  ),
  unnamedVoter: named(
    'a restarted node waits for a voter that its model does not name',
    'daemon/two/only-n1,after,partition-n1,after,leave-n1,after,confirm-exited,after,all-nodes,after,confirm-exited,after,restart-apart-n1',
    UP,
  ),
  busyVoter: named(
    'after a merge, a node waits until a voter outside its model has stopped',
    'container/two/only-n1,after,partition-n1,after,leave-n1,after,confirm-exited,after,all-nodes,after,confirm-exited,after,restart-apart-n1,after,win-merge-n1/n2:ok,fail,ok',
  ),
  droppedNode: named(
    'a load does not remove a lost node that has no service',
    'daemon/two/only-n1-naming-all,after,partition-n1,after,leave-n1,after,confirm-exited,after,all-nodes,after,restart-apart-n1,after,administer-n1,after,only-n1',
    UP,
  ),
  repairedLeftover: named(
    'a repair ends the unconfirmed stop of an earlier agent',
    'engine-codes/two/kill-agent-n1/n1:ok,early,ok',
    'advised repair',
  ),
  idleNode: named(
    'a restarted node waits for a node without a service',
    'daemon/two-fence/only-n1,after,partition-n1,after,leave-n1,after,confirm-exited,after,all-nodes,after,confirm-exited,after,restart-apart-n1/fence:fail',
    UP,
  ),
  newAddress: named(
    'a new address waits for the checks of all nodes',
    'address/fence/only-n1,after,copy-n2,after,all-nodes/commit:fail',
    'advised a stop by hand',
  ),
  newPrefix: named(
    'a new prefix length does not clear the address of a lost node',
    'address/none/copy-n2,after,partition-n2,after,load',
    'advised a stop by hand',
  ),
  lateCopy: named(
    'a start that has waited on its node heeds a copy reported meanwhile',
    'ocf/none/only-n1-naming-all,after,kill-both-n1,after,all-nodes,before,boot-copy-n2/n2:ok,fail,ok',
  ),
  staleReplica: named(
    'an agent that was paused heeds a copy reported meanwhile',
    'container-codes/none/swap-n2,during,pause-n2,after,copy-n1',
  ),
  failedRead: named(
    'a start waits if the read before it fails',
    'container-codes/none/swap-n2,during,pause-n2,after,copy-n1/commit:fail',
  ),
  lastUnit: named('one of two nodes restarts its own service', 'daemon/two/power-n2,after,crash-n1', UP),
  engineRestart: named('a container survives a restart of its engine', 'engine-container/fence/engine-crash-n1', UP),
  refusedShutdown: named(
    'a shutdown repeats the commands that were not committed',
    'daemon/fence/lock-copy,before,leave-n2/n2:ok,fail,ok/commit:fail',
    'fenced',
    UP,
  ),
} as const
