// Reads recordings line by line. In: the lines of one file. Out: the recorded runs ("lives"), each with its header and
// events. A file may hold several runs in sequence, and each may be truncated where its process was killed. A partial
// last line of a run is reported, but is not an error; any other invalid line is.

import {
  type EngineEvent,
  FormatError,
  type Header,
  type MemberEvent,
  NotJsonError,
  parseEngineEvent,
  parseHeader,
  parseMemberEvent,
} from './format.js'

interface CommonLife {
  /** Where the run's header is, as "FILE:LINE". */
  readonly place: string
  /** True if the run's last line is truncated. */
  halfLine: boolean
}
export interface EngineLife extends CommonLife {
  readonly header: Header & { readonly recorder: 'engine' }
  readonly events: EngineEvent[]
}
export interface MemberLife extends CommonLife {
  readonly header: Header & { readonly recorder: 'member' }
  readonly events: MemberEvent[]
}
export type Life = EngineLife | MemberLife

/** True if the run has no end event: its process was killed, or is still running. */
export function isCutOff(life: Life): boolean {
  return life.events.at(-1)?.event !== 'end'
}

export class TraceReader {
  readonly #file: string
  readonly #lives: Life[] = []
  #line = 0
  /** The error of the previous line, which is thrown unless that line turns out to be the last of its run. */
  #half: FormatError | undefined

  /** `file` is the name used in error messages. */
  constructor(file: string) {
    this.#file = file
  }

  /** Parses one complete line, without its newline. Throws FormatError, with file and line. */
  take(text: string): void {
    this.#line++
    if (this.#half !== undefined) {
      // A truncated line is allowed only just before the header of the next run.
      const life = this.#lives.at(-1)
      if (life === undefined || !isHeader(text)) throw this.#half
      life.halfLine = true
      this.#half = undefined
    }
    try {
      this.#parse(text)
    } catch (error) {
      if (!(error instanceof FormatError)) throw error
      const placed = new FormatError(`${this.#file}:${this.#line}: ${error.message}`)
      if (!(error instanceof NotJsonError)) throw placed
      this.#half = placed
    }
  }

  /** Finishes reading; `rest` is the text after the last newline. Throws FormatError, with file and line. */
  finish(rest: string): readonly Life[] {
    if (this.#half !== undefined) throw this.#half
    if (rest !== '') this.take(rest)
    const life = this.#lives.at(-1)
    if (life === undefined) throw this.#half ?? new FormatError(`${this.#file}: empty`)
    if (this.#half !== undefined) life.halfLine = true
    return this.#lives
  }

  #parse(text: string): void {
    const life = this.#lives.at(-1)
    if (life === undefined || text.startsWith('{"format"')) {
      const header = parseHeader(text)
      if (header === undefined) throw new FormatError('a recording begins with a header')
      const place = `${this.#file}:${this.#line}`
      this.#lives.push({ place, halfLine: false, header, events: [] } as Life)
      return
    }
    if (life.events.at(-1)?.event === 'end') throw new FormatError('an event after the end')
    if (life.header.recorder === 'engine') (life as EngineLife).events.push(parseEngineEvent(text))
    else (life as MemberLife).events.push(parseMemberEvent(text))
  }
}

function isHeader(text: string): boolean {
  try {
    return parseHeader(text) !== undefined
  } catch {
    return false
  }
}
