// State shared by the steps of a translation: the lines of the new file, the notes for the administrator, and read and
// write access to a section's keys.

import type { ItemEvent } from '../grammar.js'
import type { FileSection, LineEdits } from './lines.js'

/** `todo` marks information that the old file lacks and the administrator must supply. */
type NoteKind = 'todo' | 'changed' | 'dropped'

export interface TranslationNote {
  readonly kind: NoteKind
  /** The line number in the old file. */
  readonly line?: number
  readonly text: string
}

export interface TranslationDraft {
  readonly edits: LineEdits
  readonly notes: TranslationNote[]
}

/** The keys of all sections with the same name. As in the parser, the last value of a repeated key wins. */
export class SectionKeys {
  readonly #draft: TranslationDraft
  readonly #path: string
  readonly #sections: readonly FileSection[]

  /** `sections` must not be empty. */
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

  /** Sets a key. Adds a note for the administrator only if `why` is given. */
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

  /** Adds a note about behaviour that changes even though the file does not set the key. */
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
