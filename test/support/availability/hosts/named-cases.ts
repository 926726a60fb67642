// Cases that must do more than keep the guarantees, or that once had two actives. The campaign includes them.

import type { Note } from './checker.js'

export interface NamedCase {
  readonly title: string
  readonly name: string
  /** All that the checker notes, so no restriction, fence or exception beyond these is allowed. */
  readonly notes: readonly Note[]
}

const UP = 'up during the faults'
const ADDRESS = 'exception: foreign address'
const STOP = 'stop on a standby'
const NOTICE = 'stop notice'

function named(title: string, name: string, ...notes: readonly Note[]): NamedCase {
  return { title, name, notes }
}

export const NAMED_CASES = {
  stopSucceeded: named(
    'a service moves once its stop command has succeeded and its monitor no longer finds it',
    'container/fence/swap-n2',
    UP,
  ),
  stoppedCode: named(
    'a failed stop command is ignored if the monitor exits with a code that means "stopped"',
    'container-codes/fence/crash-n1,after,crash-n1',
    UP,
  ),
  notStarted: named(
    'a standby node on which the monitor command is not installed does not block the service',
    'daemon/fence/lock/n2:ok,missing,missing',
    UP,
  ),
  unlockAfterFailure: named(
    'unlocking a service checks for stray copies of it, even after a failed start',
    'daemon/none/swap-n2,after,lock-copy/n2:fail,ok,hang',
    'exception: copy without evidence',
  ),
  processesExited: named(
    'a crashed daemon moves to another node although its stop command fails',
    'daemon/fence/crash-n1,after,crash-n1',
    UP,
  ),
  noMonitor: named(
    'a successful stop command is enough to move a service that has no monitor',
    'no-monitor/fence/swap-n2',
    UP,
  ),
  noProbe: named('a monitor with probe = no does not run on standbys', 'no-probe/fence/swap-n2', UP),
  ocf: named(
    'a resource agent confirms that a crashed daemon has stopped',
    'ocf/fence/crash-n1,after,crash-n1/n1:ok,fail,ok',
    UP,
  ),
  systemd: named(
    'systemd confirms that a crashed unit has stopped',
    'systemd/fence/crash-n1,after,crash-n1/n1:ok,fail,ok',
    UP,
  ),
  address: named(
    'the floating address of a frozen node expires together with the lease of that node',
    'address/none/freeze-n1/n1:ok,fail,ok',
    UP,
  ),
  remoteMonitor: named(
    'a standby can take over although its monitor used to reach the service on the active node',
    'remote-monitor/none/restart,after,power-n1',
    UP,
  ),
  deadEngine: named('a node whose container engine has died is fenced', 'container/fence/engine-n1', 'fenced', UP),
  lostDuringRestart: named(
    'no node takes over a service whose stop has failed, even after the lease of its node expires',
    'container/none/engine-n1,at-start,partition-n1',
  ),
  silentCopy: named(
    'a confirmed stray copy of a service does not count as stopped just because its monitor fails',
    'daemon/none/lock-copy,after,resume/n2:ok,fail,fail',
  ),
  missingMonitor: named(
    'a stray copy of a service does not count as stopped just because its monitor command is missing',
    'daemon/none/copy-n2,after,maintenance-restart/n2:ok,fail,missing',
    STOP,
  ),
  neverUp: named('a component that never comes up gets no node fenced', 'container/fence/swap-n2/n2:fail,fail,fail'),
  neverUpWatchdog: named(
    'a component that never comes up causes no watchdog reset',
    'container/watchdog/swap-n2/n2:fail,fail,fail',
  ),
  failedShutdown: named(
    'a node reports a failed cleanup before it exits',
    'remote-monitor/none/adopt,during,leave-n1/n1:ok,fail,ok',
    STOP,
    'exception: absent node in doubt',
    'exception: misled monitor',
  ),
  localCopy: named(
    'a node stops its stray copy of a component before it starts that component',
    'daemon/fence/copy-n2,after,swap-n2',
    UP,
  ),
  deadClient: named(
    'with monitor_stopped_codes, the exit of a container client does not prove that the container stopped',
    'client-codes/fence/engine-n1',
    'fenced',
    UP,
  ),
  earlyStop: named(
    'if a stop command returns before the service has stopped, the next start waits',
    'container/fence/maintenance-move/n2:ok,early,ok',
    UP,
  ),
  hungMonitor: named(
    'a service does not count as stopped just because its monitor times out',
    'container/fence/swap-n2/n1:ok,early,hang',
    'fenced',
    UP,
  ),
  hungProbe: named(
    'a service does not start if the check for stray copies on another node times out',
    'daemon/fence/lock-copy/n2:ok,fail,hang',
  ),
  hungPeriodicProbe: named(
    'a periodic check for stray copies that times out on a standby does not block the service',
    'daemon/none/hang-n1/n2:ok,ok,hang',
    UP,
  ),
  hungCopy: named(
    'a stray copy of a service does not count as stopped just because its monitor times out',
    'address-daemon/fence/boot-copy-n2,after,lock-n1/n2:ok,fail,hang',
    STOP,
  ),
  refusedStop: named(
    'no node is fenced or takes over if the stop and the monitor of a server both fail after maintenance mode',
    'daemon/fence/maintenance-restart/n1:ok,fail,fail',
  ),
  movedContainer: named(
    'a container that was moved in maintenance mode counts as stopped only on a "stopped" exit code',
    'container-codes/fence/maintenance-move/n2:ok,fail,fail',
  ),
  standbyWithoutEngine: named(
    'a standby whose container engine is down does not block a container that has not moved',
    'engine-codes/fence/maintenance,after,resume,after,power-n1',
    'fenced',
    UP,
  ),
  stoppedWithoutEngine: named(
    'a standby whose container engine is down needs a manual repair if the container may have moved there',
    'engine-codes/fence/maintenance,after,crash-n1',
    'exception: possible move',
  ),
  restartedInPlace: named(
    'a daemon that was restarted by hand does not count as moved to another node',
    'daemon-codes/fence/adopt/n2:ok,fail,fail',
    UP,
  ),
  hungAdopted: named(
    'a manually started daemon that the agent has taken over is killed when it hangs',
    'ocf/fence/adopt,after,hang-n1',
    UP,
  ),
  unlock: named(
    'an unlocked service starts only after all nodes have checked for stray copies of it',
    'daemon/fence/lock-copy,before,resume',
    UP,
  ),
  leave: named(
    'a node stops its stray copy of a service before it leaves the cluster',
    'daemon/fence/lock-copy,before,leave-n2',
    UP,
  ),
  hungLeave: named(
    'a standby whose commands hang is not fenced after a clean leave',
    'container/fence/leave-n2/n2:ok,hang,hang',
    UP,
  ),
  lostCopy: named(
    'a lost node that runs a stray copy of a service is fenced',
    'daemon/fence/lock-copy,after,partition-n2/n2:ok,fail,ok',
    'fenced',
    UP,
  ),
  periodicFinding: named(
    'a stray copy that a monitor script finds in a periodic check is not stopped while another node is active',
    'daemon/fence/copy-n2',
    'reported copy',
    UP,
  ),
  staleAddress: named(
    'a floating address on the wrong node is not forgotten when that node rejoins',
    'address/none/lock-copy,after,partition-n2',
    ADDRESS,
  ),
  addressAfterLoad: named(
    'a floating address on the wrong node is not forgotten when a configuration is loaded',
    'address/none/copy-n2,after,load',
    ADDRESS,
  ),
  restartBesideAddress: named(
    'a server restarts although another node has its floating address',
    'address-daemon/none/address-n2,after,crash-n1',
    UP,
    ADDRESS,
  ),
  lease: named(
    'a standby takes over from a partitioned node only after the lease of that node has expired',
    'daemon/none/partition-n1',
    UP,
  ),
  killedGuard: named(
    'a component that runs in the foreground survives the death of the guard process that supervises it',
    'run/none/kill-guard-n1,after,partition-n1',
    UP,
  ),
  frozenGuard: named(
    'stopping a component does not wait for a frozen guard process',
    'run-monitor/none/freeze-guard-n1,before,kill-agent-n2',
    NOTICE,
    UP,
  ),
  interruptedStop: named(
    'a component gets only one SIGTERM if its agent is killed while stopping it',
    'run/none/swap-n2,during,kill-agent-n1',
    NOTICE,
    UP,
  ),
  unguarded: named(
    'a node whose agent and guard process are both killed is fenced',
    'daemon/fence/kill-both-n1',
    'fenced',
    UP,
  ),
  failedFence: named(
    'no standby takes over from a partitioned node until fencing succeeds',
    'daemon/fence/partition-n1/fence:fail',
  ),
  watchdog: named(
    'a standby takes over after the watchdog resets a node that failed to stop the service',
    'container/watchdog/partition-n1/n1:ok,fail,ok',
    'fenced',
    UP,
  ),
  quorumDevice: named(
    'with a quorum device, a standby takes over from a partitioned node',
    'daemon/device/partition-n1',
    UP,
  ),
  primary: named(
    'the partition that is the primary component takes over once the lease of the old node expires',
    'daemon/primary/partition-n1',
    UP,
  ),
  twoQuorateSides: named(
    'a standby does not take over from a partitioned node that may still be quorate',
    'daemon/two/partition-n1',
  ),
  twoUnlocks: named(
    'neither of two quorate partitions starts a service that was stopped when they split',
    'daemon/two/lock,after,partition-n1',
  ),
  idleSide: named(
    'a node does not restart a service that an administrator locked during a partition',
    'daemon/two/partition-n1,after,confirm-locked',
    UP,
  ),
  oldConfirmation: named(
    'the confirmation that a partitioned peer is down does not stay valid across a restart',
    'daemon/two/partition-n1,after,confirm-stopped',
    UP,
  ),
  oldPlacement: named(
    'a restarted node waits for a lost peer, even if its own model places the service only on itself',
    'two-services/two/only-n1,after,partition-n1,after,leave-n1,after,confirm-exited,after,all-nodes,after,restart-apart-n1',
    UP,
  ),
  unnamedVoter: named(
    'a restarted node starts no service while a voting node that its model does not list is absent',
    'daemon/two/only-n1,after,partition-n1,after,leave-n1,after,confirm-exited,after,all-nodes,after,confirm-exited,after,restart-apart-n1',
    UP,
  ),
  busyVoter: named(
    'after a merge, a node waits until a voting node outside its model has stopped the service',
    'container/two/only-n1,after,partition-n1,after,leave-n1,after,confirm-exited,after,all-nodes,after,confirm-exited,after,restart-apart-n1,after,win-merge-n1/n2:ok,fail,ok',
  ),
  droppedNode: named(
    'loading a configuration does not drop a lost node from the model, even if it has no service',
    'daemon/two/only-n1-naming-all,after,partition-n1,after,leave-n1,after,confirm-exited,after,all-nodes,after,restart-apart-n1,after,administer-n1,after,only-n1',
    UP,
  ),
  retriedLeftover: named(
    'a stop that a previous agent could not confirm is retried until it is confirmed',
    'engine-codes/two/kill-agent-n1/n1:ok,early,ok',
  ),
  idleNode: named(
    'a restarted node waits for a lost peer, even if no service is configured on that peer',
    'daemon/two-fence/only-n1,after,partition-n1,after,leave-n1,after,confirm-exited,after,all-nodes,after,confirm-exited,after,restart-apart-n1/fence:fail',
    UP,
  ),
  newAddress: named(
    'a new floating address is added only after all nodes have checked that they do not hold it',
    'address/fence/only-n1,after,copy-n2,after,all-nodes/commit:fail',
    ADDRESS,
  ),
  newPrefix: named(
    'a floating address on a lost node is not forgotten when its prefix length is changed',
    'address/none/copy-n2,after,partition-n2,after,load',
    ADDRESS,
  ),
  staleReplica: named(
    'an agent that resumes from a pause does not start a service of which a stray copy was just reported',
    'container-codes/none/swap-n2,during,pause-n2,after,copy-n1',
  ),
  failedRead: named(
    'an agent does not start a component if it cannot first read the replicated state',
    'container-codes/none/swap-n2,during,pause-n2,after,copy-n1/commit:fail',
  ),
  lastUnit: named(
    'the surviving node of two restarts its own service after the service crashes',
    'daemon/two/power-n2,after,crash-n1',
    UP,
    'exception: absent node that may be quorate',
  ),
  engineRestart: named('a container survives a restart of its engine', 'engine-container/fence/engine-crash-n1', UP),
  refusedShutdown: named(
    'an agent that is shutting down resubmits the commands that were not committed',
    'daemon/fence/lock-copy,before,leave-n2/n2:ok,fail,ok/commit:fail',
    'fenced',
    UP,
  ),
  handRestart: named(
    'restarting a daemon by hand does not trigger an automatic restart',
    'daemon/fence/hand-restart-n1',
    UP,
  ),
  escapedMove: named(
    'a healthy daemon can be moved to another node after it was restarted by hand',
    'daemon/fence/hand-restart-n1,after,swap-n2',
    UP,
  ),
  escapedBusy: named(
    'a node is fenced if a daemon that was restarted by hand is too busy to respond',
    'daemon/fence/hand-restart-n1,after,busy-n1',
    'fenced',
    UP,
  ),
  escapedDeaf: named(
    'a daemon that was restarted by hand and ignores its stop command does not count as stopped',
    'daemon/none/hand-restart-n1,after,deaf-n1',
  ),
  escapedAgent: named(
    'a daemon that was restarted by hand counts as stopped only if its resource agent confirms it',
    'ocf/none/hand-restart-n1,after,deaf-n1',
  ),
  escapedCrash: named(
    'a daemon that was restarted by hand restarts after a crash',
    'daemon/fence/hand-restart-n1,after,crash-n1',
    UP,
  ),
  trackedDeaf: named('signals stop a busy daemon whose processes are tracked', 'daemon/fence/deaf-n1', UP),
  helperExit: named(
    'a service is not restarted when one of its helper processes exits',
    'helper/fence/helper-exit-n1',
    UP,
  ),
  helperBusy: named(
    'a service does not count as stopped just because one of its helper processes has exited',
    'helper/none/helper-exit-n1,after,busy-n1',
  ),
  typo: named(
    'a daemon whose first start on a node launches nothing moves to another node',
    'daemon/fence/swap-n2/n2:refuse,ok,ok',
    UP,
  ),
  lateDisk: named(
    'a failed start with an inconclusive cleanup is retried until it works',
    'podman/fence/swap-n2,after,wait/n2:refuse,ok,ok',
  ),
  lockedDoubt: named(
    'the retries of a failed start resume when the service is unlocked',
    'podman/none/swap-n2,after,lock,after,wait/n2:refuse,ok,ok',
  ),
  inheritedDoubt: named(
    'a new agent continues to retry a start that failed under the previous agent',
    'podman/none/swap-n2,after,kill-agent-n2,after,rejoin,after,wait/n2:refuse,ok,ok',
  ),
  engineForStop: named(
    'a new agent starts the container engine so that it can stop a running container',
    'engine-container/none/deaf-n1,after,kill-agent-n1',
    'assumption 3: monitor works',
  ),
  engineExitInDoubt: named(
    'a container engine that exits during a failed cleanup is restarted',
    'engine-container/none/deaf-n1,after,engine-n1',
    'assumption 3: monitor works',
  ),
  podman: named(
    'a monitor that exits with 125, as podman does, counts as an ordinary monitor failure',
    'podman/fence/swap-n2',
    UP,
  ),
  podmanCodes: named(
    'monitor exit code 255 can be configured to mean "stopped"',
    'podman-codes/fence/crash-n1,after,crash-n1/n1:ok,fail,ok',
    UP,
  ),
  crashAfterMaintenance: named(
    'the processes of a daemon are still tracked after maintenance mode',
    'daemon/fence/maintenance,after,resume,after,crash-n1/n1:refuse,ok,ok',
    UP,
  ),
  suspectLeaves: named(
    'a standby that may run a stray copy of a service is not fenced unless it blocks a start',
    'remote-monitor/fence/leave-n2,after,wait',
    STOP,
    UP,
  ),
  suspectWithoutMonitor: named(
    'a standby that may run a stray copy of a service is not fenced just because its monitor is missing',
    'remote-monitor/fence/kill-guard-n1,after,leave-n2/n2:ok,ok,missing',
    STOP,
    UP,
  ),
  suspectBlocks: named(
    'a standby that may run a stray copy of a service is fenced when it blocks a start',
    'remote-monitor/fence/leave-n2,after,wait,after,crash-n1',
    STOP,
    'fenced',
    UP,
  ),
  staleRepair: named(
    'the repair command is refused if a retried start has launched the service in the meantime',
    'container/none/swap-n2,after,slow-repair-n2/n2:ok,fail,fail',
  ),
  staleRepairOfFailedStart: named(
    'no other node starts the service if a retried start failed while a repair command was in flight',
    'container/none/swap-n2,after,slow-repair-n2/n2:fail,fail,fail',
  ),
  doubtBesideCopy: named(
    'a failed cleanup on one node and a stray copy on another block the service until a manual repair',
    'podman/none/copy-n2,after,crash-n1/n1:ok,hang,ok',
    'exception: two doubts',
  ),
  inheritedFinding: named(
    'a standby that may have run a stray copy needs no manual repair if it returns while the service is stopped',
    'remote-monitor/none/leave-n2,after,lock',
    STOP,
    'exception: absent node in doubt',
  ),
  adviceForDoubt: named(
    'following the advice of corosync-amf explain resolves a failed cleanup that is being retried',
    'container/none/engine-n1,after,follow-advice',
    'advised lock and repair',
    UP,
  ),
  adviceForLoad: named(
    'following the advice of corosync-amf explain resolves a stop that cannot be confirmed',
    'podman/none/crash-n1,before,load,after,follow-advice',
    'advised repair',
    UP,
  ),
  adviceForCopy: named(
    'following the advice of corosync-amf explain resolves a stray copy that may still be running',
    'daemon/none/lock-copy,after,crash-n2,after,resume,after,follow-advice/n2:ok,fail,ok',
    'advised repair',
    UP,
  ),
  adviceForAddress: named(
    'following the advice of corosync-amf explain removes a floating address from the wrong node',
    'address/none/lock-copy,after,resume,after,follow-advice',
    'advised a stop by hand',
    UP,
  ),
  stopNotice: named(
    'a service fails over once the guard of a dead agent reports that it has stopped everything',
    'address-daemon/none/kill-agent-n1',
    NOTICE,
    UP,
  ),
  slowNotice: named(
    'a guard sends its stop notice only after a program that ignores SIGTERM and a slow service have stopped',
    'stubborn-slow-db/none/kill-agent-n1',
    NOTICE,
    UP,
  ),
  noticeAtStart: named(
    'a guard ends a start in flight before it sends its stop notice',
    'daemon-slow-db/none/crash-n1,at-start,kill-agent-n1/n1:hang,ok,ok',
    NOTICE,
    UP,
  ),
  noticeWithoutEvidence: named(
    'a guard sends no stop notice without evidence of the stop',
    'daemon/none/kill-agent-n1/n1:ok,fail,hang',
    UP,
  ),
  lostNotice: named(
    'a service fails over after the lease if the stop notice is lost',
    'daemon-slow-db/none/lose-notices,before,kill-agent-n1',
    UP,
  ),
  lateNotice: named(
    'a stop notice that arrives after a restart of the daemon does not count for the new agent',
    'run/none/lose-notices,before,kill-agent-n1,after,rejoin,after,only-n1,after,all-nodes,after,replay-notices,after,partition-n1',
    UP,
  ),
  replayedNotice: named(
    'a stop notice that has been accepted does not count again after a restart of the daemon',
    'run/none/kill-agent-n1,after,rejoin,after,only-n1,after,all-nodes,after,replay-notices,after,partition-n1',
    NOTICE,
    UP,
  ),
  noticeBesideCopy: named(
    'a stop notice does not clear a stray copy',
    'daemon/none/copy-n2,after,kill-agent-n2,after,power-n1',
    NOTICE,
  ),
  noticeInMaintenance: named(
    'a stop notice does not clear a component in maintenance mode',
    'address-daemon/none/maintenance,after,kill-agent-n1',
    NOTICE,
  ),
  noticeWithFence: named('a stop notice does not replace a fence', 'daemon/fence/kill-agent-n1/fence:fail', NOTICE),
  ownWait: named(
    'a service with a floating address fails over before a slow service of the same node has stopped',
    'daemon-slow-db/none/partition-n1',
    UP,
  ),
  ownDeadline: named(
    'a program that ignores SIGTERM is killed before its own takeover, although another service may stop later',
    'stubborn-slow-db/none/freeze-n1',
    UP,
  ),
  deadlineAtStart: named(
    'a start in flight that ignores SIGTERM is killed before its own takeover',
    'stubborn-slow-db/none/crash-n1,at-start,freeze-n1/n1:hang,ok,ok',
    UP,
  ),
  deadlineOfNextGuard: named(
    'a new guard enforces the deadline of each unit',
    'stubborn-slow-db/none/kill-guard-n1,after,freeze-n1',
    UP,
  ),
  longerStop: named(
    'a longer stop timeout applies only after a heartbeat has committed the longer wait for its unit',
    'daemon-slow-db/none/longer-stop,before,freeze-n1/n1:ok,hang,ok',
    STOP,
    UP,
  ),
  undeclaredFencing: named(
    'without a choice of fencing, no standby takes over from a partitioned node that cannot stop its service',
    'container/undeclared/partition-n1/n1:ok,fail,ok',
  ),
  undeclaredPowerLoss: named(
    'without a choice of fencing, a service fails over when the operator runs the advised confirm-down',
    'daemon/undeclared/power-n1,after,follow-advice',
    'advised confirm-down',
    UP,
  ),
  undeclaredAtLevel8: named(
    'without a choice of fencing, no standby takes over in a new cluster that is still at feature level 8',
    'container/undeclared@8/partition-n1/n1:ok,fail,ok',
  ),
  undeclaredAfterUpgrade: named(
    'without a choice of fencing, no standby takes over in a new cluster that has started at feature level 8',
    'container/undeclared/upgrade,after,partition-n1/n1:ok,fail,ok',
  ),
  advisedAtLevel8: named(
    'in a new cluster at feature level 8, a service fails over when the operator runs the advised confirm-down',
    'daemon/undeclared@8/power-n1,after,follow-advice',
    'advised confirm-down',
    UP,
  ),
  adviceForAbsence: named(
    'after one of two nodes loses power, the service fails over when the operator runs the advised confirm-down',
    'daemon/two/power-n1,after,follow-advice',
    'advised confirm-down',
    UP,
  ),
} as const
