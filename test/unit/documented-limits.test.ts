// The limits and defaults in the manual equal their constants. A comment directly after a figure names the constant,
// as in `8 s<!-- HAND_OVER_MS -->`, so the text around it can change freely (CONTRIBUTING.md, "Documentation").
// A doc comment names its constants in a line above it, which no tooltip shows: `// Figures: HAND_OVER_MS`.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { NodeMemory } from '../../src/connection/core/node-memory.js'
import { schemaOf } from '../../src/engine/config/keys.js'
import { configured } from '../support/engine/config-host.js'
import { pagesBelow } from '../support/tools/page-links.js'
import { SourceConstants } from '../support/tools/source-constants.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const GENERATED_OR_INTERNAL = /^(internals\/|reference\/(configuration|performance)\.md)/
const PAGES = pagesBelow(join(ROOT, 'docs')).filter(page => !GENERATED_OR_INTERNAL.test(page))

const DAY_MS = 86_400_000
/** In milliseconds, bytes or parts of one. */
const UNITS: Readonly<Record<string, number>> = {
  ...{ us: 0.001, ms: 1, s: 1000, second: 1000, minute: 60_000, hour: 3_600_000, day: DAY_MS, year: 365 * DAY_MS },
  ...{ byte: 1, KiB: 2 ** 10, MiB: 2 ** 20, GiB: 2 ** 30 },
  ...{ '%': 0.01, quarter: 1 / 4, fifth: 1 / 5, eighth: 1 / 8, million: 1e6 },
}
const WORDS = ['zero', 'one', 'two', 'three', 'four', 'five', 'six', 'seven', 'eight', 'nine', 'ten']
const NUMBER = String.raw`\d{1,3}(?: \d{3})+|\d+(?:[./]\d+)?|an?|each|every|per|${WORDS.join('|')}`
const UNIT = `(${Object.keys(UNITS).join('|')})s?`
const FIGURE = new RegExp(String.raw`\b(${NUMBER})(?: ${UNIT})?$`)
/** In `1 to 30 s`, the first figure has the unit of the second. */
const REST_OF_RANGE = new RegExp(String.raw`^ to (?:${NUMBER}) ${UNIT}\b`)
/** Comments that begin a line are not tags: they mark generated tables. */
const TAG = /(?<=.)<!-- (?:(\S+): )?(about )?(.*?) -->/g
/** A doc comment, with its list of constants and the start of the line that it documents. */
const DOC_COMMENT = /^(?: *\/\/ Figures: (.*)\n)? *\/\*\*([\s\S]*?)\*\/\n(.*)/gm
const COMMENT_FIGURE = new RegExp(String.raw`(?<![\w.])(${NUMBER})(?: ${UNIT})?\b`, 'g')
const BEFORE_LIMIT = /\b(default:?|default is|at most|to) $/i
const ENTRY_POINTS = ['index', 'client', 'sa', 'testing'].map(name => `src/${name}.ts`)

const constants = new SourceConstants({
  totem: new Proxy({}, { get: (_, key) => Number(schemaOf(`totem.${String(key)}`).defaults.findLast(Number)) }),
  /** The token timeout plus the consensus timeout. A `token` of 0 selects the default. */
  membershipMs(nodes: number, token = 0) {
    const list = Array.from({ length: nodes }, (_, i) => `node {\nring0_addr: 127.0.0.${i + 1}\nnodeid: ${i + 1}\n}\n`)
    const file = `totem {\nversion: 2\ntransport: udpu\ntoken: ${token}\n}\nnodelist {\n${list.join('')}}\n`
    const { tokenTimeoutMs, consensusMs } = configured(file).totem
    return tokenTimeoutMs + consensusMs
  },
  budgets(gibibytes: number) {
    const memory = new NodeMemory()
    memory.set(gibibytes * 2 ** 30)
    return { ...memory.own, ...memory.shared }
  },
})

function numberOf(text: string): number {
  if (!/\d/.test(text)) return WORDS.includes(text) ? WORDS.indexOf(text) : 1
  const [numerator, denominator = 1] = text.replaceAll(' ', '').split('/')
  return Number(numerator) / Number(denominator)
}

