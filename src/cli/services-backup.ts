// `corosync-services backup FILE` and `restore FILE` (docs/how-to/backup.md). In: the subcommand's arguments. Out:
// the backup file or this node's state directory, and a summary line.

import { join } from 'node:path'
import { REPLICATED_SERVICES } from '../base/service-traits.js'
import { withDiskPool } from '../base/sys/disk-pool.js'
import { U32_MAX } from '../connection/core/validation/arguments.js'
import { ALL_SERVICES } from '../coordination/service/service-status.js'
import { configurationModulePath, mainFilePath } from '../engine/config/default-files.js'
import { SECRET_FILES } from '../node/access/options.js'
import type { BackupInfo } from '../node/operations/backup.js'
import type { BackupOmissions } from '../node/operations/backup-calls.js'
import { backupStoppedNodeLazily } from '../node/startup/lazy-start.js'
import type { StartOptions } from '../node/startup/start.js'
import { uncoveredLine } from '../replication/uncovered.js'
import { HOST_FILES } from '../runtime/executive/host.js'
import { getopt, wholeNumber } from './getopt.js'
import { withoutPartialFiles } from './interruption.js'
import { credentialDecisionOf, validCredentialsText } from './restore-credentials.js'
import { restoredReplicaLines } from './restore-replicas.js'
import { administer } from './services/administration.js'
import { STATE_DIR_VARIABLE } from './services/state-directory.js'
import { chooseTarget, type Target } from './services/target.js'
import { Failure, type Terminal } from './tool.js'

const PROGRAM = 'corosync-services'
const RESTORE_OPTIONS = ['config', 'state-dir', 'cluster-name', 'node-id', 'revoke', 'secrets-dir', 'credentials-file']

type WrittenBackup = BackupInfo & Partial<BackupOmissions>

/** The thread pool starts faster than the workers that would otherwise make the disk calls. */
function writingFiles<Result>(command: () => Promise<Result>): Promise<Result> {
  return withDiskPool(() => withoutPartialFiles(command))
}

/** Runs the `backup` or `restore` subcommand. `usage` is printed for `--help`, and after an invalid argument. */
export async function backupCommand(
  command: 'backup' | 'restore',
  args: readonly string[],
  usage: string,
  terminal: Terminal,
  given?: Target,
): Promise<void> {
  const wrong = (message: string): Failure => new Failure(`${PROGRAM}: ${message}\n${usage}`)
  // Accept -c too, because configuration errors mention that option of the daemon.
  const known =
    command === 'restore'
      ? { short: 'hc:', longWithArgument: RESTORE_OPTIONS }
      : { short: 'h', longWithArgument: ['stopped-node'] }
  const flag = command === 'backup' ? 'diverged' : 'keep-credentials'
  const long = { help: 'h', [flag]: flag }
  const { options, operands } = getopt(PROGRAM, args, { ...known, long })
  const values = new Map<string, string>()
  for (const { name, value } of options) {
    if (name === '?') throw new Failure(`${value}\n${usage}`)
    if (name === 'h') return terminal.out(usage)
    const key = name === 'c' ? 'config' : name
    if (value === '' && key !== flag) throw wrong(`--${key} must not be empty`)
    if (key === 'revoke' && values.has(key)) throw wrong('--revoke is given twice; separate the names with commas')
    values.set(key, value)
  }
  const [path, extra] = operands
  if (!path) throw wrong(`${command} needs the name of a file`)
  if (path === '-') throw wrong(`${command} needs a regular file, and cannot use standard input or output`)
  if (extra !== undefined) throw wrong(`unexpected argument: '${extra}'`)
  if (command === 'restore') return terminal.out(await writingFiles(() => restore(path, values, wrong)))
  const stateDir = values.get('stopped-node')
  if (stateDir !== undefined && given !== undefined)
    throw wrong('--stopped-node cannot be combined with --server or --credential-file')
  const diverged = values.has('diverged')
  if (stateDir !== undefined && diverged) throw wrong('--stopped-node cannot be combined with --diverged')
  const {
    bytes,
    services,
    replicas,
    uncovered,
    unused = [],
  } = await writingFiles<WrittenBackup>(() =>
    stateDir === undefined
      ? backup(path, diverged, chooseTarget(given), terminal)
      : backupStopped(path, stateDir, terminal),
  )
  const isWhole = REPLICATED_SERVICES.every(name => services.includes(name) || unused.includes(name))
  const parts = [...(isWhole ? [ALL_SERVICES] : services), ...replicas.map(name => `replica ${JSON.stringify(name)}`)]
  for (const each of uncovered) terminal.err(`${PROGRAM}: warning: ${uncoveredLine(each)}`)
  terminal.out(`wrote ${bytes} bytes to ${path}: ${parts.join(', ')}`)
}

async function backup(
  path: string,
  diverged: boolean,
  target: Target | undefined,
  terminal: Terminal,
): Promise<WrittenBackup> {
  const info = await administer(target, cluster => cluster.backup(path, { diverged }))
  if (info.omitted?.includes('amf') && !info.unused?.includes('amf')) {
    const advice = "If you use it, take the backup through a node's socket"
    terminal.err(`${PROGRAM}: a backup over the network omits the availability manager (amf). ${advice}`)
  }
  return info
}

async function backupStopped(path: string, stateDir: string, terminal: Terminal): Promise<BackupInfo> {
  const info = await backupStoppedNodeLazily(path, { stateDir })
  terminal.err(`${PROGRAM}: warning: ${info.warning}`)
  return info
}

async function restore(
  path: string,
  values: ReadonlyMap<string, string>,
  wrong: (message: string) => Failure,
): Promise<string> {
  const stateDir = values.get('state-dir') ?? process.env[STATE_DIR_VARIABLE]
  if (stateDir === '') throw wrong(`${STATE_DIR_VARIABLE} is empty, so this node keeps no state on disk`)
  const [file, clusterName, id] = [values.get('config'), values.get('cluster-name'), values.get('node-id')]
  const module = configurationModulePath(process.env)
  if (module !== undefined && (file ?? clusterName ?? id) === undefined)
    throw wrong(`restore does not run the configuration module ${module}: save its text in a file, and pass --config`)
  const { restoreOnHost } = await import('../node/startup/restore.js')
  let config: StartOptions['config'] = mainFilePath(file, process.env, HOST_FILES.read)
  if (clusterName !== undefined || id !== undefined) {
    if (clusterName === undefined || id === undefined || stateDir === undefined || file !== undefined) {
      throw wrong('--cluster-name, --node-id and --state-dir together replace --config')
    }
    const nodeId = wholeNumber(id, 1, U32_MAX)
    if (nodeId === undefined) throw wrong(`--node-id must be a number from 1 to ${U32_MAX}, not '${id}'`)
    config = { nodeId, clusterName, nodes: [{ nodeId, address: '127.0.0.1' }] }
  }
  const node = { config, ...(stateDir === undefined ? {} : { stateDir }) }
  const secretsDir = values.get('secrets-dir')
  const credentialsFile =
    values.get('credentials-file') ?? (secretsDir && join(secretsDir, SECRET_FILES.credentialsFile))
  const request = { ...credentialDecisionOf(values), credentialsFile, mayHaveDaemon: true }
  const { takenAt, directory, replicas, credentials } = await restoreOnHost(path, node, request)
  const done = `restored the backup of ${takenAt.toISOString()} into ${directory}; now start all voters, this one first`
  return [
    done,
    ...restoredReplicaLines(replicas),
    validCredentialsText(credentials, credentialsFile !== undefined),
  ].join('\n')
}
