// The command line of a benchmark: its options with a generated `--help`, and the command that repeats the run.

import { basename } from 'node:path'
import { type ParseArgsConfig, parseArgs } from 'node:util'

type Options = NonNullable<ParseArgsConfig['options']>
type Values<T extends Options> = ReturnType<typeof parseArgs<{ options: T }>>['values']

/** Parses the arguments. `--help` prints the options and exits with status 0; a wrong option exits with status 1. */
export function readOptions<const T extends Options>(options: T): Values<T> {
  const lines = Object.entries(options).map(([name, { type, default: value }]) =>
    type === 'boolean' ? `  --${name}` : `  --${name} VALUE${value ? ` (default: ${value})` : ''}`,
  )
  const help = ['options:', ...lines].join('\n')
  if (process.argv.includes('--help') || process.argv.includes('-h')) {
    console.log(help)
    process.exit(0)
  }
  try {
    return parseArgs({ options }).values
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${help}`)
    process.exit(1)
  }
}

/** The command that started this benchmark, without `--write` and the leading options that `name` implies. */
export function benchCommand(
  name: string = basename(process.argv[1] ?? '', '.js'),
  implied: readonly string[] = [],
): string {
  const all = process.argv.slice(2).filter(argument => argument !== '--write')
  const options = implied.every((argument, i) => argument === all[i]) ? all.slice(implied.length) : all
  return ['npm run bench', name, ...(options.length > 0 ? ['--', ...options] : [])].join(' ')
}
