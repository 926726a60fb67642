// A page of docs/ with measured tables, as text. Each table has a place between the comments `<!-- bench:NAME -->` and
// `<!-- /bench:NAME -->`. In: the page, and what is new. Out: the page as it is then, or figures that it has.

/** The page that holds all generated tables, relative to the repository root. */
export const MEASUREMENTS_PAGE = 'docs/reference/measurements.md'

/** Above a table whose figures the last run could not renew. */
const KEPT = '*Figures of an earlier run: the last one could not measure these.*'

interface Place {
  /** Where the text between the comments begins, and where it ends. */
  readonly begin: number
  readonly end: number
}

function placeOf(page: string, name: string): Place | undefined {
  const [opening, closing] = [`<!-- bench:${name} -->\n`, `<!-- /bench:${name} -->`]
  const begin = page.indexOf(opening)
  const end = page.indexOf(closing, begin)
  return begin < 0 || end < 0 ? undefined : { begin: begin + opening.length, end }
}

/** What the page has in this place; undefined without such a place. */
export function measuredText(page: string, name: string): string | undefined {
  const place = placeOf(page, name)
  return place && page.slice(place.begin, place.end).trimEnd()
}

/** Throws if the page has no such place. */
export function withMeasured(page: string, name: string, text: string): string {
  const place = placeOf(page, name)
  if (place === undefined) throw new Error(`the page has no place <!-- bench:${name} --> ... <!-- /bench:${name} -->`)
  return `${page.slice(0, place.begin)}${text.trimEnd()}\n${page.slice(place.end)}`
}

/** The old figures stay, and the page says that they are old. A place without a table stays as it is. */
export function withKept(page: string, name: string): string {
  const text = measuredText(page, name) ?? ''
  return !text.includes('|') || text.startsWith(KEPT) ? page : withMeasured(page, name, `${KEPT}\n\n${text}`)
}

/** Where the short answers stand, in docs/reference/measurements.md and in README.md. */
export const ANSWERS_PLACE = 'answers'

/** Cells by the title of their row, then by the title of their column. */
export type MeasuredTable = ReadonlyMap<string, ReadonlyMap<string, string>>

/** The first table in this place; empty without one. */
export function measuredTable(page: string, name: string): MeasuredTable {
  const lines = (measuredText(page, name) ?? '').split('\n')
  const first = lines.findIndex(line => line.startsWith('|'))
  if (first < 0) return new Map()
  const after = lines.findIndex((line, i) => i > first && !line.startsWith('|'))
  const [columns = [], , ...rows] = lines.slice(first, after < 0 ? undefined : after).map(cellsOf)
  return new Map(rows.map(cells => [cells[0] ?? '', new Map(columns.map((column, i) => [column, cells[i] ?? '']))]))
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
