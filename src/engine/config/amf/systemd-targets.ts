// Shell scripts for a component that is a systemd target. A target becomes inactive before its units have stopped, and
// `systemctl stop` waits only for the units that it is given. In: the scripts for a plain unit. Out: scripts that take
// the target as $0.

export const SYSTEMCTL = '/bin/systemctl'
/** The monitor's exit code if the target is inactive, and one of its units is not. It must be no OCF refusal. */
const PARTLY_STOPPED = 3

/**
 * Defines `find_units`, which sets $units to the target and all units to which systemd propagates its stop.
 * `systemctl show` quotes names that have a backslash.
 */
const FIND_UNITS =
  'find_units() { units=$0; next=$0; while [ -n "$next" ]; do ' +
  `found=$(${SYSTEMCTL} show --property=ConsistsOf,BoundBy,RequiredBy,PropagatesStopTo --value -- $next) || return; ` +
  String.raw`next=; for unit in $(printf %s "$found" | sed 's/"//g; s/\\\\/\\/g'); do ` +
  'case " $units " in *" $unit "*) ;; *) units="$units $unit"; next="$next $unit";; esac; done; done; }; '

export function isTarget(unit: string): boolean {
  return unit.endsWith('.target')
}

/** `stop` ends with the arguments of `systemctl stop`. If the units are unknown, it runs and then fails. */
export function targetStopScript(stop: string): string {
  return `${FIND_UNITS}find_units; code=$?; (${stop} \${units#"$0"}) && exit $code`
}

/** Like `monitor`, but exits with `stoppedCode` only if the units have stopped, too. */
export function targetMonitorScript(monitor: string, stoppedCode: number): string {
  return (
    `${FIND_UNITS}(${monitor}); code=$?; [ $code = ${stoppedCode} ] || exit $code; find_units || exit 1; ` +
    `for unit in $units; do state=$(${SYSTEMCTL} show --property=ActiveState --value -- "$unit") || exit 1; ` +
    `case $state in inactive|failed) ;; *) echo "$unit is $state"; exit ${PARTLY_STOPPED};; esac; done; exit $code`
  )
}
