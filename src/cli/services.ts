// corosync-services: lists and uses locks, maps and queues, waits for readiness, and runs the coordination server
// (docs/reference/voters.md). In: options. Out: a list as text or JSON; an exit status.

import { escapeControls, printableJson } from '../base/printable.js'
import { withDiskPool } from '../base/sys/disk-pool.js'
import { HAND_OVER_MS } from '../library/core/departure.js'
import { ArgumentError } from '../library/core/validation/arguments.js'
import { isMisspelling } from '../library/core/validation/nearest-option.js'
import { connect } from '../library/startup/connect.js'
import { getopt } from './getopt.js'
import { targetSettings } from './services/admin-connection.js'
import { administer, type ClusterAdministration } from './services/administration.js'
import { doubtLines, isEmptyOverview, onlyNamed, overviewLines, storageLines } from './services/lines.js'
import { CREDENTIAL_OPTIONS, durationOption, SERVICES_PROGRAM as PROGRAM, servicesFailure } from './services/options.js'
import { waitUntilReady } from './services/ready.js'
import { serve } from './services/serve.js'
import { parseServeOptions, SOCKET_MODE } from './services/serve-options.js'
import { isShellCommand, runShellCommand, SHELL_COMMAND_NAMES } from './services/shell-commands.js'
import { chooseTarget, splitTargetOptions, TARGET_USAGE, type Target } from './services/target.js'
import { finalizeCommand, pendingUpgradeLines, showVersions } from './services/upgrade.js'
import { backupCommand } from './services-backup.js'
import { Failure, statusOf, type Terminal } from './tool.js'

const SERVE = 'serve'
const ADMIN_NOUNS = ['node', 'credential', 'job', 'session', 'key']
const MS_PER_S = 1000
const READY_S = 60

const USAGE = `usage: ${PROGRAM} [--json] [NAME]   list locks, maps, queues and other shared state: all, or only NAME
       ${PROGRAM} --ready           wait until this node has the state and another node may stop
       ${PROGRAM} --force-recovery  continue without missing nodes; writes that only they have are lost
       ${PROGRAM} --versions        show the version of each node, and the feature level
       ${PROGRAM} --finalize-upgrade
                                           switch to the feature level of this release; this rules out a rollback
       ${PROGRAM} backup FILE       write the state of all services to one file, while they run
       ${PROGRAM} restore FILE      write that file to the empty state directory of a stopped node
                                           (for a standalone node: corosync-node --restore FILE)
       ${PROGRAM} serve [options]   run the coordination server of this host until SIGTERM
       ${PROGRAM} init DIR --host HOST[:PORT]...
                                           create the certificate, ring key and credentials of a new cluster

       ${PROGRAM} lock NAME -- COMMAND...     run a command while holding a lock
       ${PROGRAM} elect NAME -- COMMAND...    run a command while being the leader
       ${PROGRAM} get MAP KEY                 print a value
       ${PROGRAM} set MAP KEY [VALUE]         store a value, or standard input
       ${PROGRAM} delete MAP KEY              delete an entry
       ${PROGRAM} watch MAP [PREFIX]          print the entries, and then each change
       ${PROGRAM} put QUEUE [VALUE]           add a job, and print its id
       ${PROGRAM} take QUEUE [-- COMMAND...]  print a job, or pass it to a command's standard input

       each of these has its own --help, and takes --json:
       ${PROGRAM} job list QUEUE              list the jobs and dead letters
       ${PROGRAM} job show QUEUE ID           show one, with its value and last error
       ${PROGRAM} job retry QUEUE ID          return a dead letter to its queue
       ${PROGRAM} job remove QUEUE ID         delete a job or dead letter
       ${PROGRAM} session list [NAME]         list the sessions: all, or the holders of NAME
       ${PROGRAM} session end ID              end one; its locks and jobs are released after its lease
       ${PROGRAM} key list MAP [PREFIX]       list the keys of a map
       ${PROGRAM} node list                   list the standalone or embedded nodes
       ${PROGRAM} node add ID HOST            add a node, before its first start
       ${PROGRAM} node remove ID,...          remove nodes, which may be down
       ${PROGRAM} node set-address ID HOST    give a stopped node a new address
       ${PROGRAM} credential list             list the valid credentials, and who added each
       ${PROGRAM} credential add NAME FILE    create a credential, and write it to a new file
       ${PROGRAM} credential revoke NAME      revoke it on all nodes

${TARGET_USAGE}

options of lock, elect and take:
  -w, --timeout SECONDS         how long to wait (no limit)
  -n, --nonblock                do not wait
  -E, --conflict-exit-code N    the exit status if the wait times out (1; take: 2)
  -k, --kill-after SECONDS      the time from SIGTERM to SIGKILL, within the lease (1)
  --lease SECONDS               on a node that listens: how long a killed holder keeps its lock or job (20)
  -s, --shared                  lock: acquire the lock in shared mode
  --stop-detached               lock, take: also stop the daemons of a command that exits by itself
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
  --mode MODE           the permissions of the socket (${SOCKET_MODE}); users in uidgid may also connect
  --group GROUP         the group of the socket, by name or number (the server's group)
                        the availability manager also requires root, the server's user, or a uidgid entry
  --state-dir DIR       where to store the state (the daemon's state directory)
  --memory-only         keep the state in memory only
  --quota SIZE          the most data that all services may store, such as 256MiB (what fits the memory)
  --total-memory SIZE   the memory from which all limits for clients follow (that of the container or host)
  --hand-over SECONDS   time limit for handing over the state on SIGTERM (${HAND_OVER_MS / MS_PER_S})
  --listen HOST[:PORT]  also serve clients over TLS (port 5410)
  --secrets-dir DIR     the folder 'node' of init, with the defaults of the next three
  --cert-file FILE, --key-file FILE
                        the server's certificate chain and its key
  --credentials-file FILE
                        the hashes of the first credentials
  --sessions            let clients of the socket open sessions, as those of --listen do
  --max-lease SECONDS   the longest lease of a session (30)

options of init:
  --host HOST[:PORT]    a name or address at which clients reach a node; repeat it for each node
  --renew               issue a new server certificate, for the previous hosts and any --host

options of credential add:
${CREDENTIAL_OPTIONS}

options of backup:
  --stopped-node DIR    read the state directory of a stopped node instead; it may lack the latest writes
                        DIR may also name a replaced state, such as .../maps/kept-1, even on a running node
  --diverged            write only this node's memory-only services that have diverged from the other nodes

options of restore:
  -c, --config PATH     the corosync.conf that names the node and its state directory
  --state-dir DIR       the state directory, as for serve
  --cluster-name NAME   with --node-id and --state-dir, for a node without a corosync.conf
  --node-id ID

exit status: 0; 1 after an error, or if the list may be out of date; 2 if --ready timed out,
  or if there is no such key, job or session
with a COMMAND: its status; 124 if it was stopped because the lock or job was lost; 125 after an error;
  126 if it cannot be run; 127 if it was not found`

