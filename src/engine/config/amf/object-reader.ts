// Typed access to the attributes, blocks and child objects of one object in amf.conf. In: the object, and the keys to
// read. Out: values or defaults. `finish` then reports every key that was not read as unknown.

import { type AmfObject, firstWord } from './grammar.js'
import { splitWords } from './words.js'

export interface AmfProblem {
  /** The line number, or 0 if the problem concerns the whole file or a model from a client. */
  readonly line: number
  readonly message: string
  /** Advice on how to fix the problem. */
  readonly help: string
}

const FLAGS: Readonly<Record<string, boolean>> = { true: true, false: false, 1: true, 0: false }
const YES_OR_NO = new Map(Object.entries({ yes: true, no: false, true: true, false: false, 1: true, 0: false }))
const SHORT_MS = 100
const NO_LINES: AmfObject['blocks'][number]['lines'] = []

export class ObjectReader {
  readonly object: AmfObject
  readonly #problems: AmfProblem[]
  readonly #warnings: AmfProblem[]
  readonly #asked = new Set<string>()

  constructor(object: AmfObject, problems: AmfProblem[], warnings: AmfProblem[]) {
    this.object = object
    this.#problems = problems
    this.#warnings = warnings
  }

  get name(): string {
    return this.object.name
  }

  report(message: string, help: string, line = this.object.line): void {
    this.#problems.push({ line, message, help })
  }

  warn(message: string, help: string, line = this.object.line): void {
    this.#warnings.push({ line, message, help })
  }

  has(key: string): boolean {
    return this.object.attributes.some(attribute => attribute.key === key)
  }

  /** Returns the line number of an attribute, or of the object if the attribute is absent. */
  lineOf(key: string): number {
    return this.object.attributes.find(attribute => attribute.key === key)?.line ?? this.object.line
  }

  /** Splits a value into words with shell quoting rules. Returns undefined if it is missing or invalid. */
  words(key: string): readonly string[] | undefined {
    const words = splitWords(this.text(key) ?? '')
    if ('message' in words) this.report(`${key} ${words.message}`, words.help, this.lineOf(key))
    else if (words.length > 0) return words
    else if (this.has(key)) this.report(`${key} is empty`, 'give it a value, or remove it', this.lineOf(key))
    return undefined
  }

  /** Parses an attribute's `NAME=VALUE` words. Errors do not quote values, which may be passwords. */
  pairs(key: string, words: readonly string[]): Readonly<Record<string, string>> {
    const pairs = new Map<string, string>()
    for (const [i, word] of words.entries()) {
      const [, name, value = ''] = /^([A-Za-z_][\w-]*)=(.*)$/.exec(word) ?? []
      if (name === undefined) {
        const help = 'write NAME=VALUE without spaces around =, and quote a value that has spaces'
        this.report(`parameter ${i + 1} of ${key} is not NAME=VALUE`, help, this.lineOf(key))
        break
      }
      if (pairs.has(name)) this.report(`${key} has ${name} twice`, 'keep one of them', this.lineOf(key))
      pairs.set(name, value)
    }
    return Object.fromEntries(pairs)
  }

