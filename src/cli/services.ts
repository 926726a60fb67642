// corosync-services: lists and uses locks, maps and queues, waits for readiness, and runs the coordination server
// (docs/reference/voters.md). In: options. Out: a list as text or JSON; an exit status.

import { escapeControls, printableJson } from '../base/printable.js'
import { withDiskPool } from '../base/sys/disk-pool.js'
import { HAND_OVER_MS } from '../connection/core/departure.js'
import { ArgumentError } from '../connection/core/validation/arguments.js'
import { isMisspelling } from '../connection/core/validation/nearest-option.js'
import { connect } from '../node/startup/connect.js'
import { withoutPartialFiles } from './interruption.js'
import { administer, type ClusterAdministration } from './services/administration.js'
import { servicesCommandLine, shellToolFor } from './services/command-line.js'
import { forceRecoveryCommand } from './services/force-recovery.js'
import { doubtLines, isEmptyOverview, onlyNamed, overviewLines, PROGRAMS_MAX, storageLines } from './services/lines.js'
import { durationOption, SERVICES_PROGRAM as PROGRAM, servicesFailure } from './services/options.js'
import { waitUntilReady } from './services/ready.js'
import { serve } from './services/serve.js'
import { parseServeOptions } from './services/serve-options.js'
import { isShellCommand, SHELL_COMMAND_NAMES } from './services/shell-commands.js'
import { chooseTarget, splitTargetOptions, type Target } from './services/target.js'
import { finalizeCommand, pendingUpgradeLines, showVersions } from './services/upgrade.js'
import { commandUsage, READY_S } from './services/usage.js'
import { backupCommand } from './services-backup.js'
import { Failure, statusOf, type Terminal } from './tool.js'

const SERVE = 'serve'
const ADMIN_NOUNS = ['node', 'credential', 'job', 'session', 'key']
/** The options that are commands. */
const COMMAND_OPTIONS = ['force-recovery', 'finalize-upgrade', 'versions', 'ready', 'stopped']
const MS_PER_S = 1000

export function servicesTool(args: readonly string[], terminal: Terminal): Promise<number> {
  const shellTool = shellToolFor(args)
  if (shellTool !== undefined) return shellTool(args, terminal)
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
    throw misuse(`${args[0]} connects to no server, and takes neither --server nor --credential-file`, args[0])
  if (args[0] === 'backup' || args[0] === 'restore') {
    await backupCommand(args[0], args.slice(1), commandUsage(args[0]), terminal, given)
    return 0
  }
  if (isInit) {
    const { initCommand } = await import('./services/init.js')
    await withoutPartialFiles(async () => initCommand(args.slice(1), commandUsage('init'), terminal))
    return 0
  }
  if (args[0] === SERVE) {
    await runServer(args.slice(1), terminal)
    return 0
  }
  const commandLine = servicesCommandLine(args)
  const [first, second] = commandLine.operands
  if (second !== undefined && ADMIN_NOUNS.includes(first!)) {
    const { runAdminCommand } = await import('./services/admin-commands.js')
    await runAdminCommand(commandLine.operands, args, given, terminal)
    return 0
  }
  const meant = first === undefined ? undefined : meantCommand(first)
  const isListing = second === undefined && commandLine.options.every(({ name }) => name !== '?')
  if (meant !== undefined && !isListing) throw misuse(`unknown command '${first}'; did you mean '${meant}'?`)
  const commandOption = commandLine.options.find(({ name }) => COMMAND_OPTIONS.includes(name))
  const usage = commandUsage(commandOption ? `--${commandOption.name}` : first)
  const options = new Map<string, string>()
  for (const { name, value } of commandLine.options) {
    if (name === '?') throw new Failure(`${value}\n${usage}`)
    if (name === 'h') {
      terminal.out(usage)
      return 0
    }
    options.set(name, value)
  }
  if (second !== undefined) throw misuse(`unexpected argument: '${second}'`)
  if (options.has('timeout') && !options.has('ready')) throw misuse('--timeout needs --ready', '--ready')
  const commands = [...COMMAND_OPTIONS, 'json'].filter(command => options.has(command))
  const [command = 'json'] = commands
  if (command !== 'json' && (commands.length > 1 || first !== undefined))
    throw misuse(`--${command} cannot be combined with other arguments`, `--${command}`)

  const target = chooseTarget(given)
  if (command === 'ready')
    await waitUntilReady(target, durationOption(options, 'timeout') ?? READY_S * MS_PER_S, terminal)
  else if (command === 'stopped') await (await import('./services/stopped.js')).checkStopped(target, terminal)
  else if (command === 'versions') await administer(target, cluster => showVersions(cluster, terminal))
  else if (command === 'finalize-upgrade') await administer(target, cluster => finalizeCommand(cluster, terminal))
  else if (command !== 'json') await forceRecoveryCommand(target, terminal)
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

function misuse(message: string, command?: string): Failure {
  return new Failure(`${PROGRAM}: ${escapeControls(message)}\n${commandUsage(command)}`)
}

async function runServer(args: readonly string[], terminal: Terminal): Promise<void> {
  const options = parseServeOptions(args, commandUsage(SERVE))
  if (options === 'help') return terminal.out(commandUsage(SERVE))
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

/** Returns false if there is nothing to list. */
async function list(
  cluster: ClusterAdministration,
  name: string | undefined,
  json: boolean,
  terminal: Terminal,
): Promise<boolean> {
  const overview = onlyNamed(await cluster.overview(json || name !== undefined ? undefined : PROGRAMS_MAX), name)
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
