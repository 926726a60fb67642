// Takes the attributes, blocks and objects out of one object of amf.conf. In: the object; what is asked for, with its
// type. Out: values, or defaults. Afterwards, `finish` reports whatever nobody has asked for.

import type { AmfObject } from './grammar.js'

export interface AmfProblem {
  /** 0: the file as a whole, or a model from a program. */
  readonly line: number
  readonly message: string
  /** How to correct it. */
  readonly help: string
}

const FLAGS: Readonly<Record<string, boolean>> = { true: true, false: false, 1: true, 0: false }
const NO_LINES: AmfObject['blocks'][number]['lines'] = []

export class ObjectReader {
  readonly object: AmfObject
  readonly #problems: AmfProblem[]
  readonly #asked = new Set<string>()

  constructor(object: AmfObject, problems: AmfProblem[]) {
    this.object = object
    this.#problems = problems
  }

  get name(): string {
    return this.object.name
  }

  report(message: string, help: string, line = this.object.line): void {
    this.#problems.push({ line, message, help })
  }

  #take(key: string): { readonly value: string; readonly line: number } | undefined {
    this.#asked.add(key)
    const found = this.object.attributes.filter(attribute => attribute.key === key)
    const second = found[1]
    if (second !== undefined) this.report(`${key} is there twice`, 'keep one of them', second.line)
    return found[0]?.value === '' ? undefined : found[0]
  }

  text(key: string): string | undefined {
    return this.#take(key)?.value
  }

  /** Reports it if it is missing. */
  needed(key: string, what: string): string {
    const value = this.text(key)
    if (value === undefined) this.report(`${key} is missing in ${describeObject(this.object)}`, `say ${what}`)
    return value ?? ''
  }

  whole(key: string, otherwise: number, least = 0): number {
    const found = this.#take(key)
    if (found === undefined) return otherwise
    const number = Number(found.value)
    if (/^\d+$/.test(found.value) && Number.isSafeInteger(number) && number >= least) return number
    this.report(`${key} is no whole number of at least ${least}: '${found.value}'`, 'write it with digits', found.line)
    return otherwise
  }

  flag(key: string, otherwise: boolean): boolean {
    const found = this.#take(key)
    if (found === undefined) return otherwise
    const value = FLAGS[found.value.toLowerCase()]
    if (value === undefined) this.report(`${key} is neither true nor false: '${found.value}'`, 'write one', found.line)
    return value ?? otherwise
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

  /** All values of an attribute that may be there several times. */
  all(key: string): readonly string[] {
    this.#asked.add(key)
    return this.object.attributes.filter(attribute => attribute.key === key).map(({ value }) => value)
  }

  lines(key: string): AmfObject['blocks'][number]['lines'] {
    this.#asked.add(key)
    return this.object.blocks.find(block => block.key === key)?.lines ?? NO_LINES
  }

  /** Blocks with a name: `safCSIAttr = name {`. */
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
        const reader = new ObjectReader(object, this.#problems)
        if (object.name === '') reader.report(`${objectClass} has no name`, `write ${objectClass} = NAME {`)
        else if (names.has(object.name)) reader.report(`${describeObject(object)} is there twice`, 'rename one of them')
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
      this.report(`unknown key: '${key}'`, help, line)
    }
  }

  get #known(): string {
    return [...this.#asked].sort().join(', ')
  }
}

export function describeObject({ class: objectClass, name }: Pick<AmfObject, 'class' | 'name'>): string {
  return objectClass === '' ? 'the file' : `${objectClass} = ${name}`
}
