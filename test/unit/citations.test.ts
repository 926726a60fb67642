// Comments cite the specification: `(spec: totem 4.7 step 8, config 9)` names sections of spec. Each of them has
// to exist, and a citation in another form fails, so that none is passed over.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const SPECIFICATION = join(ROOT, 'spec')
const FOLDERS = ['src', 'test', 'bench', 'examples']
/** This file is skipped, because its citations are wrong on purpose. */
const THIS_FILE = 'test/unit/citations.test.ts'
/** The formatter's width. It leaves comments alone. */
const COLUMNS = 120

/** By document: numbers of its headings, and labels of properties (L5). */
const SECTIONS = new Map(
  readdirSync(SPECIFICATION)
    .filter(file => file !== 'README.md')
    .map(file => [file.replace('.md', ''), sectionsOf(readFileSync(join(SPECIFICATION, file), 'utf8'))]),
)

const DOCUMENT = [...SECTIONS.keys()].join('|')
const SECTION = String.raw`(?:appendix )?[A-Z]\d*|\d+(?:\.\d+)*`
const PLACE = String.raw`steps? \d+[a-z]?(?: (?:to|and) \d+)?|trap \d+`
const PLACES = `(?:(?:${SECTION})(?: to (?:${SECTION}))?(?: (?:${PLACE}))?|${PLACE})`
const REFERENCE = `(?:(?:${DOCUMENT})(?: ${PLACES})?|${PLACES})`
/** What follows `spec: `, up to the closing parenthesis. */
const CITATION = new RegExp(`(?=${DOCUMENT})${REFERENCE}(?:(?:,|;| and) ${REFERENCE})*\\)`, 'y')
const WORDS = new RegExp(`${PLACE}|(${DOCUMENT})|(${SECTION})`, 'g')
/** Where a citation begins, or what looks like one and lacks the word. */
const BEGINNING = new RegExp(`\\bspec:(?! \\{) ?|(?<![\\w-])(?:${DOCUMENT}|configuration) \\d+\\.\\d`, 'g')

/** The section labels of a document, in lower case. */
function sectionsOf(text: string): Set<string> {
  const found = text.matchAll(/^(?:#+ |- \*\*)(appendix [A-Z]|[A-Z]?\d+(?:\.\d+)*)\b/gim)
  return new Set([...found].map(([, section = '']) => section.toLowerCase()))
}

interface Citations {
  readonly sections: string[]
  readonly faults: string[]
}

function citationsIn(source: string): Citations {
  // Join comment lines, because a citation may continue on the next line.
  const text = source.replace(/\n\s*(?:\/\/|\*(?!\/)) ?/g, ' ')
  const sections: string[] = []
  const faults: string[] = []
  let end = 0
  for (const { index, 0: beginning } of text.matchAll(BEGINNING)) {
    if (index < end) continue
    CITATION.lastIndex = index + beginning.length
    const citation = CITATION.exec(text)?.[0]
    if (citation === undefined) {
      end = text.indexOf(')', index) + 1
      faults.push(`not understood: ${text.slice(index, end)}`)
      continue
    }
    end = CITATION.lastIndex
    let document = ''
    for (const [, named, section] of citation.matchAll(WORDS)) {
      if (named !== undefined) document = named
      if (section === undefined) continue
      sections.push(`${document} ${section}`)
      if (!SECTIONS.get(document)?.has(section.toLowerCase())) faults.push(`no such section: ${document} ${section}`)
    }
  }
  return { sections, faults }
}

const SOURCES = FOLDERS.flatMap(folder =>
  readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
    .filter(file => file.endsWith('.ts'))
    .map(file => ({ name: `${folder}/${file}`, text: readFileSync(join(ROOT, folder, file), 'utf8') })),
)

describe('citations of the specification in source comments', () => {
  it('name sections that exist', () => {
    const cited = SOURCES.filter(({ name }) => name !== THIS_FILE).map(({ name, text }) => ({
      name,
      ...citationsIn(text),
    }))
    assert.deepEqual(
      cited.flatMap(({ name, faults }) => faults.map(fault => `${name}: ${fault}`)),
      [],
    )
    assert.ok(cited.flatMap(({ sections }) => sections).length > 200, 'citations are found')
  })

  it('are parsed across line breaks, with several sections and documents', () => {
    const source = [
      '// The ring (spec:',
      '// totem 4.3 to 4.5, 4.7 step 8; config',
      '// 9 and 10.1, steps 1 and 2).',
      '  /**',
      '   * Bytes (libqb IPC; spec: ipc,',
      '   * appendix A). Rest (spec: evs-properties L5).',
      '   */',
    ]
    assert.deepEqual(citationsIn(source.join('\n')), {
      sections: [
        'totem 4.3',
        'totem 4.5',
        'totem 4.7',
        'config 9',
        'config 10.1',
        'ipc appendix A',
        'evs-properties L5',
      ],
      faults: [],
    })
  })

  for (const [citation, fault] of [
    ['(spec: totem 4.6, 4.99)', 'no such section: totem 4.99'],
    ['(spec: knet 2 to 77)', 'no such section: knet 77'],
    ['(spec: totem L5)', 'no such section: totem L5'],
    ['(spec: totem 4.6, where it says so)', 'not understood: spec: totem 4.6, where it says so)'],
    ['(spec: folklore 3)', 'not understood: spec: folklore 3)'],
    ['(see totem 4.6)', 'not understood: totem 4.6)'],
  ] as const) {
    it(`are reported if they ${fault.startsWith('no such') ? 'name a missing section' : 'cannot be parsed'}, as in "${citation}"`, () =>
      assert.deepEqual(citationsIn(`// ${citation}`).faults, [fault]))
  }
})

describe('source comments', () => {
  it(`fit in ${COLUMNS} columns`, () => {
    const long = SOURCES.flatMap(({ name, text }) =>
      text
        .split('\n')
        .flatMap((line, i) => (line.length > COLUMNS && /^\s*(?:\/\/|\/\*|\*)/.test(line) ? [`${name}:${i + 1}`] : [])),
    )
    assert.deepEqual(long, [])
  })
})
