// Resolves abbreviated names, such as `web` or `safSu=a,safSg=web`, to the distinguished names of a model. In: a
// catalog. Out: distinguished names, and the shortest unambiguous name of each entity.

import type { Catalog } from './catalog.js'

interface Part {
  readonly class: string | undefined
  readonly name: string
}

export class AmfNames {
  readonly #parts: ReadonlyMap<string, readonly Part[]>
  /** The distinguished names, keyed by the entity's own name. */
  readonly #called = new Map<string, string[]>()
  readonly #short = new Map<string, string>()

  constructor({ lockable, components }: Catalog) {
    this.#parts = new Map([...lockable, ...components.keys()].map(dn => [dn, partsOf(dn)]))
    for (const [dn, [own]] of this.#parts) {
      const known = this.#called.get(own!.name)
      if (known === undefined) this.#called.set(own!.name, [dn])
      else known.push(dn)
    }
  }

  /**
   * Returns all distinguished names that match the text. The text starts with the entity's own name, and may omit
   * enclosing entities: `c,web` is a component c anywhere in web.
   */
  match(text: string): readonly string[] {
    if (this.#parts.has(text)) return [text]
    const [first, ...around] = partsOf(text)
    return (this.#called.get(first!.name) ?? []).flatMap(dn => {
      const [own, ...outer] = this.#parts.get(dn)!
      if (!isLike(own!, first!)) return []
      let at = 0
      for (const part of outer) if (at < around.length && isLike(part, around[at]!)) at++
      return at === around.length ? dn : []
    })
  }

  /** The shortest unambiguous name of the entity. */
  shortOf(dn: string): string {
    const short = this.#short.get(dn) ?? this.#shorten(dn)
    this.#short.set(dn, short)
    return short
  }

  #shorten(dn: string): string {
    const parts = this.#parts.get(dn) ?? []
    const texts = parts.flatMap((_, i) => {
      const inner = parts.slice(0, i + 1)
      return [inner.map(({ name }) => name).join(','), dn.split(',', i + 1).join(',')]
    })
    return texts.find(text => this.match(text).length === 1) ?? dn
  }

  /** Names the entity for use in a sentence: `unit u1`, `component c of u1`. */
  wordsOf(dn: string): string {
    const kind = KINDS[dn.slice(0, dn.indexOf('='))]
    const names = partsOf(this.shortOf(dn)).map(({ name }) => name)
    return `${kind} ${names.join(' of ')}`
  }
}

/** The word for each kind of entity, keyed by the class in its distinguished name. */
const KINDS: Readonly<Record<string, string>> = {
  safAmfCluster: 'cluster',
  safAmfNode: 'node',
  safApp: 'application',
  safSg: 'group',
  safSu: 'unit',
  safComp: 'component',
  safSi: 'instance',
}

/** Splits a name into its parts. Entity names contain no commas, and class names begin with `saf`. */
function partsOf(text: string): readonly Part[] {
  return text.split(',').map(part => {
    const [, objectClass, name] = /^\s*(saf\w+)\s*=\s*(.*?)\s*$/i.exec(part) ?? []
    return { class: objectClass?.toLowerCase(), name: name ?? part.trim() }
  })
}

function isLike(part: Part, wanted: Part): boolean {
  return part.name === wanted.name && (wanted.class === undefined || wanted.class === part.class)
}
