// The mutants of agent/state that the search does not find, by reason. The names are those that `--mutants` prints.

const SURVIVORS: Readonly<Record<string, readonly string[]>> = {
  'it only narrows a type, and changes no result': [
    'isOrdinaryFailure: typeof outcome === "number" -> true',
    'copyOf: "copy" in state.run -> true',
    'observationOf: stop -> true',
    'hasFailedCleanup: "cause" in state -> true',
    'needsReset: "cause" in state -> true',
    'beginStop: "cause" in state -> true',
  ],
  'it serves older feature levels or run records, which the search does not have': [
    'isPlainMonitor: kind === undefined -> false',
    'isPlainMonitor: stoppedCodes === undefined -> true',
    'isPlainMonitor: stoppedCodes === undefined -> false',
    'plainEvidence: stop === "signalled" -> false',
    'probed: event.level5 === undefined -> true',
    'found: event.level5 === "fence" -> false',
    'knownCopy: othersBefore !== "active" || monitor.stoppedCodes !== undefined -> true',
    'knownCopy: isLocal -> true',
    'certaintyOf: known?.state === "running" -> false',
  ],
  'the commands of an address never fail in the search': [
    'judgeWithoutMonitor: stop === "succeeded" -> true',
    'found: isRunning -> true',
  ],
  'the agent and its guard share one state in the search, so no message between them is late or lost': [
    'stopEnded: result === "cleared" && state.run.origin === "plain copy" -> false',
    'stopEnded: { state: { is: "copy", copy: { ...state.run.copy, stop: "unconfirmed"  -> undefined',
    'transition: event.on === "started" -> true',
    'unverified: run.last === "healthy" -> false',
  ],
  'no monitor in the search succeeds after signals have ended its program': [
    'stopEnded: state.run.workload === "tracked" -> true',
    'stopEnded: result === "signalled" && state.run.workload === "tracked" && dependsO -> false',
    'stopEnded: hasEndedWorkload -> false',
  ],
  'it changes only a text or a passing report': [
    'countedStop: stop !== "signalled" -> true',
    'trackingOf: workload === "tracked" || workload === "untracked" -> true',
  ],
  'it is a precaution that no scenario has needed': [
    'agentEvidence: stop === "failed" -> true',
    'certaintyOf: isBesideActive -> true #2',
    'found: othersAfter === "active" -> false',
    'found: isRunning -> false #2',
    'outlived: run.workload === "absent" -> false',
    'transition: policy.monitor !== undefined -> true',
    'start: state.run.workload === "tracked" -> false',
  ],
}

export function reasonToSurvive(name: string): string | undefined {
  return Object.keys(SURVIVORS).find(reason => SURVIVORS[reason]!.includes(name))
}
