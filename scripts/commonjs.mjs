// Bundles the package's entry points into dist/commonjs/, for loaders whose `require` cannot load an ES module, such as
// that of Jest. One minified file has them all, so each class exists once. The build runs this after the compiler.
// usage: node scripts/commonjs.mjs ENTRY_POINT...
import { readFileSync, writeFileSync } from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'

const dist = join(dirname(fileURLToPath(import.meta.url)), '..', 'dist')
const output = join(dist, 'commonjs')
const names = process.argv.slice(2)

/** As in exports.mjs, each module keeps the URL by which it finds other files. */
const modulesInPlace = {
  name: 'modules in place',
  setup({ onLoad }) {
    onLoad({ filter: /\.js$/ }, ({ path }) => {
      const place = JSON.stringify(`/dist/${relative(dist, path).replaceAll('\\', '/')}`)
      const url = `require('node:url').pathToFileURL(__filename).href.replace(${/\/dist\/commonjs\/[^/]+$/}, ${place})`
      return { contents: readFileSync(path, 'utf8').replaceAll('import.meta.url', url) }
    })
  },
}

await build({
  stdin: {
    contents: names.map(name => `exports.${name} = () => require('./src/${name}.js')\n`).join(''),
    resolveDir: dist,
  },
  outfile: join(output, 'all.cjs'),
  banner: { js: "'use strict';" },
  bundle: true,
  minify: true,
  keepNames: true,
  lineLimit: 200,
  packages: 'external',
  platform: 'node',
  target: 'node20',
  format: 'cjs',
  supported: { 'dynamic-import': false },
  plugins: [modulesInPlace],
  logLevel: 'warning',
})
for (const name of names)
  writeFileSync(join(output, `${name}.cjs`), `module.exports = require('./all.cjs').${name}()\n`)
