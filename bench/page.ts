// Reads and edits the measured tables in the text of a documentation page. Each table has a section between the
// comments `<!-- bench:NAME -->` and `<!-- /bench:NAME -->`. In: the page and new text. Out: the updated page, or its
// figures.

/** The page that holds all generated tables, relative to the repository root. */
export const PERFORMANCE_PAGE = 'docs/reference/performance.md'

/** The note above a table that the last run could not measure. */
const KEPT = '*Figures of an earlier run: the last one could not measure these.*'

interface Place {
  /** The offsets of the text between the two comments. */
  readonly begin: number
  readonly end: number
}

function placeOf(page: string, name: string): Place | undefined {
  const [opening, closing] = [`<!-- bench:${name} -->\n`, `<!-- /bench:${name} -->`]
  const begin = page.indexOf(opening)
  const end = page.indexOf(closing, begin)
  return begin < 0 || end < 0 ? undefined : { begin: begin + opening.length, end }
}

/** The text of the named section; undefined if the page has no such section. */
export function measuredText(page: string, name: string): string | undefined {
  const place = placeOf(page, name)
  return place && page.slice(place.begin, place.end).trimEnd()
}

/** Replaces the text of the named section. Throws if the page has no such section. */
export function withMeasured(page: string, name: string, text: string): string {
  const place = placeOf(page, name)
  if (place === undefined) throw new Error(`the page has no place <!-- bench:${name} --> ... <!-- /bench:${name} -->`)
  return `${page.slice(0, place.begin)}${text.trimEnd()}\n${page.slice(place.end)}`
}

/** Marks a section's figures as old. A section without a table is left unchanged. */
export function withKept(page: string, name: string): string {
  const text = measuredText(page, name) ?? ''
  return !text.includes('|') || text.startsWith(KEPT) ? page : withMeasured(page, name, `${KEPT}\n\n${text}`)
}

/** The section that holds the figures of README.md. */
export const ANSWERS_PLACE = 'answers'

/** A table's cells, keyed by row title and then by column title. */
export type MeasuredTable = ReadonlyMap<string, ReadonlyMap<string, string>>

/** Parses the tables in the named section. Rows with the same title are joined. */
export function measuredTable(page: string, name: string): MeasuredTable {
  const table = new Map<string, Map<string, string>>()
  for (const text of measuredText(page, name)?.match(/^\|.*(\n\|.*)*/gm) ?? []) {
    const [columns = [], , ...rows] = text.split('\n').map(cellsOf)
    for (const cells of rows) {
      const row = table.get(cells[0]!) ?? new Map<string, string>()
      for (const [i, column] of columns.entries()) row.set(column, cells[i] ?? '')
      table.set(cells[0]!, row)
    }
  }
  return table
}

function cellsOf(line: string): string[] {
  return line
    .split('|')
    .slice(1, -1)
    .map(cell => cell.trim())
}

/** A table in Markdown. */
export function markdownTable(columns: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`
  return [line(columns), `|${columns.map(() => '---|').join('')}`, ...rows.map(line)].join('\n')
}

/** Runs differ by several per cent, so further digits would be noise. */
const SIGNIFICANT_DIGITS = 3
/** A number that is not part of a word, or of a version such as 1.4.10. */
const FIGURE = /(?<![\w.])\d+(\.\d+)?(?!\w|\.\d)/g

/** Rounds each number in the text to three significant digits. A shorter number stays as it is. */
export function roundFigures(text: string): string {
  return text.replace(FIGURE, figure => {
    if (figure.replace('.', '').replace(/^0+/, '').length <= SIGNIFICANT_DIGITS) return figure
    const rounded = Number(figure).toPrecision(SIGNIFICANT_DIGITS)
    return rounded.includes('e') ? String(Number(rounded)) : rounded
  })
}

/** A table of measurements. All cells are rounded, except the titles of the rows and columns. */
export function figureTable(columns: readonly string[], rows: readonly (readonly string[])[]): string {
  return markdownTable(
    columns,
    rows.map(cells => cells.map((cell, column) => (column === 0 ? cell : roundFigures(cell)))),
  )
}
