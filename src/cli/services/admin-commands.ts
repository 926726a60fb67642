// The commands of corosync-services that have two words (docs/how-to/repair.md). In: the command line. Out: the help
// of the command that it names, or its output as text or JSON.

import { escapeControls } from '../../base/printable.js'
import { ClusterError, conditionOf } from '../../connection/core/errors.js'
import { Failure, type Terminal } from '../tool.js'
import type { AdminCommand, AdminCommands, AdminOutput } from './admin-command.js'
import { targetSettings } from './admin-connection.js'
import { CREDENTIAL_COMMANDS } from './credential-commands.js'
import { JOB_COMMANDS } from './job-commands.js'
import { KEY_COMMANDS } from './key-commands.js'
import { NODE_COMMANDS } from './node-commands.js'
import { servicesFailure } from './options.js'
import { SESSION_COMMANDS } from './session-commands.js'
import { parseShellArguments, type ShellArguments, usageLine } from './shell-arguments.js'
import { daemonServerPath, withServerAdvice } from './shell-connection.js'
import { chooseTarget, TARGET_USAGE, type Target } from './target.js'

const COMMANDS: AdminCommands = {
  ...JOB_COMMANDS,
  ...SESSION_COMMANDS,
  ...KEY_COMMANDS,
  ...NODE_COMMANDS,
  ...CREDENTIAL_COMMANDS,
}
const COMMON_OPTIONS = `  --json                print JSON
  --                    end the options, before a name that starts with a dash`

export async function runAdminCommand(
  [noun, verb]: readonly string[],
  args: readonly string[],
  given: Target | undefined,
  terminal: Terminal,
): Promise<void> {
  const name = `${noun} ${verb}`
  const command = COMMANDS[name]
  if (command === undefined) {
    const known = Object.keys(COMMANDS).filter(each => each.startsWith(`${noun} `))
    throw servicesFailure(`unknown command '${escapeControls(name)}'; use one of: ${known.join(', ')}`)
  }
  const syntax = { operands: [], ...command, flags: ['json', ...(command.flags ?? [])] }
  const parsed = parseShellArguments(name, syntax, args)
  if (parsed === undefined) {
    const target = command.isLocal ? [] : [TARGET_USAGE]
    return terminal.out([usageLine(name, syntax), command.help, COMMON_OPTIONS, ...target].join('\n\n'))
  }
  if (command.isLocal && given !== undefined)
    throw servicesFailure(`${name} connects to no server, and takes neither --server nor --credential-file`)
  const { lines, json, failure } = await (command.isLocal
    ? command.run({ ...parsed, target: undefined })
    : runOnServer(name, command, { ...parsed, target: chooseTarget(given) }, terminal))
  if (parsed.format === 'json') terminal.out(json)
  else if (lines.length > 0) terminal.out(lines.map(escapeControls).join('\n'))
  if (failure !== undefined) throw failure
}

async function runOnServer(
  name: string,
  command: AdminCommand,
  parsed: ShellArguments,
  terminal: Terminal,
): Promise<AdminOutput> {
  const { target } = parsed
  const settings = await targetSettings(target ?? { servers: [daemonServerPath()] })
  return command.run({ ...parsed, settings, terminal }).catch(cause => {
    if (conditionOf(cause) === 'unknown_call')
      throw servicesFailure(`the server runs an older release, which lacks '${name}'; see --versions`)
    const error = target === undefined ? withServerAdvice(cause) : cause
    // A newline in these messages comes from a name.
    if (error instanceof Failure || error instanceof ClusterError) error.message = escapeControls(error.message)
    throw error
  })
}