export function servicesTool(args: readonly string[], terminal: Terminal): Promise<number> {
  const { args: others, given } = splitTargetOptions(args)
  const running = run(others, given, terminal).catch(error => {
    throw error instanceof ArgumentError ? servicesFailure(error.message) : error
  })
  return statusOf(running, terminal)
}

async function run(args: readonly string[], given: Target | undefined, terminal: Terminal): Promise<number> {
  // Alone or with --json, it is a name to list.
  const isInit = args[0] === 'init' && args.slice(1).some(arg => arg !== '--json')
  if (given !== undefined && (isInit || args[0] === SERVE || args[0] === 'restore'))
    throw misuse(`${args[0]} connects to no server, and takes neither --server nor --credential-file`)
  if (args[0] === 'backup' || args[0] === 'restore') {
    await backupCommand(args[0], args.slice(1), USAGE, terminal, given)
    return 0
  }
  if (isInit) {
    const { initCommand } = await import('./services/init.js')
    initCommand(args.slice(1), USAGE, terminal)
    return 0
  }
  if (args[0] === SERVE) {
    await runServer(args.slice(1), terminal)
    return 0
  }
  const commandLine = getopt(PROGRAM, args, {
    short: 'h',
    long: {
      help: 'h',
      json: 'json',
      'force-recovery': 'force-recovery',
      begin: 'begin',
      ready: 'ready',
      versions: 'versions',
      'finalize-upgrade': 'finalize-upgrade',
    },
    longWithArgument: ['timeout'],
  })
  const [first, second] = commandLine.operands
  // A single word is a name to list, even if it is also a command.
  if (second !== undefined && isShellCommand(first)) return runShellCommand(first, args, given, USAGE, terminal)
  if (second !== undefined && ADMIN_NOUNS.includes(first!)) {
    const { runAdminCommand } = await import('./services/admin-commands.js')
    await runAdminCommand(commandLine.operands, args, given, terminal)
    return 0
  }
  const meant = first === undefined ? undefined : meantCommand(first)
  const isListing = second === undefined && commandLine.options.every(({ name }) => name !== '?')
  if (meant !== undefined && !isListing) throw misuse(`unknown command '${first}'; did you mean '${meant}'?`)
  const options = new Map<string, string>()
  for (const { name, value } of commandLine.options) {
    if (name === '?') throw new Failure(`${value}\n${USAGE}`)
    if (name === 'h') {
      terminal.out(USAGE)
      return 0
    }
    options.set(name, value)
  }
  if (second !== undefined) throw misuse(`unexpected argument: '${second}'`)
  if (options.has('timeout') && !options.has('ready')) throw misuse('--timeout needs --ready')
  // --begin is the deprecated name of --force-recovery.
  const commands = ['force-recovery', 'begin', 'finalize-upgrade', 'versions', 'ready', 'json'].filter(command =>
    options.has(command),
  )
  const [command = 'json'] = commands
  if (command !== 'json' && (commands.length > 1 || first !== undefined))
    throw misuse(`--${command} cannot be combined with other arguments`)

  const target = chooseTarget(given)
  if (command === 'ready')
    await waitUntilReady(target, durationOption(options, 'timeout') ?? READY_S * MS_PER_S, terminal)
  else if (command === 'versions') await administer(target, cluster => showVersions(cluster, terminal))
  else if (command === 'finalize-upgrade') await administer(target, cluster => finalizeCommand(cluster, terminal))
  else if (command !== 'json') await forceRecovery(target, terminal)
  else {
    let isFound = false
    try {
      isFound = await administer(target, cluster => list(cluster, first, options.has('json'), terminal))
    } finally {
      // Only a hint: scripts may list a lock named 'server', whether or not it is held.
      if (!isFound && args.length === 1 && first !== undefined) hintAtCommand(first, terminal)
    }
  }
  return 0
}