/** Times are in milliseconds, unless the name of the constant has another unit. */
function scaleOf(expression: string): number {
  if (/_S\b|_SECONDS|Sec\b/.test(expression)) return 1000
  return expression.includes('_MICROS') ? 0.001 : 1
}

function checkTag({ 0: tag, 1: file, 2: about, 3: expression = '', index, input: line }: RegExpExecArray): void {
  if (file === 'untested') return
  const [figure, number = '', ownUnit] = FIGURE.exec(line.slice(0, index)) ?? assert.fail(`no figure before ${tag}`)
  const unit = ownUnit ?? REST_OF_RANGE.exec(line.slice(index + tag.length))?.[1]
  const scale = unit === undefined ? 1 : scaleOf(expression) / UNITS[unit]!
  const decimals = about === undefined ? 9 : (number.split('.')[1]?.length ?? 0)
  const value = Number(constants.evaluate(expression, file))
  const isEqual = numberOf(number).toFixed(decimals) === (value * scale).toFixed(decimals)
  assert.ok(isEqual, `the page says ${figure}, but ${expression} is ${value}`)
}

/** Numbers in code and in link targets are not figures. */
function hasUntaggedFigure(cell: string): boolean {
  const pieces = cell.split(/<!--.*?-->/)
  const rest = pieces.map((piece, i) => (i < pieces.length - 1 ? piece.replace(FIGURE, '') : piece)).join(' ')
  return /\b\d/.test(rest.replace(/`.*?`|\]\(.*?\)/g, ''))
}

function problemsOf(text: string): string[] {
  const problems: string[] = []
  let headings: string[] | undefined
  for (const [index, line] of text.split('\n').entries()) {
    const report = (problem: string) => problems.push(`line ${index + 1}: ${problem}`)
    for (const tag of line.matchAll(TAG)) {
      try {
        checkTag(tag)
      } catch (error) {
        report((error as Error).message)
      }
    }
    const cells = /^ *\|/.test(line) ? line.split(/(?<!\\)\|/).map(cell => cell.trim()) : undefined
    for (const [column, cell] of cells?.entries() ?? []) {
      if (/^(default|limit|at most)$/i.test(headings?.[column] ?? '') && hasUntaggedFigure(cell))
        report(`a figure in "${cell}" names no constant`)
    }
    headings = cells && (headings ?? cells)
  }
  return problems
}

/** The files that the entry points export from, directly or not. */
function publicFiles(): Set<string> {
  const files = new Set(ENTRY_POINTS)
  for (const file of files) {
    const text = readFileSync(join(ROOT, file), 'utf8')
    for (const [, path] of text.matchAll(/^export (?:\*|(?:type )?\{[^}]*\}) from '(.*)\.js'/gm))
      files.add(join(dirname(file), `${path}.ts`))
  }
  return files
}

/** A figure is a limit if it has a unit or follows words such as "at most". Code has no figures. */
function figuresOf(comment: string): { text: string; value: number; unit: string | undefined; isLimit: boolean }[] {
  const prose = comment.replace(/\s*\n *\*/g, '').replace(/```.*?```|`.*?`/g, '_')
  return [...prose.matchAll(COMMENT_FIGURE)].flatMap(({ 0: text, 1: number = '', 2: unit, index }) => {
    const hasDigits = /\d/.test(number)
    if (!hasDigits && unit === undefined && !WORDS.includes(number)) return []
    const value = numberOf(number)
    const isLimit = hasDigits && value > 0 && (unit !== undefined || BEFORE_LIMIT.test(prose.slice(0, index)))
    return [{ text, value, unit, isLimit }]
  })
}

/** Each listed constant must equal a figure of the comment, and each limit in the comment a listed constant. */
function checkComment(file: string, list: string | undefined, comment: string): void {
  if (list?.startsWith('untested: ')) return
  const figures = figuresOf(comment)
  const unlisted = new Set(figures.filter(({ isLimit }) => isLimit))
  for (const entry of list?.split(', ') ?? []) {
    const [, otherFile, expression = ''] = /^(?:(\S+): )?(.*)/.exec(entry)!
    const constant = Number(constants.evaluate(expression, otherFile ?? file))
    const equal = figures.filter(({ value, unit }) =>
      unit === undefined ? value === constant : value * UNITS[unit]! === constant * scaleOf(expression),
    )
    assert.ok(equal.length > 0, `${expression} is ${constant}, but the comment has no such figure`)
    for (const figure of equal) unlisted.delete(figure)
  }
  const texts = [...unlisted].map(({ text }) => text)
  assert.ok(texts.length === 0, `${texts.join(', ')}: name the constant in "// Figures: NAME" above the comment`)
}

