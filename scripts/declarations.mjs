// Collects the type declarations that a package ships: only those that its entry points need, or the client archive
// would exceed 1 MB. They are CommonJS, because TypeScript before 5.8 would otherwise refuse `require`.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'

const modules = fileURLToPath(new URL('../dist/src', import.meta.url))

/**
 * Replaces `folder` with the declarations that the entry points refer to, directly or not, as those of CommonJS.
 * Compilers before TypeScript 5.8 refuse `require` of a package whose declarations are those of an ES module.
 * The declarations for `import` re-export them.
 * @param {string} folder
 * @param {string[]} entryPoints
 * @param {RegExp} [uncommented] paths below src/ whose doc comments are left out, except where an entry point exports
 * @returns {void}
 */
export function writeDeclarations(folder, entryPoints, uncommented) {
  rmSync(folder, { recursive: true, force: true })
  const entries = entryPoints.map(name => join(modules, `${name}.d.ts`))
  const reached = new Set(entries)
  const exported = new Set()
  for (const file of reached) {
    const text = readFileSync(file, 'utf8')
    for (const [, name] of text.matchAll(/(?:from |import[ (])["'](\.[^"']+)\.js["']/g)) {
      const imported = join(dirname(file), `${name}.d.ts`)
      reached.add(imported)
      if (entries.includes(file)) exported.add(imported)
    }
    const copy = join(folder, relative(modules, file))
    mkdirSync(dirname(copy), { recursive: true })
    // The compiler's indentation would take 2 % of the client's package.
    const compact = text.replace(/^( {4})+/gm, indent => '\t'.repeat(indent.length / 4))
    const keepsComments = exported.has(file) || !uncommented?.test(relative(modules, file).replaceAll(sep, '/'))
    writeFileSync(copy, keepsComments ? compact : compact.replace(/^\t*\/\*\*[\s\S]*?\*\/\n?/gm, ''))
  }
  for (const name of entryPoints) writeFileSync(join(folder, `${name}.d.mts`), `export * from './${name}.js'\n`)
  writeFileSync(join(folder, 'package.json'), '{ "type": "commonjs" }\n')
}
