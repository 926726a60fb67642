// How real tools behave as start, stop and monitor commands, so that simulated commands can behave the same.
// interop/tool-exit-codes compares the recorded entries with the programs (Redis 7.0, PostgreSQL 15, nginx 1.22,
// util-linux 2.38). The entries for containers follow Docker's CLI reference ("Running containers: Exit status",
// "docker container exec" and "docker container stop" at docs.docker.com) and Podman's manual pages (podman-run(1),
// podman-exec(1) and podman-stop(1) at docs.podman.io).

export const ACTIONS = ['start', 'stop', 'monitor'] as const
export type Action = (typeof ACTIONS)[number]

/** The workload runs while it is `busy`. The comment on each tool defines "busy" and "misconfigured". */
export type Condition = 'running' | 'stopped' | 'busy' | 'misconfiguredStopped' | 'misconfiguredRunning'

export interface Outcome {
  /** `hangs`: the command outlasts the manager's default timeout, unless the condition ends. */
  readonly exit: number | 'hangs'
  /**
   * When the workload starts or stops. `later`: possibly after the command has exited or was killed, and not while
   * the workload is busy or frozen.
   */
  readonly effect: 'at once' | 'later' | 'none'
  /** True if descendants of the command keep running, which the guard then tracks. */
  readonly leavesProcesses: boolean
  /** `assumed`: the documentation does not state the exit code. No documentation states `leavesProcesses`. */
  readonly source: 'recorded' | 'documented' | 'assumed'
}

export type Outcomes = Readonly<Record<Action, Outcome>>

export interface Tool {
  readonly commands: Readonly<Record<Action, string>>
  /** `frozen` (SIGSTOP) is listed where it differs from `busy`. */
  readonly outcomes: Readonly<Record<Condition, Outcomes>> & { readonly frozen?: Outcomes }
}

function outcomeFrom(source: Outcome['source']) {
  return (exit: Outcome['exit'], effect: Outcome['effect'] = 'none', leaves?: 'processes'): Outcome => ({
    exit,
    effect,
    leavesProcesses: leaves !== undefined,
    source,
  })
}

const recorded = outcomeFrom('recorded')
const documented = outcomeFrom('documented')
const assumed = outcomeFrom('assumed')

/**
 * Busy: a script runs, so Redis replies with errors. Misconfigured: its file has an unknown directive.
 * A second server detaches before it finds its port in use, so its start exits with 0.
 */
function redis(client: string, errorReplyCode: number): Tool {
  return {
    commands: {
      start: 'redis-server /srv/redis.conf --daemonize yes',
      stop: `${client} shutdown`,
      monitor: `${client} ping`,
    },
    outcomes: {
      running: { start: recorded(0), stop: recorded(0, 'at once'), monitor: recorded(0) },
      stopped: { start: recorded(0, 'later', 'processes'), stop: recorded(1), monitor: recorded(1) },
      busy: { start: recorded(0), stop: recorded(errorReplyCode), monitor: recorded(errorReplyCode) },
      frozen: { start: recorded(0), stop: recorded('hangs', 'later'), monitor: recorded('hangs') },
      misconfiguredStopped: { start: recorded(1), stop: recorded(1), monitor: recorded(1) },
      misconfiguredRunning: { start: recorded(1), stop: recorded(0, 'at once'), monitor: recorded(0) },
    },
  }
}

/**
 * Busy: the server is frozen; the stop exits with 1 after 60 s. Misconfigured: the data directory is missing from its
 * path, as when a disk is not mounted. The status is then 4, whether or not the server runs.
 */
const PG_CTL: Tool = {
  commands: {
    start: 'pg_ctl -D /srv/db/data -l /srv/db/log start',
    stop: 'pg_ctl -D /srv/db/data stop',
    monitor: 'pg_ctl -D /srv/db/data status',
  },
  outcomes: {
    running: { start: recorded(1), stop: recorded(0, 'at once'), monitor: recorded(0) },
    stopped: { start: recorded(0, 'at once', 'processes'), stop: recorded(1), monitor: recorded(3) },
    busy: { start: recorded(1), stop: recorded('hangs', 'later'), monitor: recorded(0) },
    misconfiguredStopped: { start: recorded(1), stop: recorded(1), monitor: recorded(4) },
    misconfiguredRunning: { start: recorded(1), stop: recorded(1), monitor: recorded(4) },
  },
}

