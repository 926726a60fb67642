// Edits a configuration file line by line, so that unchanged lines and comments are preserved. In: the text and the
// parser's events. Out: the new text. It does not interpret keys.

import type { ConfigEvent, ItemEvent } from '../grammar.js'

/** A section, with the line numbers of its opening and closing braces. */
export interface FileSection {
  readonly name: string
  readonly line: number
  end: number
  readonly items: ItemEvent[]
  readonly sections: FileSection[]
}

/** Builds the section tree. The root is an unnamed section that represents the whole file. */
export function sectionsOf(events: readonly ConfigEvent[]): FileSection {
  const root: FileSection = { name: '', line: 0, end: 0, items: [], sections: [] }
  const open = [root]
  for (const event of events) {
    const section = open[open.length - 1]!
    if (event.kind === 'item') section.items.push(event)
    else if (event.kind === 'close') open.pop()!.end = event.line
    else {
      const inner: FileSection = { name: event.name, line: event.line, end: event.line, items: [], sections: [] }
      section.sections.push(inner)
      open.push(inner)
    }
  }
  return root
}

export class LineEdits {
  readonly #lines: string[]
  readonly #dropped = new Set<number>()
  readonly #inserted = new Map<number, string[]>()

  constructor(text: string) {
    this.#lines = text.replace(/\n$/, '').split('\n')
  }

  /** The number of the last line. */
  get last(): number {
    return this.#lines.length
  }

  indentOf(line: number): string {
    return /^[ \t]*/.exec(this.#lines[line - 1] ?? '')![0]
  }

  /** Deletes lines, along with the comments directly above them. Comments at the top of the file are kept. */
  drop(from: number, to = from): void {
    for (let line = from; line <= to; line++) this.#dropped.add(line)
  }

  replace(line: number, text: string): void {
    this.#lines[line - 1] = text
  }

  /** Inserts lines before `line`. Multiple insertions at the same position keep their order. */
  insertBefore(line: number, texts: readonly string[]): void {
    this.#inserted.set(line, [...(this.#inserted.get(line) ?? []), ...texts])
  }

  text(): string {
    const out = new Output()
    let comments: string[] = []
    for (let line = 1; line <= this.#lines.length + 1; line++) {
      const text = this.#lines[line - 1]
      const inserted = this.#inserted.get(line)
      if (inserted !== undefined || text === undefined) {
        out.write(...comments, ...(inserted ?? []))
        comments = []
      }
      if (text === undefined) break
      if (this.#dropped.has(line)) {
        if (out.lines.length === 0) out.write(...comments)
        comments = []
        out.gap = true
      } else if (/^[ \t]*#/.test(text)) comments.push(text)
      else {
        out.write(...comments, text)
        comments = []
      }
    }
    return `${out.lines.join('\n').trimEnd()}\n`
  }
}

/** Collects the output lines, omitting blank lines left over from deletions. */
class Output {
  readonly lines: string[] = []
  gap = false

  write(...texts: readonly string[]): void {
    for (const text of texts) {
      const isBlank = text.trim() === ''
      const before = this.lines[this.lines.length - 1]
      if (this.gap && isBlank && (before === undefined || /(^|\{)\s*$/.test(before))) continue
      if (this.gap && text.trim() === '}' && before?.trim() === '') this.lines.pop()
      if (!isBlank) this.gap = false
      this.lines.push(text)
    }
  }
}
