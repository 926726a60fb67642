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

function named(title: string, name: string, ...notes: readonly Note[]): NamedCase {
  return { title, name, notes }
}

export const NAMED_CASES = {
  stopSucceeded: named('a successful stop and a failed monitor allow a move', 'container/fence/swap-n2', UP),
  stoppedCode: named(
    'a failed stop is ignored if the monitor returns a stopped code',
    'container-codes/fence/crash-n1,after,crash-n1',
    UP,
  ),
  notStarted: named(
    'a standby whose monitor is not installed blocks nothing',
    'daemon/fence/lock/n2:ok,missing,missing',
    UP,
  ),
  unlockAfterFailure: named(
    'an unlock probes for stray copies although a start has failed',
    'daemon/none/swap-n2,after,lock-copy/n2:fail,ok,hang',
    'exception: copy without evidence',
  ),
  processesExited: named('a crashed daemon moves although its stop fails', 'daemon/fence/crash-n1,after,crash-n1', UP),
  noMonitor: named('a successful stop suffices if there is no monitor', 'no-monitor/fence/swap-n2', UP),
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
  address: named('a floating address expires with the lease', 'address/none/freeze-n1/n1:ok,fail,ok', UP),
  remoteMonitor: named(
    'a monitor that reaches the active node allows a takeover',
    'remote-monitor/none/restart,after,power-n1',
    UP,
  ),
  deadEngine: named('a node whose container engine has died is fenced', 'container/fence/engine-n1', 'fenced', UP),
  lostDuringRestart: named(
    'lease expiry allows no takeover of a workload whose stop has failed',
    'container/none/engine-n1,at-start,partition-n1',
  ),
  silentCopy: named(
    'a failing monitor does not clear a confirmed stray copy',
    'daemon/none/lock-copy,after,resume/n2:ok,fail,fail',
  ),
  missingMonitor: named(
    'a missing monitor does not clear a stray copy',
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
  joinAtLevel5: named(
    'a monitor that reaches the active node gets no standby fenced at feature level 5',
    'remote-monitor/fence/boot-copy-n2,after,upgrade',
    STOP,
    UP,
  ),
  localCopy: named(
    'a node stops its stray copy before it starts the component',
    'daemon/fence/copy-n2,after,swap-n2',
    UP,
  ),
  deadClient: named(
    'with stopped codes, the exit of a client process does not prove a stop',
    'client-codes/fence/engine-n1',
    'fenced',
    UP,
  ),
  earlyStop: named(
    'a start waits for a stop that returns early',
    'container/fence/maintenance-move/n2:ok,early,ok',
    UP,
  ),
  hungMonitor: named(
    'a monitor timeout does not confirm a stop',
    'container/fence/swap-n2/n1:ok,early,hang',
    'fenced',
    UP,
  ),
  hungProbe: named('a probe that times out blocks a start', 'daemon/fence/lock-copy/n2:ok,fail,hang'),
  hungPeriodicProbe: named('a periodic probe that times out blocks nothing', 'daemon/none/hang-n1/n2:ok,ok,hang', UP),
  hungCopy: named(
    'a monitor timeout does not clear a stray copy',
    'address-daemon/fence/boot-copy-n2,after,lock-n1/n2:ok,fail,hang',
    STOP,
  ),
  refusedStop: named(
    'a node is fenced if the stop and the monitor of its running server both fail',
    'daemon/fence/maintenance-restart/n1:ok,fail,fail',
    'fenced',
    UP,
  ),
  movedContainer: named(
    'a container that was moved in maintenance mode needs a stopped code',
    'container-codes/fence/maintenance-move/n2:ok,fail,fail',
  ),
  standbyWithoutEngine: named(
    'a standby without a container engine needs no stopped code if the container has not moved',
    'engine-codes/fence/maintenance,after,resume,after,power-n1',
    'fenced',
    UP,
  ),
  stoppedWithoutEngine: named(
    'a standby without a container engine needs a repair if the container may have moved',
    'engine-codes/fence/maintenance,after,crash-n1',
    'exception: possible move',
  ),
  restartedInPlace: named(
    'a daemon that was restarted by hand does not count as moved to another node',
    'daemon-codes/fence/adopt/n2:ok,fail,fail',
    UP,
  ),
  hungAdopted: named('an adopted daemon is killed when it hangs', 'ocf/fence/adopt,after,hang-n1', UP),
  unlock: named('an unlock waits for the probes for stray copies', 'daemon/fence/lock-copy,before,resume', UP),
  leave: named('a node stops its stray copy before it leaves', 'daemon/fence/lock-copy,before,leave-n2', UP),
  hungLeave: named(
    'a standby whose commands hang is not fenced after a clean leave',
    'container/fence/leave-n2/n2:ok,hang,hang',
    UP,
  ),
  lostCopy: named(
    'a lost node with a stray copy is fenced',
    'daemon/fence/lock-copy,after,partition-n2/n2:ok,fail,ok',
    'fenced',
    UP,
  ),
  periodicFinding: named(
    'a stray copy that a periodic plain monitor finds is not stopped while another node is active',
    'daemon/fence/copy-n2',
    'reported copy',
    UP,
  ),
  staleAddress: named(
    'a rejoin does not clear a stray floating address',
    'address/none/lock-copy,after,partition-n2',
    ADDRESS,
  ),
  addressAfterLoad: named(
    'a configuration load does not clear a stray floating address',
    'address/none/copy-n2,after,load',
    ADDRESS,
  ),
  restartBesideAddress: named(
    'a server restarts although another node has its floating address',
    'address-daemon/none/address-n2,after,crash-n1',
    UP,
    ADDRESS,
  ),
  lease: named('a takeover waits for the lease', 'daemon/none/partition-n1', UP),
  killedGuard: named(
    'a foreground component survives the death of its guard process',
    'run/none/kill-guard-n1,after,partition-n1',
    UP,
  ),
  frozenGuard: named(
    'a stop does not wait for a frozen guard process',
    'run-monitor/none/freeze-guard-n1,before,kill-agent-n2',
    UP,
  ),
  interruptedStop: named('an interrupted stop sends one SIGTERM', 'run/none/swap-n2,during,kill-agent-n1', UP),
  unguarded: named(
    'a node whose agent and guard process are both killed is fenced',
    'daemon/fence/kill-both-n1',
    'fenced',
    UP,
  ),
  failedFence: named('a takeover waits for a fence that succeeds', 'daemon/fence/partition-n1/fence:fail'),
  watchdog: named(
    'a watchdog reset resolves a failed stop',
    'container/watchdog/partition-n1/n1:ok,fail,ok',
    'fenced',
    UP,
  ),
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
    'a confirm-down does not outlast a restart during a partition',
    'daemon/two/partition-n1,after,confirm-stopped',
    UP,
  ),
  oldPlacement: named(
    'a restarted node waits for a lost node, although the service was configured only for itself',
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
    'a configuration load does not remove a lost node that has no service',
    'daemon/two/only-n1-naming-all,after,partition-n1,after,leave-n1,after,confirm-exited,after,all-nodes,after,restart-apart-n1,after,administer-n1,after,only-n1',
    UP,
  ),
  retriedLeftover: named(
    'a retry resolves a stop that an earlier agent left unconfirmed',
    'engine-codes/two/kill-agent-n1/n1:ok,early,ok',
  ),
  idleNode: named(
    'a restarted node waits for a node without a service',
    'daemon/two-fence/only-n1,after,partition-n1,after,leave-n1,after,confirm-exited,after,all-nodes,after,confirm-exited,after,restart-apart-n1/fence:fail',
    UP,
  ),
  newAddress: named(
    'a new floating address waits until all nodes have checked it',
    'address/fence/only-n1,after,copy-n2,after,all-nodes/commit:fail',
    ADDRESS,
  ),
  newPrefix: named(
    'a new prefix length does not clear the stray floating address of a lost node',
    'address/none/copy-n2,after,partition-n2,after,load',
    ADDRESS,
  ),
  staleReplica: named(
    'an agent that was paused respects a stray copy that was reported meanwhile',
    'container-codes/none/swap-n2,during,pause-n2,after,copy-n1',
  ),
  failedRead: named(
    'a start waits if the preceding read of the replicated state fails',
    'container-codes/none/swap-n2,during,pause-n2,after,copy-n1/commit:fail',
  ),
  lastUnit: named(
    'one of two nodes restarts its own service',
    'daemon/two/power-n2,after,crash-n1',
    UP,
    'exception: absent node that may be quorate',
  ),
  engineRestart: named('a container survives a restart of its engine', 'engine-container/fence/engine-crash-n1', UP),
  refusedShutdown: named(
    'a shutdown repeats the commands that were not committed',
    'daemon/fence/lock-copy,before,leave-n2/n2:ok,fail,ok/commit:fail',
    'fenced',
    UP,
  ),
  handRestart: named('a manual restart by itself triggers no automatic restart', 'daemon/fence/hand-restart-n1', UP),
  escapedMove: named(
    'a healthy daemon moves after a restart by hand',
    'daemon/fence/hand-restart-n1,after,swap-n2',
    UP,
  ),
  escapedBusy: named(
    'a busy daemon that was restarted by hand gets its node fenced',
    'daemon/fence/hand-restart-n1,after,busy-n1',
    'fenced',
    UP,
  ),
  escapedDeaf: named(
    'an ineffective stop command does not prove a stop after a manual restart',
    'daemon/none/hand-restart-n1,after,deaf-n1',
  ),
  escapedAgent: named(
    'a resource agent must report the stop of a daemon that was restarted by hand',
    'ocf/none/hand-restart-n1,after,deaf-n1',
  ),
  escapedAtLevel6: named(
    'an agent detects a manual restart at feature level 6 too',
    'daemon/none@6/hand-restart-n1,after,deaf-n1',
  ),
  escapedCrash: named(
    'a daemon that was restarted by hand restarts after a crash',
    'daemon/fence/hand-restart-n1,after,crash-n1',
    UP,
  ),
  trackedDeaf: named('signals stop a busy daemon whose processes are tracked', 'daemon/fence/deaf-n1', UP),
  helperExit: named('the exit of a helper process causes no restart', 'helper/fence/helper-exit-n1', UP),
  helperBusy: named('the exit of a helper process does not prove a stop', 'helper/none/helper-exit-n1,after,busy-n1'),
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
    'an unlock resumes the start retries',
    'podman/none/swap-n2,after,lock,after,wait/n2:refuse,ok,ok',
  ),
  inheritedDoubt: named(
    'a new agent continues the start retries',
    'podman/none/swap-n2,after,kill-agent-n2,after,rejoin,after,wait/n2:refuse,ok,ok',
  ),
  engineForStop: named(
    'a new agent starts the engine that the stop of a running container needs',
    'engine-container/none/deaf-n1,after,kill-agent-n1',
    'assumption 3: monitor works',
  ),
  engineExitInDoubt: named(
    'a container engine that exits during a failed cleanup is restarted',
    'engine-container/none/deaf-n1,after,engine-n1',
    'assumption 3: monitor works',
  ),
  doubtAtLevel6: named(
    'an upgrade from feature level 6 enables the start retries',
    'podman/none@6/swap-n2/n2:refuse,ok,ok',
    'exception: doubt at level 6',
  ),
  podman: named('exit code 125 counts as an ordinary monitor failure', 'podman/fence/swap-n2', UP),
  podmanCodes: named(
    'exit code 255 can be a stopped code',
    'podman-codes/fence/crash-n1,after,crash-n1/n1:ok,fail,ok',
    UP,
  ),
  crashAfterMaintenance: named(
    'a daemon stays tracked through maintenance mode',
    'daemon/fence/maintenance,after,resume,after,crash-n1/n1:refuse,ok,ok',
    UP,
  ),
  suspectLeaves: named(
    'a standby with a suspected stray copy is not fenced while no start waits for it',
    'remote-monitor/fence/leave-n2,after,wait',
    STOP,
    UP,
  ),
  suspectWithoutMonitor: named(
    'a standby with a suspected stray copy is not fenced because its monitor goes missing',
    'remote-monitor/fence/kill-guard-n1,after,leave-n2/n2:ok,ok,missing',
    STOP,
    UP,
  ),
  suspectBlocks: named(
    'a standby with a suspected stray copy is fenced when a start waits for it',
    'remote-monitor/fence/leave-n2,after,wait,after,crash-n1',
    STOP,
    'fenced',
    UP,
  ),
  staleRepair: named(
    'a repair is refused after a retry has launched the workload',
    'container/none/swap-n2,after,slow-repair-n2/n2:ok,fail,fail',
  ),
  staleRepairOfFailedStart: named(
    'no other node starts after a repair that a failing retry has overtaken',
    'container/none/swap-n2,after,slow-repair-n2/n2:fail,fail,fail',
  ),
  doubtBesideCopy: named(
    'a failed cleanup and a stray copy block each other until a repair',
    'podman/none/copy-n2,after,crash-n1/n1:ok,hang,ok',
    'exception: two doubts',
  ),
  inheritedFinding: named(
    'a standby with a suspected stray copy needs no repair if it returns to a stopped service',
    'remote-monitor/none/leave-n2,after,lock',
    STOP,
    'exception: absent node in doubt',
  ),
  adviceForDoubt: named(
    'the advice of explain resolves a failed cleanup that is being retried',
    'container/none/engine-n1,after,follow-advice',
    'advised lock and repair',
    UP,
  ),
  adviceForLoad: named(
    'the advice of explain resolves a requested stop that cannot be confirmed',
    'podman/none/crash-n1,before,load,after,follow-advice',
    'advised repair',
    UP,
  ),
  adviceForCopy: named(
    'the advice of explain resolves a stray copy whose stop cannot be confirmed',
    'daemon/none/lock-copy,after,crash-n2,after,resume,after,follow-advice/n2:ok,fail,ok',
    'advised repair',
    UP,
  ),
  adviceForAddress: named(
    'the advice of explain resolves a stray floating address',
    'address/none/lock-copy,after,resume,after,follow-advice',
    'advised a stop by hand',
    UP,
  ),
  adviceForAbsence: named(
    'the advice of explain ends the wait for a node that may be quorate',
    'daemon/two/power-n1,after,follow-advice',
    'advised confirm-down',
    UP,
  ),
} as const
