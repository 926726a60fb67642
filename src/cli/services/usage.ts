// The help of corosync-services. In: the name of a command, or none. Out: the help of that command alone, or of all.
// Commands of two words, such as `node add`, keep their details beside their code.

import { HAND_OVER_MS } from '../../connection/core/departure.js'
import { CREDENTIAL_OPTIONS, NODE_LIST_OPTIONS, SERVICES_PROGRAM as PROGRAM, UPDATE_OPTIONS } from './options.js'
import { SOCKET_MODE } from './serve-options.js'
import { TARGET_USAGE } from './target.js'

export const READY_S = 60
const MS_PER_S = 1000
const INDENT = ' '.repeat('usage: '.length)

const SYNOPSES = `${INDENT}${PROGRAM} [--json] [NAME]   list locks, maps, queues and other shared state: all, or only NAME
       ${PROGRAM} --ready           wait until this node has the state and a node may be restarted
       ${PROGRAM} --stopped         check that no server runs any more, before a restore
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

       each of these takes --json:
       ${PROGRAM} job list QUEUE              list the jobs and dead letters
       ${PROGRAM} job show QUEUE ID           show one, with its value and last error
       ${PROGRAM} job retry QUEUE ID          return a dead letter to its queue
       ${PROGRAM} job remove QUEUE ID         delete a job or dead letter
       ${PROGRAM} session list [NAME]         list the sessions: all, or the holders of NAME
       ${PROGRAM} session end ID              end one; its locks and jobs are released after its lease
       ${PROGRAM} key list MAP [PREFIX]       list the keys of a map
       ${PROGRAM} key count MAP [PREFIX]      print their number
       ${PROGRAM} key clear MAP PREFIX        delete the keys with a prefix, or with --all every key
       ${PROGRAM} node list                   list the standalone or embedded nodes
       ${PROGRAM} node add [ID] HOST          add a node, and print its settings
       ${PROGRAM} node replace OLD NEW        give a stopped node's id to the host NEW, and print its settings
       ${PROGRAM} node remove NODE,...        remove nodes, which may be down; NODE is an id or a host
       ${PROGRAM} node set-address NODE HOST  give a stopped node a new address
       ${PROGRAM} credential list             list the valid credentials, and who added each
       ${PROGRAM} credential add NAME FILE    create a credential, and write it to a new file
       ${PROGRAM} credential revoke NAME      revoke it on all nodes
       ${PROGRAM} credential update FILE...   change the servers or the CA in credential files`

/** A description that starts with names of commands applies only to those. */
const OWNERSHIP_OPTIONS = `  -w, --timeout SECONDS         how long to wait (no limit)
  -n, --nonblock                do not wait
  -E, --conflict-exit-code N    the exit status if the wait times out (1; take: 2)
  -k, --kill-after SECONDS      the time from SIGTERM to SIGKILL, within the lease (1)
  --lease SECONDS               on a node that listens: how long a killed holder keeps its lock or job (20)
  -s, --shared                  lock: acquire the lock in shared mode
  --stop-detached               lock, take: also stop the daemons of a command that exits by itself`

const DATA_OPTIONS = `  --json                        VALUE is JSON instead of text, and the output is JSON
  --bytes                       get, set, put, take: do not convert the value
  --local                       get: read this node's copy, even without a majority
  --ttl SECONDS                 set: the entry expires after this time
  --no-entries                  watch: print only the changes
  --after-revision N            watch: resume after this revision
  --require-quorum              watch: fail when this node loses the majority
  --delay SECONDS               put: deliver the job after this time
  --max-attempts N              put: make the job a dead letter after N deliveries
  --deduplication-id ID         put: add nothing if the queue remembers this id`

const READY_OPTIONS = `  --timeout SECONDS     how long to wait (${READY_S})`

const SERVE_OPTIONS = `  --socket PATH         the socket for clients (/run/corosync-services.sock)
  --mode MODE           the permissions of the socket (${SOCKET_MODE}); users in uidgid may also connect
  --group GROUP         the group of the socket, by name or number (the server's group)
                        the availability manager also requires root, the server's user, or a uidgid entry
  --state-dir DIR       where to store the state (the daemon's state directory)
  --memory-only         store nothing, and accept writes that are lost when all nodes stop
  --quota SIZE          the most data that all services may store, such as 256MiB (what fits the memory)
  --total-memory SIZE   the memory from which all limits for clients follow (that of the container or host)
  --hand-over SECONDS   time limit for handing over the state on SIGTERM (${HAND_OVER_MS / MS_PER_S})
  --listen HOST[:PORT]  also serve clients over TLS (port 5410)
  --advertise HOST[:PORT]
                        the address that clients learn, or 'none' (a host of this node in its certificate)
  --secrets-dir DIR     the folder 'node' of init, with the defaults of the next three
  --cert-file FILE, --key-file FILE
                        the server's certificate chain and its key
  --credentials-file FILE
                        the hashes of the first credentials
  --sessions            let clients of the socket open sessions, as those of --listen do
  --max-lease SECONDS   the longest lease of a session (30)`

const INIT_OPTIONS = `  --host HOST[:PORT]    a name or address at which clients reach a node; repeat it for each node
  --renew               issue a new server certificate, for the previous hosts and any --host`

