// How the guard is started. Under the packaged systemd unit it gets a scope of its own, so that it and the components
// outlive the daemon's cgroup and do not share its limits. In: the environment. Out: a command line, and its stdio.

import type { ChildProcess } from 'node:child_process'
import { resolve } from 'node:path'
import { type Host, perHost } from '../host/host.js'

/** The environment variable that names the daemon's systemd unit. Only the packaged unit file sets it. */
const SCOPE_VARIABLE = 'COROSYNC_AMF_SYSTEMD_UNIT'
const SYSTEMD_RUN = '/usr/bin/systemd-run'
const SCOPE_MS = 10_000
/** The guard needs little memory. */
const FLAGS = ['--max-old-space-size=32', '--max-semi-space-size=1', '--no-warnings']

/** The systemd-run arguments that create a working scope. Empty if no scope could be created. */
function findScope(host: Host, unit: string): readonly string[] {
  // At shutdown, the scope is stopped after the daemon, which stops the components in order.
  const properties = [`Before=${unit}`, 'After=network-online.target', 'TasksMax=infinity', 'Delegate=yes']
  const common = ['--scope', '--quiet', '--collect', '--description=Components of the corosync availability manager']
  let reason = ''
  // Retry without OOMPolicy. A systemd that does not support it for scopes does not stop them after an OOM kill.
  for (const more of [['OOMPolicy=continue'], []]) {
    const words = [...common, ...[...properties, ...more].map(property => `--property=${property}`)]
    const { status, stderr, error } = host.spawnSync(SYSTEMD_RUN, [...words, '/bin/true'], {
      env: {},
      timeout: SCOPE_MS,
    })
    if (status === 0) return words
    reason = error?.message ?? `${stderr}`.trim()
    if (error !== undefined) break
  }
  host.print(`corosync-amf: components share the limits of ${unit}, because systemd-run has failed: ${reason}`)
  return []
}

const scopeOf = perHost(host => findScope(host, host.env[SCOPE_VARIABLE]!))

/**
 * Starts the guard. `mayUseScope`: false after a guard failed to start in a scope. Messages go to stdin, reports come
 * on descriptor 3.
 */
export function launchGuard(host: Host, mayUseScope: boolean): ChildProcess {
  const unit = host.env[SCOPE_VARIABLE] || undefined
  const program = host.packageFile('bin/guard-program.js')
  const guard = [host.execPath, ...host.inheritedNodeFlags(), ...FLAGS, program, `${host.pid}`]
  const scope = unit === undefined ? [] : scopeOf(host)
  const name = `corosync-amf-${host.pid}-${host.timeOfDayMs().toString(36)}`
  const [path, ...words] =
    mayUseScope && scope.length > 0 ? [SYSTEMD_RUN, ...scope, `--unit=${name}`, '--', ...guard, name] : guard
  // The agent and the guard must use the same fallback folders for run records.
  const env = { TMPDIR: resolve(host.tmpdir()) }
  // Use a separate process group, so that signals to the agent's group miss the guard. The systemd unit discards
  // stderr.
  return host.spawn(path!, words, { cwd: '/', env, stdio: ['pipe', 1, unit ? 1 : 2, 'pipe'], detached: true })
}
