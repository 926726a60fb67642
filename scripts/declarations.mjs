// Collects the type declarations that a package ships: those that its entry points refer to, directly or not. It relies
// on the layout of the compiler's output, in which top-level statements start their lines.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'

const modules = fileURLToPath(new URL('../dist/src', import.meta.url))

const EVERYTHING = '*'
/** A statement starts with its doc comment, if it has one. */
const STATEMENT_START = /(?<!\*\/\n)^(?=(?:\/\*\*(?:(?!\*\/).)*\*\/\n)?[a-z])/ms
const COMMENT = /^ *\/\*\*.*?\*\/\n/gms
const DECLARATION = /^(?:export )?(?:declare )?(?:abstract )?(?:class|const|function|interface|type) ([\w$]+)/
const NAME_LIST = /^(?:import|export) (?:type )?\{(.*)\}(?: from ["'](.+)["'])?;$/m
const OTHER_IMPORT = /(?:from |import[ (])["'](\.[^"']+)["'](?:\)\.([\w$]+))?/g

/**
 * A declaration, or one item of an import or export list.
 * @typedef {object} Binding
 * @property {string | undefined} name without one, it is always kept
 * @property {string} text
 * @property {[file: string, name: string][]} uses
 * @property {boolean} [isUsed]
 *
 * @typedef {{ text: string, list?: string, bindings: Binding[] }} Statement
 */

/**
 * @param {string} file
 * @param {string} text one of its statements
 * @returns {Statement}
 */
function parseStatement(file, text) {
  const fileOf = specifier => join(dirname(file), specifier.replace(/\.js$/, '.d.ts'))
  const code = text.replace(COMMENT, '')
  const [, list, source] = NAME_LIST.exec(code) ?? []
  if (list) {
    const origins = source === undefined ? [file] : source.startsWith('.') ? [fileOf(source)] : []
    const bindings = list.match(/[^, ][^,]*(?<! )/g).map(item => {
      const [original, name = original] = item.replace(/^type /, '').split(' as ')
      return { name, text: item, uses: origins.map(origin => [origin, original]) }
    })
    return { text, list, bindings }
  }
  // Any word may name a declaration of this file.
  const uses = Array.from(new Set(code.match(/[\w$]+/g)), word => [file, word])
  for (const [, specifier, name = EVERYTHING] of code.matchAll(OTHER_IMPORT)) uses.push([fileOf(specifier), name])
  return { text, bindings: [{ name: DECLARATION.exec(code)?.[1], text, uses }] }
}

/**
 * @param {string[]} entryPoints
 * @returns {Map<string, Statement[]>} the files that they need, with `isUsed` set
 */
function markUsed(entryPoints) {
  const files = new Map()
  const wanted = entryPoints.map(name => [join(modules, `${name}.d.ts`), EVERYTHING])
  for (const [file, name] of wanted) {
    const parse = text => parseStatement(file, text)
    if (!files.has(file)) files.set(file, readFileSync(file, 'utf8').split(STATEMENT_START).map(parse))
    for (const binding of files.get(file).flatMap(({ bindings }) => bindings)) {
      if (binding.isUsed || (name !== EVERYTHING && (binding.name ?? name) !== name)) continue
      binding.isUsed = true
      wanted.push(...binding.uses)
    }
  }
  return files
}

/**
 * @param {Statement} statement
 * @returns {string}
 */
function usedText({ text, list, bindings }) {
  const used = bindings.filter(({ isUsed }) => isUsed).map(binding => binding.text)
  if (used.length === 0) return ''
  return list ? text.replace(`{${list}}`, () => `{ ${used.join(', ')} }`) : text
}

/**
 * Replaces `folder` with the declarations of the entry points, as those of CommonJS.
 * Compilers before TypeScript 5.8 refuse `require` of a package whose declarations are those of an ES module.
 * The declarations for `import` re-export them.
 * @param {string} folder
 * @param {string[]} entryPoints
 * @returns {void}
 */
export function writeDeclarations(folder, entryPoints) {
  rmSync(folder, { recursive: true, force: true })
  for (const [file, statements] of markUsed(entryPoints)) {
    const copy = join(folder, relative(modules, file))
    mkdirSync(dirname(copy), { recursive: true })
    const text = statements.map(usedText).join('')
    writeFileSync(copy, text.replace(/(?<=^ *) {4}/gm, '\t'))
  }
  for (const name of entryPoints) writeFileSync(join(folder, `${name}.d.mts`), `export * from './${name}.js'\n`)
  writeFileSync(join(folder, 'package.json'), '{ "type": "commonjs" }\n')
}
