// Collects the type declarations that a package ships.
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
 * @param {string[]} uncommented folders of src/ whose doc comments are left out
 * @returns {void}
 */
export function writeDeclarations(folder, entryPoints, uncommented = []) {
  rmSync(folder, { recursive: true, force: true })
  const reached = new Set(entryPoints.map(name => join(modules, `${name}.d.ts`)))
  for (const file of reached) {
    const text = readFileSync(file, 'utf8')
    for (const [, name] of text.matchAll(/(?:from |import[ (])["'](\.[^"']+)\.js["']/g)) {
      reached.add(join(dirname(file), `${name}.d.ts`))
    }
    const copy = join(folder, relative(modules, file))
    mkdirSync(dirname(copy), { recursive: true })
    // The compiler's indentation would take 2 % of the client's package.
    const compact = text.replace(/^( {4})+/gm, indent => '\t'.repeat(indent.length / 4))
    const keepsComments = !uncommented.some(name => file.startsWith(join(modules, name, sep)))
    writeFileSync(copy, keepsComments ? compact : compact.replace(/^\t*\/\*\*[\s\S]*?\*\/\n?/gm, ''))
  }
  for (const name of entryPoints) writeFileSync(join(folder, `${name}.d.mts`), `export * from './${name}.js'\n`)
  writeFileSync(join(folder, 'package.json'), '{ "type": "commonjs" }\n')
}
