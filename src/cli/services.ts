// corosync-services: lists and uses locks, maps and queues, waits for readiness, and runs the coordination server
// (docs/reference/coordination.md). In: options. Out: a list as text or JSON; an exit status.

import { escapeControls, printableJson } from '../base/printable.js'
import { SHARED_GROUP_PREFIX } from '../engine/services/cpg/shared-groups.js'
import type { Cluster } from '../library/cluster.js'
import { connect } from '../library/connect.js'
import { HAND_OVER_MS } from '../library/core/departure.js'
import { nodesInWords } from '../library/core/members.js'
import { isMisspelling } from '../library/core/nearest-option.js'
import { userOrGroup } from '../runtime/executive/host.js'
import type { LogRecord } from '../runtime/log/record.js'
import { getopt, wholeNumber } from './getopt.js'
import { doubtLines, onlyNamed, overviewLines, storageLines } from './services/lines.js'
import { durationOption, type OptionValues, SERVICES_PROGRAM as PROGRAM } from './services/options.js'
import { overviewOf } from './services/overview.js'
import { waitUntilReady } from './services/ready.js'
import { serve } from './services/serve.js'
import { isShellCommand, runShellCommand, SHELL_COMMAND_NAMES } from './services/shell-commands.js'
import { backupCommand } from './services-backup.js'
import { Failure, statusOf, type Terminal } from './tool.js'

const SERVE = 'serve'
/** The default socket permissions: read and write for the owner and the group. */
const SOCKET_MODE = '660'
/** The largest valid group id: chown treats 0xffffffff as "no change". */
const GID_MAX = 0xffff_fffe
const MS_PER_S = 1000
const READY_S = 60

const USAGE = `usage: ${PROGRAM} [--json] [NAME]   list locks, maps, queues and other shared state: all, or only NAME
       ${PROGRAM} --ready           wait until this node has the state and another node may stop
       ${PROGRAM} --force-recovery  continue without missing nodes; writes that only they have are lost
       ${PROGRAM} backup FILE       write the state of all services to one file, while they run
       ${PROGRAM} restore FILE      write that file to the empty state directory of a stopped node
       ${PROGRAM} serve [options]   run the coordination server of this host until SIGTERM

       ${PROGRAM} lock NAME -- COMMAND...     run a command while holding a lock
       ${PROGRAM} elect NAME -- COMMAND...    run a command while being the leader
       ${PROGRAM} get MAP KEY                 print a value
       ${PROGRAM} set MAP KEY [VALUE]         store a value, or standard input
       ${PROGRAM} delete MAP KEY              delete an entry
       ${PROGRAM} watch MAP [PREFIX]          print the entries, and then each change
       ${PROGRAM} put QUEUE [VALUE]           add a job, and print its id
       ${PROGRAM} take QUEUE [-- COMMAND...]  print a job, or pass it to a command's standard input

options of lock, elect and take:
  -w, --timeout SECONDS         how long to wait (no limit)
  -n, --nonblock                do not wait
  -E, --conflict-exit-code N    the exit status if the wait times out (1; take: 2)
  -k, --kill-after SECONDS      the time from SIGTERM to SIGKILL, within the lease (1)
  -s, --shared                  lock: acquire the lock in shared mode
  The command gets COROSYNC_FENCING_TOKEN, or COROSYNC_JOB_ID and COROSYNC_JOB_ATTEMPTS.

options of get, set, delete, watch, put and take:
  --json                        VALUE is JSON instead of text, and the output is JSON
  --bytes                       get, set, put, take: do not convert the value
  --local                       get: read this node's copy, even without a majority
  --ttl SECONDS                 set: the entry expires after this time
  --after-revision N            watch: resume after this revision
  --require-quorum              watch: fail when this node loses the majority
  --delay SECONDS               put: deliver the job after this time
  --max-attempts N              put: make the job a dead letter after N deliveries
  --deduplication-id ID         put: add nothing if the queue remembers this id

options of --ready:
  --timeout SECONDS     how long to wait (${READY_S})

options of serve:
  --socket PATH         the socket for clients (/run/corosync-services.sock)
  --mode MODE           the permissions of the socket (${SOCKET_MODE})
  --group GROUP         the group of the socket, by name or number (the server's group)
                        the availability manager also requires root, the server's user, or a uidgid entry
  --state-dir DIR       where to store the state (the daemon's state directory)
  --memory-only         keep the state in memory only
  --hand-over SECONDS   time limit for handing over the state on SIGTERM (${HAND_OVER_MS / MS_PER_S})

options of restore:
  -c, --config PATH     the corosync.conf that names the node and its state directory
  --state-dir DIR       the state directory, as for serve
  --cluster-name NAME   with --node-id and --state-dir, for a node without a corosync.conf
  --node-id ID

exit status: 0; 1 after an error, or if the list may be out of date; 2 if --ready timed out,
  or if there is no such key or no job
with a COMMAND: its status; 124 if it was stopped because the lock or job was lost; 125 after an error;
  126 if it cannot be run; 127 if it was not found`

export function servicesTool(args: readonly string[], terminal: Terminal): Promise<number> {
  return statusOf(run(args, terminal), terminal)
}

