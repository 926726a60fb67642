// Starts and kills commands in the guard. In: commands. Out: process ids and outcomes.

import type { ChildProcess, StdioOptions } from 'node:child_process'
import { constants } from 'node:os'
import { secretsOfCommand } from '../../../engine/config/amf/secrets.js'
import { type Host, type OutputPipe, perHost } from '../host/host.js'
import type { ProcessFamily } from '../processes/process-family.js'
import { ProcessSupervisor } from '../processes/process-supervisor.js'
import type { ProcessOutcome } from '../processes/process-table.js'
import type { GuardedCommand } from './guard-messages.js'
import { followOutput, logFromGuard } from './guard-output.js'

/** How long to wait for killed processes to exit. */
const KILLED_MS = 1000

export interface SpawnedGroup {
  /** Undefined if the command could not be started. */
  readonly family: ProcessFamily | undefined
  readonly ended: Promise<ProcessOutcome>
  /** The last lines of the command's output so far. */
  output(): string
}

export function notStarted(reason: string): SpawnedGroup {
  return { family: undefined, ended: Promise.resolve(reason), output: () => '' }
}

/** Opens an operating system pipe. Returns undefined where the C library cannot be called. */
function realPipe(host: Host): OutputPipe | undefined {
  try {
    return host.native.openPipe()
  } catch {
    return undefined
  }
}

/** Sends SIGKILL. Resolves with the reason if a process is still running after KILLED_MS. */
export async function killFamilies(families: Iterable<ProcessFamily>): Promise<string | undefined> {
  const results = await Promise.all([...families].map(async family => ((await family.kill(KILLED_MS)) ? [] : [family])))
  const left = results.flat()[0]?.identity
  return left && `process ${(left.roots?.[0] ?? left).pid} or one of its descendants still runs after SIGKILL`
}

export class GuardProcesses {
  readonly #host: Host
  readonly #usualPriority: number
  /** The standard output and error of the commands that have no spare readers. */
  readonly #outputPipes = new WeakMap<ProcessFamily, readonly (OutputPipe | undefined)[]>()
  readonly supervisor: ProcessSupervisor
  /** The secrets of the agent's model. */
  secrets: readonly string[] = []

  constructor(host: Host) {
    this.#host = host
    this.#usualPriority = host.getPriority()
    this.supervisor = new ProcessSupervisor(host, line => logFromGuard(host, line))
  }

