// What the parts of a translation share: the lines of the new file, the notes for the administrator, and the keys of a
// section as one can read and change them.

import type { ItemEvent } from '../grammar.js'
import type { FileSection, LineEdits } from './lines.js'

/** `todo`: the old file does not say it, so the administrator has to. */
type NoteKind = 'todo' | 'changed' | 'dropped'

export interface TranslationNote {
  readonly kind: NoteKind
  /** Line of the old file. */
  readonly line?: number
  readonly text: string
}

export interface TranslationDraft {
  readonly edits: LineEdits
  readonly notes: TranslationNote[]
}

/** The keys of all sections of one name. As in the parser, the last value of a repeated key counts. */
export class SectionKeys {
  readonly #draft: TranslationDraft
  readonly #path: string
  readonly #sections: readonly FileSection[]

  /** There is at least one section. */
  constructor(draft: TranslationDraft, path: string, sections: readonly FileSection[]) {
    this.#draft = draft
    this.#path = path
    this.#sections = sections
  }

  #items(key: string): ItemEvent[] {
    return this.#sections.flatMap(section => section.items.filter(item => item.key === key))
  }

  value(key: string): string | undefined {
    return this.#items(key).at(-1)?.value
  }

  /** Without `why` there is no note. */
  set(key: string, value: string, why?: string): void {
    const { edits, notes } = this.#draft
    const items = this.#items(key)
    const last = items.pop()
    for (const item of items) edits.drop(item.line)
    if (last?.value === value) return
    if (last === undefined) edits.insertBefore(this.#sections[0]!.end, [`${this.#indent()}${key}: ${value}`])
    else edits.replace(last.line, `${edits.indentOf(last.line)}${key}: ${value}`)
    if (why === undefined) return
    const text = `${this.#path}.${key}: ${value}. ${why}`
    notes.push({ kind: 'changed', text, ...(last === undefined ? {} : { line: last.line }) })
  }

  drop(key: string, why?: string): void {
    for (const { line, value } of this.#items(key)) {
      this.#draft.edits.drop(line)
      const text = `${this.#path}.${key}: ${value}. ${why}`
      if (why !== undefined) this.#draft.notes.push({ kind: 'dropped', line, text })
    }
  }

  /** What changes although the file does not have the key. */
  remark(key: string, text: string): void {
    this.#draft.notes.push({ kind: 'changed', text: `${this.#path}.${key}. ${text}` })
  }

  rename(key: string, name: string): void {
    for (const { line, value } of this.#items(key)) {
      this.#draft.edits.replace(line, `${this.#draft.edits.indentOf(line)}${name}: ${value}`)
    }
  }

  #indent(): string {
    const { items, line } = this.#sections[0]!
    const { edits } = this.#draft
    return items[0] === undefined ? `${edits.indentOf(line)}\t` : edits.indentOf(items[0].line)
  }
}
