// The command line of corosync-services, as far as it selects the command. In: the arguments. Out: its operands and
// general options, or the shell command that it names.

import { getopt } from '../getopt.js'
import { statusOf, type Tool } from '../tool.js'
import { SERVICES_PROGRAM } from './options.js'
import { isShellCommand, runShellCommand } from './shell-commands.js'
import { splitTargetOptions } from './target.js'
import { commandUsage } from './usage.js'

export function servicesCommandLine(args: readonly string[]): ReturnType<typeof getopt> {
  return getopt(SERVICES_PROGRAM, args, {
    short: 'h',
    long: {
      help: 'h',
      json: 'json',
      'force-recovery': 'force-recovery',
      ready: 'ready',
      stopped: 'stopped',
      versions: 'versions',
      'finalize-upgrade': 'finalize-upgrade',
    },
    longWithArgument: ['timeout'],
  })
}

/** Undefined for other commands. A single word is a name to list, even if it is also a command. */
export function shellToolFor(all: readonly string[]): Tool | undefined {
  const { args, given } = splitTargetOptions(all)
  const [first, second] = servicesCommandLine(args).operands
  if (second === undefined || !isShellCommand(first)) return undefined
  return (_, terminal) => statusOf(runShellCommand(first, args, given, commandUsage(first), terminal), terminal)
}
