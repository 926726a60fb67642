// Validates the options of benchmarks. An invalid option exits with status 2 before any daemon starts.

export function refuse(reason: string): never {
  console.error(reason)
  process.exit(2)
}

/** Runs `parseArgs`, and turns its exception into a message. */
export function parsed<T>(parse: () => T): T {
  try {
    return parse()
  } catch (error) {
    return refuse(`${firstLine(error)}\n--help lists the options`)
  }
}

export function wholeNumber(option: string, text: string, least: number, most = Number.POSITIVE_INFINITY): number {
  const value = Number(text)
  if (/^\d+$/.test(text) && value >= least && value <= most) return value
  const range = Number.isFinite(most) ? `from ${least} to ${most}` : `of at least ${least}`
  return refuse(`--${option}: '${text}' is not a whole number ${range}`)
}

/** Splits a comma-separated list and removes duplicates. */
export function itemsOf(text: string): string[] {
  return [...new Set(text.split(','))]
}

export function choices<T extends string>(option: string, text: string, known: readonly T[]): T[] {
  return itemsOf(text).map(
    item => known.find(name => name === item) ?? refuse(`--${option}: '${item}' is not one of ${known.join(', ')}`),
  )
}

/** Selects by a list of names or their first words; everything if the option is absent. */
export function byName<T extends { readonly name: string }>(
  option: string,
  text: string | undefined,
  known: readonly T[],
): readonly T[] {
  if (text === undefined) return known
  const selected = itemsOf(text).flatMap(item => {
    const matches = known.filter(({ name }) => name === item || name.startsWith(`${item}-`))
    return matches.length > 0 ? matches : refuse(`--${option}: unknown name '${item}'; --help lists the names`)
  })
  return known.filter(each => selected.includes(each))
}

/** Calls `use` if the option is present, and turns its exception into a message. */
export function usingOption<T>(option: string, text: string | undefined, use: (text: string) => T): T | undefined {
  try {
    return text === undefined ? undefined : use(text)
  } catch (error) {
    return refuse(`--${option}: ${firstLine(error)}`)
  }
}

/** The part of an error that fits into a cell of a table. */
export function firstLine(error: unknown): string {
  return (error instanceof Error ? error.message : String(error)).split('\n')[0]!.replaceAll('|', '/')
}
