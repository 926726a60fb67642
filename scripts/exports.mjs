// Bundles the package's entry points into dist/exports/, which Node.js loads much faster than hundreds of modules. The
// entry points share chunks, so each class exists once. The code is not minified, because stack traces point into it.
// The build runs this after the compiler.
// usage: node scripts/exports.mjs ENTRY_POINT...
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'

const dist = join(dirname(fileURLToPath(import.meta.url)), '..', 'dist')
const bundles = join(dist, 'exports')
/** Replaces dist/exports when it is complete, because programs may start during a build. */
const temporary = join(dist, '.exports')

/** The names of the modules' top-level declarations. */
const declared = new Set()

/**
 * Each module keeps its own `import.meta.url`, by which it finds other files. Inside an application's bundle the
 * pattern does not match, so `isInPlace` is false.
 */
const modulesInPlace = {
  name: 'modules in place',
  setup({ onLoad }) {
    onLoad({ filter: /\.js$/ }, ({ path }) => {
      const text = readFileSync(path, 'utf8')
      for (const [, name] of text.matchAll(/^(?:export )?(?:async )?(?:class|const|function\*?) (\w+)/gm))
        declared.add(name)
      const place = JSON.stringify(`/dist/${relative(dist, path).replaceAll('\\', '/')}`)
      const url = `import.meta.url?.replace(${/\/dist\/exports\/[^/]+$/}, ${place})`
      return { contents: text.replaceAll('import.meta.url', url) }
    })
  },
}

/**
 * Restores the names of top-level classes and functions that esbuild has changed to `_Name` or `name2`. Its option
 * `keepNames` would also define a property on every named closure at run time.
 */
function withOriginalNames(text) {
  const declarations = text.matchAll(/^(?:var (\w+) = class\b( _)?|(?:async )?function\*? (\w+))/gm)
  const lines = [...declarations].map(([, className, underscore, variable = className]) => {
    let name = variable
    while (!declared.has(name) && /\d$/.test(name)) name = name.slice(0, -1)
    return name === variable && !underscore ? '' : `Object.defineProperty(${variable}, "name", { value: "${name}" });\n`
  })
  return text + lines.join('')
}

const { outputFiles } = await build({
  absWorkingDir: dist,
  entryPoints: process.argv.slice(2).map(name => `src/${name}.js`),
  outdir: temporary,
  write: false,
  bundle: true,
  splitting: true,
  packages: 'external',
  platform: 'node',
  target: 'node20',
  format: 'esm',
  plugins: [modulesInPlace],
  logLevel: 'warning',
})
rmSync(temporary, { recursive: true, force: true })
mkdirSync(temporary)
for (const { path, text } of outputFiles) writeFileSync(path, withOriginalNames(text))
rmSync(bundles, { recursive: true, force: true })
renameSync(temporary, bundles)