  /** Starts a command in its own session; never throws. Its output is merged with the agent's. */
  spawnGroup(command: GuardedCommand): SpawnedGroup {
    const { path, arguments: words, environment, input, isQuiet } = asItsUser(command)
    const pipes = [realPipe(this.#host), realPipe(this.#host)]
    this.prioritize(this.#usualPriority)
    try {
      // Another user may then open its /dev/stdout. The pipes have no name that other processes could reach.
      for (const pipe of pipes)
        if (pipe !== undefined && command.user !== undefined) this.#host.files.fchmodSync(pipe.writeFd, 0o666)
      const stdio: StdioOptions = [
        input === undefined ? 'ignore' : 'pipe',
        ...pipes.map(pipe => pipe?.writeFd ?? 'pipe'),
      ]
      const { child, family } = this.supervisor.spawn(
        marks => this.#host.spawn(path, words, { cwd: '/', env: { ...environment, ...marks }, stdio, detached: true }),
        isQuiet,
      )
      if (family !== undefined && !isQuiet) this.#outputPipes.set(family, pipes)
      child.stdin?.on('error', () => {}).end(input)
      const output = followOutput(
        this.#host,
        [pipes[0]?.reader ?? child.stdout, pipes[1]?.reader ?? child.stderr],
        isQuiet !== true,
        [...this.secrets, ...secretsOfCommand(command)],
      )
      const ended = new Promise<ProcessOutcome>(resolve => {
        child.on('error', ({ message }) => resolve(message))
        // The final output is read in the next turn of the event loop. A descendant may keep the pipes open forever.
        child.on('exit', (code, signal) =>
          this.#host.setImmediate(() => this.#host.setImmediate(() => resolve(code ?? `ended by ${signal}`))),
        )
      })
      return { family, ended, output }
    } catch (error) {
      for (const pipe of pipes) pipe?.reader.destroy()
      // Node.js throws most errors, such as ETXTBSY, and emits only a few.
      return notStarted((error as Error).message)
    } finally {
      for (const pipe of pipes) if (pipe !== undefined) this.#host.files.closeSync(pipe.writeFd)
      this.prioritize()
    }
  }

  /** Lets a command that this guard has started write its output even after the guard is killed. Never throws. */
  keepOutputOpen(family: ProcessFamily): void {
    const warn = ({ message }: Error): void =>
      logFromGuard(this.#host, `process ${family.pid} cannot write its output if this guard is killed: ${message}`)
    this.prioritize(this.#usualPriority)
    try {
      for (const [i, pipe] of this.#outputPipes.get(family)?.entries() ?? []) {
        if (pipe?.reader.destroyed === false)
          this.supervisor.exempt(startSpareReader(this.#host, pipe, i + 1).on('error', warn))
      }
      this.#outputPipes.delete(family)
    } catch (error) {
      warn(error as Error)
    } finally {
      this.prioritize()
    }
  }

  /** Raises the guard's priority by default: it uses little CPU, and must not be starved by busy programs. */
  prioritize(priority: number = constants.priority.PRIORITY_HIGHEST): void {
    try {
      this.#host.setPriority(0, priority)
    } catch {
      // Without the privilege, the guard keeps the agent's priority.
    }
  }
}

export const guardProcessesOf = perHost(host => new GuardProcesses(host))

// Keeps the output of a command readable if the guard is killed, because a write to a pipe without a reader raises
// SIGPIPE. A shell process holds the pipe open, and reads it only when the guard no longer does. In: a pipe. Out: the
// same bytes on the guard's output, until the last writer has closed the pipe.

const READER_NAME = 'corosync-amf-output'
/** The pipe is opened again, because the guard's descriptor is non-blocking. Output that fails is discarded. */
const READ = `trap '' TERM INT HUP QUIT; read _; cat /proc/self/fd/3 || exec cat /proc/self/fd/3 >/dev/null`

function startSpareReader(host: Host, { reader, readFd }: OutputPipe, outputFd: number): ChildProcess {
  // As descriptor 0, the pipe would become blocking for the guard too.
  const child = host.spawn('/bin/sh', ['-c', READ, READER_NAME], {
    cwd: '/',
    env: {},
    stdio: ['pipe', outputFd, 'ignore', readFd],
    detached: true,
  })
  reader.once('close', () => child.stdin?.destroy())
  return child
}

// Runs a command as another user, with that user's groups. In: a command. Out: one that switches the user, and then
// replaces itself with the original. The child looks the user up, because a directory service may hang.

/** A failure ends with a signal, because any exit code of a monitor could mean "stopped". */
const SWITCH_USER = `
fail() { echo "cannot run as user $0: $1" >&2; kill -KILL $$; }
_entry=$(/usr/bin/getent passwd -- "$0") || fail "this host has no such user"
_rest=\${_entry#*:*:}; _uid=\${_rest%%:*}
_rest=\${_rest#*:}; _gid=\${_rest%%:*}
_rest=\${_rest#*:*:}
export USER="\${USER-\${_entry%%:*}}" LOGNAME="\${LOGNAME-\${_entry%%:*}}" HOME="\${HOME-\${_rest%%:*}}"
[ "$_uid" != "$(/usr/bin/id -u)" ] || exec "$@"
_switch="/usr/bin/setpriv --reuid=$_uid --regid=$_gid --init-groups --"
$_switch /bin/true || fail "that needs root, and setpriv of util-linux"
exec $_switch "$@"`

/** Variables that are set after the switch: they load code, or a shell drops them because of their names. */
const LATE_VARIABLE = /^(LD_|GCONV_PATH$|\d)|\W/

function asItsUser(command: GuardedCommand): GuardedCommand {
  if (command.user === undefined) return command
  const variables = Object.entries(command.environment)
  const late = variables.filter(([name]) => LATE_VARIABLE.test(name))
  // Any user can read arguments, so the values pass under other names, which `env -S` expands.
  const aliases = late.map((pair, i): [string, string] => [`COROSYNC_VARIABLE_${i}`, pair.join('=')])
  const settings = [...aliases.map(([alias]) => `-u ${alias}`), '--', ...aliases.map(([alias]) => `\${${alias}}`)]
  const prefix = late.length > 0 ? ['/usr/bin/env', '-S', settings.join(' ')] : []
  const words = [...prefix, command.path, ...command.arguments]
  return {
    ...command,
    path: '/bin/sh',
    arguments: ['-c', SWITCH_USER, command.user, ...words],
    environment: Object.fromEntries([...variables.filter(([name]) => !LATE_VARIABLE.test(name)), ...aliases]),
  }
}