function commentProblemsOf(file: string, source: string, isPublicFile: boolean): string[] {
  const problems: string[] = []
  const comments = [...source.matchAll(DOC_COMMENT)]
  for (const { 1: list, 2: comment = '', 3: declaration = '', index } of comments) {
    const isPrivate = /^(const|function|async function| *(readonly |async |get )?#)/.test(declaration)
    const mustList = list !== undefined || (isPublicFile && !isPrivate && !comment.includes('@internal'))
    try {
      if (mustList) checkComment(file, list, comment)
    } catch (error) {
      problems.push(`${file}:${source.slice(0, index).split('\n').length}: ${(error as Error).message}`)
    }
  }
  if (comments.filter(([, list]) => list !== undefined).length !== source.split('// Figures: ').length - 1)
    problems.push(`${file}: a list of figures is not directly above a doc comment`)
  return problems
}

describe('the limits and defaults in doc comments', () => {
  it('equal the constants in the source code', () => {
    const exported = publicFiles()
    const files = readdirSync(join(ROOT, 'src'), { recursive: true }).map(path => `src/${path}`)
    const problems = files
      .filter(file => file.endsWith('.ts'))
      .flatMap(file => commentProblemsOf(file, readFileSync(join(ROOT, file), 'utf8'), exported.has(file)))
    assert.deepEqual(problems, [])
  })
})

describe('the check of doc comments against source constants reports', () => {
  for (const [title, text, problem] of [
    ['an outdated range', '// Figures: monitor-keys.ts: STOPPED_CODE_MAX\n/** From 1 to 123. */', /no such figure/],
    ['a wrong unit', '// Figures: HAND_OVER_MS\n/** Default: 8 ms. */', /no such figure/],
    ['a default that names no constant', '/** Default: 3. */', /3: name the constant/],
    [
      'a second limit that names no constant',
      '// Figures: HAND_OVER_MS\n/**\n * 8 s, or 1\n * MiB.\n */',
      /1 MiB: name/,
    ],
    ['a list without a doc comment', '// Figures: HAND_OVER_MS', /not directly above/],
  ] as const) {
    it(title, () => assert.match(commentProblemsOf('src/index.ts', `${text}\nreadonly a: 1\n`, true).join(), problem))
  }
})

describe('the limits and defaults in the documentation', () => {
  for (const page of ['README.md', ...PAGES.map(name => `docs/${name}`)]) {
    it(`equal the constants in the source code, on the page ${page}`, () =>
      assert.deepEqual(problemsOf(readFileSync(join(ROOT, page), 'utf8')), []))
  }
})

describe('the check of documented limits against source constants reports', () => {
  for (const [title, text, problem] of [
    ['a wrong number', '65 536<!-- WAITING_COMMANDS_MAX -->', /says 65 536, but WAITING_COMMANDS_MAX is \d+/],
    ['a wrong unit', '8 ms<!-- HAND_OVER_MS -->', /says 8 ms/],
    ['a figure that is rounded wrongly', '3.5 s<!-- about 3630 -->', /says 3.5 s/],
    ['an unknown constant', '1<!-- NO_SUCH_LIMIT -->', /no constant is named/],
    ['an ambiguous constant name', '1 s<!-- RETRY_MS -->', /name the file of RETRY_MS/],
    ['a reference to a constant with no number before it', '8 s or more<!-- HAND_OVER_MS -->', /no figure before/],
    [
      'a default value that names no constant',
      '| key | default |\n|---|---|\n| a | 5 s |',
      /line 3: .* names no constant/,
    ],
    ['a second limit that names no constant', '| limit |\n|---|\n| 3 to 5<!-- 5 --> |', /names no constant/],
  ] as const) {
    it(title, () => assert.match(problemsOf(text).join(), problem))
  }
})