/**
 * Busy: the server is frozen. Misconfigured: its file has an unknown directive, and the stop parses that file too.
 * nginx has no status command.
 */
const NGINX: Tool = {
  commands: {
    start: 'nginx -c /srv/nginx.conf',
    stop: 'nginx -c /srv/nginx.conf -s stop',
    monitor: 'pgrep -x nginx',
  },
  outcomes: {
    running: { start: recorded(1), stop: recorded(0, 'later'), monitor: recorded(0) },
    stopped: { start: recorded(0, 'at once', 'processes'), stop: recorded(1), monitor: recorded(1) },
    busy: { start: recorded(1), stop: recorded(0, 'later'), monitor: recorded(0) },
    misconfiguredStopped: { start: recorded(1), stop: recorded(1), monitor: recorded(1) },
    misconfiguredRunning: { start: recorded(1), stop: recorded(1), monitor: recorded(0) },
  },
}

/** Busy: a process uses the file system. Misconfigured: the device is missing from its path. */
const MOUNT: Tool = {
  commands: { start: 'mount /srv/device /srv/files', stop: 'umount /srv/files', monitor: 'mountpoint -q /srv/files' },
  outcomes: {
    running: { start: recorded(32), stop: recorded(0, 'at once'), monitor: recorded(0) },
    stopped: { start: recorded(0, 'at once'), stop: recorded(32), monitor: recorded(32) },
    busy: { start: recorded(32), stop: recorded(32), monitor: recorded(0) },
    misconfiguredStopped: { start: recorded(32), stop: recorded(32), monitor: recorded(32) },
    misconfiguredRunning: { start: recorded(32), stop: recorded(0, 'at once'), monitor: recorded(0) },
  },
}

/** With --rm, a stopped container is also missing. A second start fails, because the name is in use. */
function containerCommands(engine: string): Tool['commands'] {
  return {
    start: `${engine} run --detach --rm --name cache redis`,
    stop: `${engine} stop cache`,
    monitor: `${engine} exec cache redis-cli ping`,
  }
}

/** Busy: the workload is frozen, and the stop kills it after 10 s. Misconfigured: the engine is unreachable. */
const DOCKER: Tool = {
  commands: containerCommands('docker'),
  outcomes: {
    running: { start: documented(125), stop: assumed(0, 'at once'), monitor: assumed(0) },
    stopped: { start: assumed(0, 'at once'), stop: assumed(1), monitor: assumed(1) },
    busy: { start: documented(125), stop: assumed(0, 'at once'), monitor: assumed('hangs') },
    misconfiguredStopped: { start: documented(125), stop: assumed(1), monitor: assumed(1) },
    misconfiguredRunning: { start: documented(125), stop: assumed(1), monitor: assumed(1) },
  },
}

/**
 * Busy: as for Docker. Misconfigured: Podman cannot read its configuration. A local Podman has no daemon, so conmon
 * and the container descend from the start command. Without --rm, `exec` on a container that exists but does not run
 * exits with 255, and `stop` with 0 (Podman 4.3).
 */
const PODMAN: Tool = {
  commands: containerCommands('podman'),
  outcomes: {
    running: { start: documented(125), stop: assumed(0, 'at once'), monitor: documented(0) },
    stopped: { start: assumed(0, 'at once', 'processes'), stop: assumed(125), monitor: assumed(125) },
    busy: { start: documented(125), stop: assumed(0, 'at once'), monitor: assumed('hangs') },
    misconfiguredStopped: { start: documented(125), stop: assumed(125), monitor: documented(125) },
    misconfiguredRunning: { start: documented(125), stop: assumed(125), monitor: documented(125) },
  },
}

export const TOOLS = {
  'redis-cli': redis('redis-cli', 0),
  'redis-cli -e': redis('redis-cli -e', 1),
  pg_ctl: PG_CTL,
  nginx: NGINX,
  mount: MOUNT,
  docker: DOCKER,
  podman: PODMAN,
} satisfies Record<string, Tool>

export type ToolName = keyof typeof TOOLS