function hintAtCommand(word: string, terminal: Terminal): void {
  const meant = meantCommand(word)
  const taken = `${PROGRAM}: '${escapeControls(word)}' was taken as a name to list`
  if (meant !== undefined) terminal.err(`${taken}; did you mean the command '${meant}'?`)
  else if (isShellCommand(word) || word === 'init' || ADMIN_NOUNS.includes(word))
    terminal.err(`${taken}; the command '${word}' needs arguments, see --help`)
  else terminal.err(`${taken}; omit it to list everything, or see --help for the commands`)
}

function meantCommand(word: string): string | undefined {
  const names = [SERVE, 'init', 'backup', 'restore', ...SHELL_COMMAND_NAMES, ...ADMIN_NOUNS]
  return names.includes(word) ? undefined : names.find(name => isMisspelling(word, name))
}

function misuse(message: string): Failure {
  return new Failure(`${PROGRAM}: ${escapeControls(message)}\n${USAGE}`)
}

async function runServer(args: readonly string[], terminal: Terminal): Promise<void> {
  const options = parseServeOptions(args, USAGE)
  if (options === 'help') return terminal.out(USAGE)
  const { ServerLog } = await import('./services/server-log.js')
  const log = new ServerLog(line => terminal.err(line), process.env.COROSYNC_LOGGED_BY_DAEMON === undefined)
  await withDiskPool(async () => {
    const cluster = await connect({ log: log.record, handOverMs: options.handOverMs ?? HAND_OVER_MS })
    try {
      await serve(cluster, options, terminal, log)
    } finally {
      await cluster.close()
    }
  })
}

async function forceRecovery(target: Target | undefined, terminal: Terminal): Promise<void> {
  // The servers may be in different partitions, of which only one may continue.
  if (target !== undefined && (await targetSettings(target)).servers.length > 1)
    throw servicesFailure('--force-recovery needs exactly one --server: a node that is to continue')
  const { services, advice, omitted } = await administer(target, cluster => cluster.forceRecovery())
  for (const service of services) terminal.out(`${service}: continuing without the missing nodes`)
  if (services.length === 0) terminal.out('no service is waiting for missing nodes')
  if (advice !== undefined) terminal.out(advice)
  if (omitted?.includes('amf'))
    terminal.out(
      'this omits the availability manager: to use it or to remove nodes, repeat this on that node with --server SOCKET',
    )
}

/** Returns false if there is nothing to list. */
async function list(
  cluster: ClusterAdministration,
  name: string | undefined,
  json: boolean,
  terminal: Terminal,
): Promise<boolean> {
  const overview = onlyNamed(await cluster.overview(), name)
  const services = await cluster.serviceStatus()
  // `services` already reports a server that does not reply.
  const upgrade = await cluster.upgradeStatus().catch(() => [])
  if (json) terminal.out(printableJson({ schema: 'corosync-services/1', ...overview, services, upgrade }, 2))
  else {
    for (const line of overviewLines(overview, name)) terminal.out(escapeControls(line))
    if (name === undefined)
      for (const line of [...pendingUpgradeLines(upgrade), ...storageLines(services)])
        terminal.out(escapeControls(line))
  }
  const doubts = doubtLines(overview.uncertain).map(line => `${PROGRAM}: ${escapeControls(line)}`)
  if (doubts.length > 0) throw new Failure(doubts.join('\n'))
  return !isEmptyOverview(overview)
}
