// Parses command lines like GNU getopt_long, which the corosync tools use: options and operands in any order, `--` ends
// the options, and long names may be abbreviated if unambiguous. In: the arguments and the accepted options. Out:
// options, operands, and getopt's own error messages.

export interface OptionSet {
  /** Short options in getopt syntax: each letter is followed by a colon if it takes an argument. */
  readonly short: string
  /** Maps each long option to the name that it is reported as: a short option, or itself. */
  readonly long?: Readonly<Record<string, string>>
  /** Long options that take an argument and have no short form. */
  readonly longWithArgument?: readonly string[]
}

export interface Option {
  /** The option's letter, its long name if it has no short form, or '?' for an error. */
  readonly name: string
  /** The option's argument; for '?', the error message. */
  readonly value: string
}

export interface CommandLine {
  readonly options: readonly Option[]
  readonly operands: readonly string[]
}

export function getopt(program: string, args: readonly string[], set: OptionSet): CommandLine {
  const options: Option[] = []
  const operands: string[] = []
  const wrong = (message: string) => options.push({ name: '?', value: `${program}: ${message}` })
  for (let i = 0; i < args.length; i++) {
    const arg = args[i]!
    if (arg === '--') {
      operands.push(...args.slice(i + 1))
      break
    }
    if (arg.startsWith('--')) {
      const equals = arg.indexOf('=')
      const typed = equals < 0 ? arg.slice(2) : arg.slice(2, equals)
      const name = longName(typed, set)
      if (typeof name !== 'string') {
        if (name.length === 0) wrong(`unrecognized option '--${typed}'`)
        else wrong(`option '--${typed}' is ambiguous; possibilities:${name.map(each => ` '--${each}'`).join('')}`)
        continue
      }
      const stands = set.long?.[name] ?? name
      const takes = set.longWithArgument?.includes(name) === true || takesArgument(set, stands)
      if (!takes && equals >= 0) wrong(`option '--${name}' doesn't allow an argument`)
      else if (takes && equals < 0 && i + 1 >= args.length) wrong(`option '--${name}' requires an argument`)
      else options.push({ name: stands, value: !takes ? '' : equals < 0 ? args[++i]! : arg.slice(equals + 1) })
    } else if (arg.length > 1 && arg.startsWith('-')) {
      for (let at = 1; at < arg.length; at++) {
        const letter = arg[at]!
        if (letter === ':' || !set.short.includes(letter)) {
          wrong(`invalid option -- '${letter}'`)
          continue
        }
        if (!takesArgument(set, letter)) {
          options.push({ name: letter, value: '' })
          continue
        }
        const rest = arg.slice(at + 1)
        if (rest === '' && i + 1 >= args.length) wrong(`option requires an argument -- '${letter}'`)
        else options.push({ name: letter, value: rest === '' ? args[++i]! : rest })
        break
      }
    } else operands.push(arg)
  }
  return { options, operands }
}

function takesArgument(set: OptionSet, letter: string): boolean {
  const at = letter.length === 1 ? set.short.indexOf(letter) : -1
  return at >= 0 && set.short[at + 1] === ':'
}

/** Expands an abbreviated long option. Returns the list of candidates if it is unknown or ambiguous. */
function longName(typed: string, { long = {}, longWithArgument = [] }: OptionSet): string | readonly string[] {
  const names = [...new Set([...Object.keys(long), ...longWithArgument])]
  if (names.includes(typed)) return typed
  const candidates = names.filter(name => name.startsWith(typed))
  const meanings = new Set(candidates.map(name => long[name] ?? name))
  return candidates.length > 0 && meanings.size === 1 ? candidates[0]! : candidates
}

/**
 * Parses a decimal integer like strtoll, allowing leading whitespace and a sign. Returns undefined if it is invalid or
 * out of range.
 */
export function wholeNumber(text: string, least: number, most: number): number | undefined {
  if (!/^\s*[+-]?\d+$/.test(text)) return undefined
  const value = Number(text)
  return value >= least && value <= most ? value : undefined
}