  #take(key: string): { readonly value: string; readonly line: number } | undefined {
    this.#asked.add(key)
    const found = this.object.attributes.filter(attribute => attribute.key === key)
    const second = found[1]
    if (second !== undefined) this.report(`${key} appears twice`, 'keep one of them', second.line)
    return found[0]?.value === '' ? undefined : found[0]
  }

  text(key: string): string | undefined {
    return this.#take(key)?.value
  }

  /** Returns a required attribute, and reports a problem if it is missing. */
  needed(key: string, what: string): string {
    const value = this.text(key)
    if (value === undefined) this.report(`${key} is missing in ${describeObject(this.object)}`, `specify ${what}`)
    return value ?? ''
  }

  whole(key: string, otherwise: number, least = 0): number {
    const found = this.#take(key)
    if (found === undefined) return otherwise
    const number = Number(found.value)
    if (/^\d+$/.test(found.value) && Number.isSafeInteger(number) && number >= least) {
      // A very small value was probably meant as seconds, the unit that Pacemaker uses.
      if (/_(timeout|interval)$/.test(key) && number > 0 && number < SHORT_MS)
        this.warn(`${key} is only ${number} ms`, 'times are in milliseconds', found.line)
      return number
    }
    this.report(
      `${key} is not a whole number of at least ${least}: '${found.value}'`,
      `write only digits${isTime(key) ? ', in milliseconds' : ''}`,
      found.line,
    )
    return otherwise
  }

  flag(key: string, otherwise: boolean): boolean {
    const found = this.#take(key)
    if (found === undefined) return otherwise
    const value = FLAGS[found.value.toLowerCase()]
    if (value === undefined)
      this.report(`${key} is neither true nor false: '${found.value}'`, 'write true or false', found.line)
    return value ?? otherwise
  }

  /** Returns undefined if the attribute is missing or invalid. */
  yesOrNo(key: string): boolean | undefined {
    const word = this.words(key)?.join(' ')
    if (word === undefined) return undefined
    const value = YES_OR_NO.get(word.toLowerCase())
    if (value === undefined) this.report(`${key} is neither yes nor no: '${word}'`, 'write yes or no', this.lineOf(key))
    return value
  }

  word<Word extends string>(key: string, words: readonly Word[], otherwise: Word | undefined): Word {
    const found = this.#take(key)
    const word = words.find(each => each === found?.value.toLowerCase())
    if (word !== undefined) return word
    const help = `write one of ${words.join(', ')}`
    if (found !== undefined) this.report(`${key} has an unknown value: '${found.value}'`, help, found.line)
    else if (otherwise === undefined) this.report(`${key} is missing in ${describeObject(this.object)}`, help)
    return otherwise ?? words[0]!
  }

  /** Returns all values of a repeatable attribute. */
  all(key: string): readonly string[] {
    this.#asked.add(key)
    return this.object.attributes.filter(attribute => attribute.key === key).map(({ value }) => value)
  }

  lines(key: string): AmfObject['blocks'][number]['lines'] {
    this.#asked.add(key)
    return this.object.blocks.find(block => block.key === key)?.lines ?? NO_LINES
  }

  /** Returns the named blocks (`safCSIAttr = name {`) of this key, by name. */
  namedLines(key: string): ReadonlyMap<string, AmfObject['blocks'][number]['lines']> {
    const named = this.object.blocks.filter(block => block.key.startsWith(`${key}=`))
    for (const block of named) this.#asked.add(block.key)
    return new Map(named.map(block => [block.key.slice(key.length + 1), block.lines]))
  }

  objects<Made>(objectClass: string, make: (reader: ObjectReader) => Made): readonly Made[] {
    this.#asked.add(objectClass)
    const names = new Set<string>()
    return this.object.objects
      .filter(object => object.class === objectClass)
      .map(object => {
        const reader = new ObjectReader(object, this.#problems, this.#warnings)
        if (object.name === '') reader.report(`${objectClass} has no name`, `write ${objectClass} = NAME {`)
        else if (names.has(object.name)) reader.report(`${describeObject(object)} appears twice`, 'rename one of them')
        names.add(object.name)
        const made = make(reader)
        reader.finish()
        return made
      })
  }

  finish(): void {
    const { attributes, blocks, objects } = this.object
    const all = [
      ...attributes.map(({ key, line }) => ({ key, line })),
      ...blocks.map(({ key, line }) => ({ key, line })),
      ...objects.map(({ class: key, line }) => ({ key, line })),
    ]
    for (const { key, line } of all.sort((a, b) => a.line - b.line)) {
      if (this.#asked.has(key)) continue
      const near = [...this.#asked].find(each => each.toLowerCase() === key.toLowerCase())
      const help = near === undefined ? `${describeObject(this.object)} may have: ${this.#known}` : `write ${near}`
      this.report(`unknown key: '${firstWord(key)}'`, help, line)
    }
  }

  get #known(): string {
    return [...this.#asked].sort().join(', ')
  }
}

function isTime(key: string): boolean {
  return /timeout$|_(interval|delay|after)$/i.test(key)
}

export function describeObject({ class: objectClass, name }: Pick<AmfObject, 'class' | 'name'>): string {
  return objectClass === '' ? 'the file' : `${objectClass} = ${name}`
}
