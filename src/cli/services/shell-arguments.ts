// Parses the command line of a shell command, such as `lock` or `get`. In: the arguments and the command's syntax.
// Out: operands, options and the command to run, or a Failure that names the mistake.

import { isUtf8 } from 'node:buffer'
import { readFileSync } from 'node:fs'
import { escapeControls } from '../../base/printable.js'
import { getopt } from '../getopt.js'
import { Failure } from '../tool.js'
import { type OptionValues, SERVICES_PROGRAM, servicesFailure } from './options.js'
import type { ShellFormat } from './shell-values.js'
import type { Target } from './target.js'

/** The short options are those of flock(1) and timeout(1). */
const LONG_NAMES: Readonly<Record<string, string>> = {
  h: 'help',
  n: 'nonblock',
  s: 'shared',
  w: 'timeout',
  E: 'conflict-exit-code',
  k: 'kill-after',
}
const COMMAND_OPTIONS = ['kill-after', 'stop-detached']
const CONTRADICTIONS = [
  ['json', 'bytes'],
  ['nonblock', 'timeout'],
] as const

export interface ShellSyntax {
  /** Optional operands are in brackets. The last one may be repeated if it ends with ` ...`. */
  readonly operands: readonly string[]
  readonly flags: readonly string[]
  readonly withArgument?: readonly string[]
  /** Whether `--` introduces a command to run. Otherwise it only ends the options. */
  readonly runs?: 'always' | 'optionally'
}

export interface ShellArguments {
  readonly operands: readonly string[]
  readonly options: OptionValues
  readonly format: ShellFormat
  readonly words: readonly string[]
  /** Undefined stands for this host's daemon. */
  readonly target: Target | undefined
}

export function usageLine(name: string, { operands, runs }: ShellSyntax): string {
  const tail = runs === undefined ? [] : [runs === 'always' ? '-- COMMAND...' : '[-- COMMAND...]']
  return ['usage:', SERVICES_PROGRAM, name, '[options]', ...operands, ...tail].join(' ')
}

/** `args` includes the command's name. Returns undefined for `--help`. */
export function parseShellArguments(
  name: string,
  syntax: ShellSyntax,
  args: readonly string[],
): Omit<ShellArguments, 'target'> | undefined {
  const { runs, withArgument = [] } = syntax
  const usage = usageLine(name, syntax)
  const misuse = (message: string): Failure => servicesFailure(`${escapeControls(message)}\n${usage}`)
  const end = runs !== undefined && args.includes('--') ? args.indexOf('--') : args.length
  const flags = ['help', ...syntax.flags]
  const commandLine = getopt(SERVICES_PROGRAM, args.slice(0, end), {
    short: Object.entries(LONG_NAMES)
      .filter(([, long]) => flags.includes(long) || withArgument.includes(long))
      .map(([letter, long]) => (flags.includes(long) ? letter : `${letter}:`))
      .join(''),
    // Scripts from before `--stop-detached` and `--has-key` may abbreviate `--shared` to `--s`, and `--help` to `--h`.
    long: {
      h: 'help',
      ...Object.fromEntries(flags.map(flag => [flag, flag])),
      ...(flags.includes('shared') && { s: 'shared' }),
    },
    longWithArgument: withArgument,
  })
  const operands = commandLine.operands.slice(name.split(' ').length)
  const words = args.slice(end + 1)
  const extra = syntax.operands.at(-1)?.endsWith(' ...') ? undefined : operands[syntax.operands.length]
  // Checked first, because the options of the command are then taken for ours.
  if (runs !== undefined && extra !== undefined && end === args.length)
    throw misuse(`unexpected argument: '${extra}'; put -- before the command`)
  const options = new Map<string, string>()
  for (const option of commandLine.options) {
    if (option.name === '?') throw new Failure(`${escapeControls(option.value)}\n${usage}`)
    options.set(LONG_NAMES[option.name] ?? option.name, option.value)
  }
  if (options.has('help')) return undefined
  if (extra !== undefined) throw misuse(`unexpected argument: '${extra}'`)
  const missing = syntax.operands.filter(each => !each.startsWith('['))[operands.length]
  if (missing !== undefined) throw misuse(`${missing.replace(' ...', '')} is missing`)
  // This is usually an unset variable, which would select the wrong lock.
  if (operands[0] === '') throw misuse(`${syntax.operands[0]!.replace(' ...', '')} is empty`)
  if (!words[0] && (runs === 'always' || end < args.length)) throw misuse('COMMAND is missing')
  if (words[0]?.startsWith('-')) throw misuse(`'${words[0]}' is not a command; put options before --`)
  for (const option of COMMAND_OPTIONS)
    if (words.length === 0 && options.has(option)) throw misuse(`--${option} needs a command`)
  for (const [a, b] of CONTRADICTIONS) if (options.has(a) && options.has(b)) throw misuse(`--${a} contradicts --${b}`)
  // Node.js has replaced the invalid bytes, which would silently change a key or a file name.
  if (args.some(arg => arg.includes('\ufffd')) && !isUtf8(readFileSync('/proc/self/cmdline')))
    throw servicesFailure(
      `an argument is not UTF-8; ${words.length > 0 ? 'put the command in a script' : 'pass binary data on standard input'}`,
    )
  const format = (['json', 'bytes'] as const).find(each => options.has(each)) ?? 'text'
  return { operands, options, format, words }
}
