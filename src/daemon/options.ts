// Parses the daemon's command line (spec: config 1.3): the options of corosync 3.x, those of 2.x and later 3.x releases
// that still apply, and our own --record and --translate. Options are processed left to right, as getopt does, so `-v`
// acts at once unless `-t` precedes it. Pure: arguments in, a command out.

/** Paths of this many bytes or more are rejected, because the kernel does not accept them. */
const PATH_BYTES_MAX = 4096

export const USAGE = `usage:
        -c     : Corosync config file path.
        -f     : Start application in foreground.
        --record FILE : Write every packet and configuration of the ring to FILE, for corosync-sim check.
        -t     : Test configuration and exit.
        --translate : Print the configuration file of corosync 1.x or 2.x as one for corosync 3 and exit.
        -v     : Display version, git revision and some useful information about Corosync and exit.`

export interface DaemonOptions {
  readonly foreground: boolean
  readonly test: boolean
  /** `-v` after `-t`: also print the effective values. */
  readonly verbose: boolean
  /** `--translate`: print the file for corosync 3. */
  readonly translate: boolean
  readonly configFile: string | undefined
  readonly lockFile: string | undefined
  /** `--record`: file for the recording of the ring. */
  readonly recordFile: string | undefined
  /** Overrides `system.sched_rr`: `-p` sets 'no' and `-r` sets 'yes'. */
  readonly schedRr: 'yes' | 'no' | undefined
  /** `-R`: overrides `system.move_to_root_cgroup`. */
  readonly moveToRootCgroup: 'no' | undefined
  /** `-P`: overrides `system.priority`, as text. */
  readonly priority: string | undefined
}

export type DaemonCommand =
  | { readonly kind: 'start'; readonly options: DaemonOptions }
  | { readonly kind: 'version' }
  /** Text to print before an exit with status 1. */
  | { readonly kind: 'wrong'; readonly message: string }

const WITH_ARGUMENT = 'clP'
const WITHOUT_ARGUMENT = 'ftvprR'

export function parseCommandLine(args: readonly string[]): DaemonCommand {
  const options = {
    foreground: false,
    test: false,
    verbose: false,
    translate: false,
    configFile: undefined as string | undefined,
    lockFile: undefined as string | undefined,
    recordFile: undefined as string | undefined,
    schedRr: undefined as 'yes' | 'no' | undefined,
    moveToRootCgroup: undefined as 'no' | undefined,
    priority: undefined as string | undefined,
  }
  for (let i = 0; i < args.length; i++) {
    const arg = args[i] ?? ''
    if (arg === '--') break
    if (arg === '--version') return { kind: 'version' }
    if (arg === '--record' || arg.startsWith('--record=')) {
      const value = arg === '--record' ? args[++i] : arg.slice('--record='.length)
      if (value === undefined || value === '')
        return wrong(`corosync: option '--record' requires an argument\n${USAGE}`)
      if (Buffer.byteLength(value) >= PATH_BYTES_MAX) return wrong('Record file path too long.')
      options.recordFile = value
      continue
    }
    if (arg === '--translate') {
      options.translate = true
      continue
    }
    // A word that is not an option is ignored, as in the C engine.
    if (!arg.startsWith('-') || arg === '-') continue
    for (let at = 1; at < arg.length; at++) {
      const letter = arg.charAt(at)
      if (WITH_ARGUMENT.includes(letter)) {
        const value = at + 1 < arg.length ? arg.slice(at + 1) : args[++i]
        if (value === undefined) return wrong(`corosync: option requires an argument -- '${letter}'\n${USAGE}`)
        if (letter === 'P') options.priority = value
        else if (Buffer.byteLength(value) >= PATH_BYTES_MAX) {
          return wrong(letter === 'c' ? 'Config file path too long.' : 'Lock file path too long.')
        } else if (letter === 'c') options.configFile = value
        else options.lockFile = value
        break
      }
      if (!WITHOUT_ARGUMENT.includes(letter)) return wrong(`corosync: invalid option -- '${letter}'\n${USAGE}`)
      if (letter === 'v') {
        if (!options.test) return { kind: 'version' }
        options.verbose = true
      } else if (letter === 'f') options.foreground = true
      else if (letter === 't') options.test = true
      else if (letter === 'p') options.schedRr = 'no'
      else if (letter === 'r') options.schedRr = 'yes'
      else options.moveToRootCgroup = 'no'
    }
  }
  return { kind: 'start', options }
}

function wrong(message: string): DaemonCommand {
  return { kind: 'wrong', message }
}