const BACKUP_OPTIONS = `  --stopped-node DIR    read the state directory of a stopped node instead; it may lack the latest writes
                        DIR may also name a replaced state, such as .../maps/kept-1, even on a running node
  --diverged            write only this node's memory-only services that have diverged from the other nodes`

const RESTORE_OPTIONS = `  -c, --config PATH     the corosync.conf that names the node and its state directory
  --state-dir DIR       the state directory, as for serve
  --cluster-name NAME   with --node-id and --state-dir, for a node without a corosync.conf
  --node-id ID
  --revoke NAME,...     revoke these credentials, because a restore undoes the revocations since the backup
  --keep-credentials    revoke none; a backup with added credentials needs one of these two options
  --secrets-dir DIR, --credentials-file FILE
                        as for serve: also list, and allow to revoke, the credentials of init`

const COMMAND_STATUS = `with a COMMAND: its status; 124 if it was stopped because the lock or job was lost; 125 after an error;
  126 if it cannot be run; 127 if it was not found`

const USAGE = `usage: ${SYNOPSES.trimStart()}

Each command has its own --help.

${TARGET_USAGE}

options of lock, elect and take:
${OWNERSHIP_OPTIONS}
  The command gets COROSYNC_FENCING_TOKEN, or COROSYNC_JOB_ID and COROSYNC_JOB_ATTEMPTS.

options of get, set, delete, watch, put and take:
${DATA_OPTIONS}

options of --ready:
${READY_OPTIONS}

options of serve:
${SERVE_OPTIONS}

options of init:
${INIT_OPTIONS}

options of node list:
${NODE_LIST_OPTIONS}

options of credential add:
${CREDENTIAL_OPTIONS}

options of credential update:
${UPDATE_OPTIONS}

options of backup:
${BACKUP_OPTIONS}

options of restore:
${RESTORE_OPTIONS}

exit status: 0; 1 after an error, or if the list may be out of date; 2 if --ready timed out,
  if --stopped or --has-key does not hold, or if there is no such key, job or session
${COMMAND_STATUS}`

interface CommandHelp {
  readonly options?: readonly string[]
  readonly notes?: string
  /** It connects to no server. */
  readonly isLocal?: boolean
}

const HOLDER: CommandHelp = {
  options: [OWNERSHIP_OPTIONS],
  notes: `The command gets COROSYNC_FENCING_TOKEN.\nexit status ${COMMAND_STATUS}`,
}
const DATA: CommandHelp = { options: [DATA_OPTIONS] }
const GROUP: CommandHelp = { notes: 'Each of these has its own --help, and takes --json.' }

const COMMANDS: Readonly<Record<string, CommandHelp>> = {
  '--ready': { options: [READY_OPTIONS], notes: 'exit status: 0 if ready; 2 after the timeout; 1 after an error' },
  '--stopped': {
    notes:
      'exit status: 2 if a server accepts a connection; otherwise 0, even if some are unreachable; 1 after an error',
  },
  '--force-recovery': { notes: 'First make sure that the missing nodes stay down. Name one remaining node.' },
  '--versions': {},
  '--finalize-upgrade': {},
  backup: {
    options: [BACKUP_OPTIONS],
    notes:
      'The file has no keys, certificates or settings: also save the folder of init, or corosync.conf and authkey.',
  },
  restore: { options: [RESTORE_OPTIONS], isLocal: true },
  serve: { options: [SERVE_OPTIONS], isLocal: true },
  init: { options: [INIT_OPTIONS], isLocal: true },
  lock: HOLDER,
  elect: HOLDER,
  get: { ...DATA, notes: 'exit status: 0; 2 if there is no such key; 1 after an error' },
  set: DATA,
  delete: DATA,
  watch: DATA,
  put: DATA,
  take: {
    options: [OWNERSHIP_OPTIONS, DATA_OPTIONS],
    notes: `The command gets COROSYNC_JOB_ID and COROSYNC_JOB_ATTEMPTS.\nexit status ${COMMAND_STATUS}`,
  },
  job: GROUP,
  session: GROUP,
  key: GROUP,
  node: GROUP,
  credential: GROUP,
}

/** `command` is the first word of a command, or an option such as `--ready`. For any other, it returns all help. */
export function commandUsage(command: string | undefined): string {
  if (command === undefined || !Object.hasOwn(COMMANDS, command)) return USAGE
  const { options = [], notes, isLocal } = COMMANDS[command]!
  const synopses = SYNOPSES.match(new RegExp(`^${INDENT}${PROGRAM} ${command}\\s.*(\\n${INDENT} .*)*`, 'gm')) ?? []
  const lines = options.flatMap(text => optionLinesOf(command, text))
  return [
    `usage: ${synopses.join('\n').trimStart()}`,
    lines.length > 0 && `options:\n${lines.join('\n')}`,
    !isLocal && TARGET_USAGE,
    notes,
  ]
    .filter(Boolean)
    .join('\n\n')
}

function optionLinesOf(command: string, options: string): readonly string[] {
  return options.split('\n').flatMap(line => {
    const [prefix, names] = /(?<= {2})(\w+(?:, \w+)*): /.exec(line) ?? []
    if (prefix === undefined) return line
    return names!.split(', ').includes(command) ? line.replace(prefix, '') : []
  })
}