async function run(args: readonly string[], terminal: Terminal): Promise<number> {
  if (args[0] === 'backup' || args[0] === 'restore') {
    await backupCommand(args[0], args.slice(1), USAGE, terminal)
    return 0
  }
  const isServing = args[0] === SERVE
  const commandLine = getopt(PROGRAM, isServing ? args.slice(1) : args, {
    short: 'h',
    long: isServing
      ? { help: 'h', 'memory-only': 'memory-only' }
      : { help: 'h', json: 'json', 'force-recovery': 'force-recovery', begin: 'begin', ready: 'ready' },
    longWithArgument: isServing ? ['socket', 'mode', 'group', 'state-dir', 'hand-over'] : ['timeout'],
  })
  const [first, second] = commandLine.operands
  // A single word is a name to list, even if it is also a command.
  if (!isServing && second !== undefined && isShellCommand(first)) return runShellCommand(first, args, USAGE, terminal)
  const meant = isServing || first === undefined ? undefined : meantCommand(first)
  if (meant !== undefined && second !== undefined) throw misuse(`unknown command '${first}'; did you mean '${meant}'?`)
  const options = new Map<string, string>()
  for (const { name, value } of commandLine.options) {
    if (name === '?') throw new Failure(`${value}\n${USAGE}`)
    if (name === 'h') {
      terminal.out(USAGE)
      return 0
    }
    options.set(name, value)
  }
  const [name, extra] = isServing ? [undefined, ...commandLine.operands] : commandLine.operands
  if (extra !== undefined) throw misuse(`unexpected argument: '${extra}'`)
  if (options.has('timeout') && !options.has('ready')) throw misuse('--timeout needs --ready')
  // --begin is the deprecated name of --force-recovery.
  const commands = ['force-recovery', 'begin', 'ready', 'json'].filter(command => options.has(command))
  const [command = 'json'] = commands
  if (command !== 'json' && (commands.length > 1 || name !== undefined))
    throw misuse(`--${command} cannot be combined with other arguments`)

  if (isServing) await runServer(options, terminal)
  else if (command === 'ready') await waitUntilReady(durationOption(options, 'timeout') ?? READY_S * MS_PER_S, terminal)
  else {
    const cluster = await connect()
    const work =
      command === 'json' ? list(cluster, name, options.has('json'), terminal) : forceRecovery(cluster, terminal)
    await work.finally(() => cluster.close())
  }
  return 0
}

function meantCommand(word: string): string | undefined {
  const names = [SERVE, 'backup', 'restore', ...SHELL_COMMAND_NAMES]
  return names.includes(word) ? undefined : names.find(name => isMisspelling(word, name))
}

function misuse(message: string): Failure {
  return new Failure(`${PROGRAM}: ${message}\n${USAGE}`)
}

function groupIdOf(group: string | undefined): number | undefined {
  if (group === undefined) return undefined
  const gid = /^\d+$/.test(group) ? wholeNumber(group, 0, GID_MAX) : userOrGroup('group', group)
  if (gid !== undefined) return gid
  throw new Failure(`${PROGRAM}: --group: there is no group '${escapeControls(group)}' on this host`)
}

async function runServer(options: OptionValues, terminal: Terminal): Promise<void> {
  const mode = options.get('mode') ?? SOCKET_MODE
  if (!/^[0-7]{3,4}$/.test(mode))
    throw new Failure(`${PROGRAM}: --mode must be an octal mode such as ${SOCKET_MODE}, not '${mode}'`)
  const gid = groupIdOf(options.get('group'))
  const chosen = options.get('state-dir')
  if (chosen === '') throw new Failure(`${PROGRAM}: --state-dir must not be empty`)
  if (chosen !== undefined && options.has('memory-only')) throw misuse('--state-dir contradicts --memory-only')
  const stateDir = options.has('memory-only') ? '' : chosen
  const log = ({ level, message }: LogRecord): void => terminal.err(`${PROGRAM}: ${level}: ${message}`)
  const cluster = await connect({ log, handOverMs: durationOption(options, 'hand-over') ?? HAND_OVER_MS })
  try {
    await serve(cluster, { socket: options.get('socket'), mode: Number.parseInt(mode, 8), gid, stateDir }, terminal)
  } finally {
    await cluster.close()
  }
}

async function forceRecovery(cluster: Cluster, terminal: Terminal): Promise<void> {
  // Without a local replica, the recovered state would be lost when this tool exits.
  const keepers = new Map<string, number[]>()
  for (const { group, nodeId } of await cluster.cpg.processes()) {
    if (group.startsWith(SHARED_GROUP_PREFIX)) keepers.set(group, [...(keepers.get(group) ?? []), nodeId])
  }
  for (const [group, nodes] of keepers) {
    if (nodes.includes(cluster.nodeId)) continue
    const words = `no process on this node holds a replica of ${group.slice(SHARED_GROUP_PREFIX.length)}`
    throw new Failure(`${PROGRAM}: ${words}: run this on ${nodesInWords([...new Set(nodes)])}`)
  }
  const begun = await cluster.forceRecovery()
  for (const service of begun) terminal.out(`${service}: continuing without the missing nodes`)
  if (begun.length === 0) terminal.out('no service is waiting for missing nodes')
}

async function list(cluster: Cluster, name: string | undefined, json: boolean, terminal: Terminal): Promise<void> {
  const overview = onlyNamed(await overviewOf(cluster), name)
  const services = await cluster.serviceStatus()
  if (json) terminal.out(printableJson({ schema: 'corosync-services/1', ...overview, services }, 2))
  else {
    for (const line of overviewLines(overview, name)) terminal.out(escapeControls(line))
    if (name === undefined) for (const line of storageLines(services)) terminal.out(escapeControls(line))
  }
  const doubts = doubtLines(overview.uncertain).map(line => `${PROGRAM}: ${escapeControls(line)}`)
  if (doubts.length > 0) throw new Failure(doubts.join('\n'))
}
