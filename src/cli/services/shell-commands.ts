// The commands of corosync-services for shell scripts (docs/how-to/other-languages.md). In: the command line. Out: the
// command that it names, and the exit status for its errors.

import { ClusterError } from '../../connection/core/errors.js'
import { ArgumentError } from '../../connection/core/validation/arguments.js'
import { Failure, type Terminal } from '../tool.js'
import { SERVICES_PROGRAM, ShellOutcome } from './options.js'
import { parseShellArguments, type ShellArguments, type ShellSyntax } from './shell-arguments.js'
import { shellDelete, shellGet, shellPut, shellSet, shellWatch } from './shell-data.js'
import { chooseTarget, type Target } from './target.js'

/** The exit status for errors of a wrapper, as with timeout(1) and env(1). Lower ones belong to its command. */
const WRAPPER_ERROR_STATUS = 125
const FORMATS = ['json', 'bytes']
const WAITING = ['timeout', 'conflict-exit-code', 'kill-after', 'lease']

interface ShellCommand extends ShellSyntax {
  run(parsed: ShellArguments, terminal: Terminal): Promise<number>
}

/** Only these commands need the code that supervises a process. */
function owning(name: 'shellLock' | 'shellElect' | 'shellTake'): ShellCommand['run'] {
  return async (parsed, terminal) => (await import('./shell-ownership.js'))[name](parsed, terminal)
}

const COMMANDS = {
  lock: {
    run: owning('shellLock'),
    operands: ['NAME'],
    flags: ['nonblock', 'shared', 'stop-detached'],
    withArgument: WAITING,
    runs: 'always',
  },
  elect: { run: owning('shellElect'), operands: ['NAME'], flags: ['nonblock'], withArgument: WAITING, runs: 'always' },
  get: { run: shellGet, operands: ['MAP', 'KEY'], flags: [...FORMATS, 'local'] },
  set: { run: shellSet, operands: ['MAP', 'KEY', '[VALUE]'], flags: FORMATS, withArgument: ['ttl'] },
  delete: { run: shellDelete, operands: ['MAP', 'KEY'], flags: ['json'] },
  watch: {
    run: shellWatch,
    operands: ['MAP', '[PREFIX]'],
    flags: ['json', 'no-entries', 'require-quorum'],
    withArgument: ['after-revision'],
  },
  put: {
    run: shellPut,
    operands: ['QUEUE', '[VALUE]'],
    flags: FORMATS,
    withArgument: ['delay', 'max-attempts', 'deduplication-id'],
  },
  take: {
    run: owning('shellTake'),
    operands: ['QUEUE'],
    flags: [...FORMATS, 'nonblock', 'stop-detached'],
    withArgument: WAITING,
    runs: 'optionally',
  },
} satisfies Record<string, ShellCommand>

export const SHELL_COMMAND_NAMES: readonly string[] = Object.keys(COMMANDS)

export function isShellCommand(word: string | undefined): word is keyof typeof COMMANDS {
  return word !== undefined && Object.hasOwn(COMMANDS, word)
}

export async function runShellCommand(
  name: keyof typeof COMMANDS,
  args: readonly string[],
  given: Target | undefined,
  usage: string,
  terminal: Terminal,
): Promise<number> {
  const command: ShellCommand = COMMANDS[name]
  try {
    const parsed = parseShellArguments(name, command, args)
    if (parsed !== undefined) return await command.run({ ...parsed, target: chooseTarget(given) }, terminal)
    terminal.out(usage)
    return 0
  } catch (error) {
    const isFromServer = error instanceof ClusterError || error instanceof ArgumentError
    if (error instanceof ShellOutcome || !(isFromServer || error instanceof Failure)) throw error
    const isWrapper = command.runs === 'always' || (command.runs === 'optionally' && args.includes('--'))
    const message = isFromServer ? `${SERVICES_PROGRAM}: ${error.message}` : error.message
    throw new Failure(message, isWrapper ? WRAPPER_ERROR_STATUS : 1)
  }
}
