// Evaluates expressions over the top-level constants of src/, the macros of c/ and the watchdog times of the systemd
// units. It reads their text, so that a constant need not be exported, and no module is loaded.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'

interface Constant {
  readonly file: string
  readonly expression: string
  readonly isExported: boolean
}

const ROOT = new URL('../../../../', import.meta.url)
const SOURCES = [
  // The formatter indents every further line of a declaration, except its closing bracket.
  {
    folder: 'src',
    files: /^(?!sim\/).*\.ts$/,
    pattern: /^(?:export )?const ([A-Z]\w+)(?:: [^=\n]+)? =(.*(?:\n[ \]})].*)*)/gm,
  },
  { folder: 'c', files: /^(?!include|generated).*\.[ch]$/, pattern: /^#define (\w+) (.*)/gm },
  { folder: 'packaging', files: /\.service$/, pattern: /^(WatchdogSec)=(.*)/gm },
]

export class SourceConstants {
  readonly #constants = new Map<string, Constant[]>()
  readonly #globals: Readonly<Record<string, unknown>>

  /** Expressions may also use the names in `globals`. */
  constructor(globals: Readonly<Record<string, unknown>>) {
    this.#globals = { Math, Infinity: Number.POSITIVE_INFINITY, ...globals }
    for (const { folder, files, pattern } of SOURCES) {
      const paths = readdirSync(new URL(folder, ROOT), { recursive: true }).map(path => `${path}`)
      for (const file of paths.filter(path => files.test(path)).map(path => `${folder}/${path}`)) {
        for (const [text, name = '', expression = ''] of readFileSync(new URL(file, ROOT), 'utf8').matchAll(pattern)) {
          const constant = { file, expression, isExported: text.startsWith('export') || file.endsWith('.h') }
          this.#constants.set(name, [...(this.#constants.get(name) ?? []), constant])
        }
      }
    }
  }

  /** Without `file`, each name must be unique. With it, the end of a path, it must be defined there or be exported. */
  evaluate(expression: string, file?: string): unknown {
    const scope = new Proxy(this.#globals, {
      has: () => true,
      get: (globals, name) => (typeof name === 'string' ? (globals[name] ?? this.#valueOf(name, file)) : undefined),
    })
    const javaScript = expression.replace(/ as const$|(?<=\d)u\b/g, '').replace(/(?<=\d)min$/, ' * 60')
    return new Function('scope', `with (scope) return (${javaScript}\n)`)(scope)
  }

  #valueOf(name: string, file: string | undefined): unknown {
    const all = this.#constants.get(name) ?? assert.fail(`no constant is named ${name}`)
    const local = all.filter(each => file === undefined || `/${each.file}`.endsWith(`/${file}`))
    const [found, other] = local.length > 0 ? local : all.filter(each => each.isExported)
    assert.ok(found && !other, `name the file of ${name}: ${all.map(each => each.file).join(', ')}`)
    return this.evaluate(found.expression, found.file)
  }
}
