// Bundles the modules of each program in bin/ into dist/programs/NAME.js, with a source map and V8's code cache. A
// bundle is a function that bin/start.cjs calls. The build runs this after the compiler.
// usage: node scripts/programs.mjs
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { appendFileSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import { renamePrivateMembers } from './private-names.mjs'

const root = join(dirname(fileURLToPath(import.meta.url)), '..')
const bin = join(root, 'bin')
const modules = join(root, 'dist', 'src')
const programs = join(root, 'dist', 'programs')
/**
 * The temporary output folder. It replaces dist/programs when it is complete, because programs may start during a
 * build.
 */
const made = join(root, 'dist', '.programs')

/** The modules that a program passes to start.cjs. */
function modulesOf(program) {
  const [, names] = /require\('\.\/start\.cjs'\)\(\[([^\]]+)\]/.exec(readFileSync(join(bin, program), 'utf8')) ?? []
  return names?.split(',').map(name => name.trim().slice(1, -1))
}

/** Each module keeps its own `import.meta.url`. Positions are those of the compiled module, not of its source. */
function sourceOf(path) {
  const name = relative(modules, path)
  return renamePrivateMembers(name, readFileSync(path, 'utf8'))
    .replace(/^\/\/# sourceMappingURL=.*/m, '')
    .replaceAll('import.meta.url', `$url(${JSON.stringify(name)})`)
}

/** Most modules are part of several bundles. */
const sources = new Map()
const modulesInPlace = {
  name: 'modules in place',
  setup({ onLoad }) {
    onLoad({ filter: /\.js$/ }, ({ path }) => {
      if (!sources.has(path)) sources.set(path, sourceOf(path))
      return { contents: sources.get(path) }
    })
  },
}

rmSync(made, { recursive: true, force: true })
mkdirSync(made, { recursive: true })
/** Programs with the same modules share a bundle. */
const bundles = new Map(
  readdirSync(bin)
    .map(modulesOf)
    .filter(Boolean)
    .map(names => [basename(names.at(-1)), names]),
)
await Promise.all(
  [...bundles].map(async ([bundle, names]) => {
    const outfile = join(made, `${bundle}.js`)
    await build({
      stdin: {
        contents: names.map((name, i) => `export * as _${i} from './${name}.js'`).join('\n'),
        resolveDir: modules,
      },
      outfile,
      bundle: true,
      packages: 'external',
      platform: 'node',
      target: 'node20',
      format: 'cjs',
      // Node.js reads the file as Latin-1, which takes a third of the time of UTF-8.
      charset: 'ascii',
      // Constants of other modules become plain numbers.
      minifySyntax: true,
      // Until V8 has optimised a function, this constant costs two property lookups.
      define: { 'Number.POSITIVE_INFINITY': 'Infinity' },
      minifyWhitespace: true,
      lineLimit: 200,
      sourcemap: 'external',
      sourcesContent: false,
      banner: { js: '(function (module, require, $url) {' },
      footer: { js: '})' },
      plugins: [modulesInPlace],
      logLevel: 'warning',
    })
    // start.cjs uses this hash to check that a code cache belongs to the bundle.
    appendFileSync(outfile, `//${createHash('sha256').update(readFileSync(outfile)).digest('hex').slice(0, 16)}`)
  }),
)
writeFileSync(join(made, 'package.json'), '{ "type": "commonjs" }\n')
const { status } = spawnSync(process.execPath, [join(bin, 'compile.cjs'), made], {
  stdio: ['ignore', 'inherit', 'inherit'],
})
if (status !== 0) process.exit(status ?? 1)
rmSync(programs, { recursive: true, force: true })
renameSync(made, programs)
