// Bundles src/ into the code that is shipped, with Rolldown. The library and the programs share CommonJS chunks, which
// Jest and V8's code cache accept. They keep their names and line breaks, because applications' stack traces show them.
//
// Most steps here and in bin/start.cjs shorten the start of a program. Without them, it needs this much more CPU:
//
// - The code cache: 50 % for the daemon on Node.js 20. `module.enableCompileCache` instead costs corosync-node 14 %.
// - Separate chunks for tools, which load modules of Node.js at first use: 25 % for `corosync-services get`.
// - Compiling each chunk at its first use: over 10 % for corosync-node.
// - Compressed source maps, read at the first stack trace: 7 %, and the package would grow by 3 MB.
// - Exports as values instead of getters: 4 to 7 %.
import { createHash } from 'node:crypto'
import { readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { basename, join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import { build } from 'rolldown'
import start from '../bin/start.cjs'
import { INTERNAL_MODULES, withPlainMembers } from './private-members.mjs'

/** @typedef {import('rolldown').Plugin} Plugin */

const root = fileURLToPath(new URL('..', import.meta.url))

/** A guard must kill while the disk hangs, so it is one file, which runs all its modules at the start. */
const GUARD = /(guard|keeper)-program$/
/** The guards, and tools that scripts run often, share no chunks: a few large files load faster than many small ones. */
const SEPARATE = /-program$/

/** Reading `performance` loads nine modules of Node.js. A separate program shares its clock with no other code. */
const OWN_CLOCK = { 'performance.now': '(() => process.uptime() * 1000)' }

/** A library must not exit the process, so it throws an error that has no stack trace. */
const VERSION_CHECK = `if (!process.getBuiltinModule) {
  const unsupportedVersion = new Error('${start.NODE_NEEDED}, not ' + process.version)
  unsupportedVersion.stack = String(unsupportedVersion)
  throw unsupportedVersion
}`

/** The value of `import.meta.url`. An application that is bundled as an ES module has no `__filename`. */
const OWN_URL = `process.getBuiltinModule('node:url').pathToFileURL(
  typeof __filename === 'string' ? __filename : (process.argv[1] ?? '')).href`

/** @type {import('rolldown').InputOptions} */
const INPUT = {
  cwd: root,
  platform: 'node',
  // Packages and built-in modules, but not the drive letters of Windows.
  external: /^[\w@](?!:)/,
  treeshake: { moduleSideEffects: false },
  optimization: { inlineConst: { mode: 'all', pass: 3 } },
  checks: { pluginTimings: false, ineffectiveDynamicImport: false },
}

/** @type {import('rolldown').OutputOptions} */
const COMMONJS = {
  format: 'cjs',
  entryFileNames: '[name].cjs',
  chunkFileNames: '[name]-[hash].cjs',
  strict: true,
  dynamicImportInCjs: false,
  externalLiveBindings: false,
  generatedCode: { symbols: false },
  minify: { mangle: false, codegen: { removeWhitespace: false } },
  minifyInternalExports: false,
  // V8 checks at each use that a `const` is initialised.
  topLevelVar: true,
  // With one other character, V8 would store the whole chunk in two bytes each.
  charset: 'ascii',
  sourcemapExcludeSources: true,
}

/**
 * Puts the status pages and the program of the lease thread into the modules that would read them, because an
 * application's bundle has no files of the package.
 * @type {Plugin}
 */
const inlineFiles = {
  name: 'inline files',
  load: {
    filter: { id: /\b(status-page.pages|lease-thread-text)\.ts$/ },
    async handler(path) {
      if (basename(path) === 'pages.ts') {
        const files = readdirSync(join(root, 'conf')).filter(file => file.endsWith('.html'))
        const pages = files.map(file => [basename(file, '.html'), readFileSync(join(root, 'conf', file), 'utf8')])
        return `export const pageText = name => (${JSON.stringify(Object.fromEntries(pages))})[name]`
      }
      const input = path.replace(/text\.ts$/, 'program.ts')
      const { output } = await build({ ...INPUT, input, write: false, output: { format: 'cjs', minify: true } })
      return `export const LEASE_THREAD_TEXT = ${JSON.stringify(output[0].code)}`
    },
  },
}

/** @type {Plugin} */
const plainMembers = {
  name: 'plain members',
  transform(code, path) {
    const name = relative(join(root, 'src'), path).replaceAll(sep, '/')
    return INTERNAL_MODULES.some(pattern => pattern.test(name)) ? { code: withPlainMembers(code), map: null } : null
  },
}

/**
 * Loads each built-in module when the first of its exports is read. Rolldown copies those with a default import.
 * @type {(code: string) => string}
 */
const withLazyBuiltins = code =>
  code.replace(/^let (\w+) = (require\("node:[\w/]+"\));$/gm, (line, name, loading) =>
    code.includes(`__toESM(${name}`)
      ? line
      : `var ${name} = new Proxy({}, { get: (_, key) => (${name} = ${loading})[key] });`,
  )

/**
 * What Rolldown has no options for. `entryPoints` get the ES module NAME.js, which has the same objects as NAME.cjs.
 * @type {(entryPoints: string[]) => Plugin}
 */
const finishChunks = entryPoints => ({
  name: 'finish chunks',
  renderChunk: (code, { name }) => ({
    code: (GUARD.test(name) ? code : withLazyBuiltins(code))
      // Getters would slow each call between chunks. No module exports a variable that changes.
      .replace(
        /^Object\.defineProperty\(exports, (".+"), \{\n.*\n.*\n\s*return (.+);\n.*\n\}\);$/gm,
        'exports[$1] = $2;',
      )
      // An application that is bundled as an ES module cannot `require` a built-in module.
      .replaceAll('require("node:', 'process.getBuiltinModule("node:'),
    // The exports follow the last line that has a source.
    map: null,
  }),
  generateBundle(_, files) {
    for (const [name, file] of Object.entries(files)) {
      if (file.type === 'asset') {
        delete files[name]
        this.emitFile({ type: 'asset', fileName: `${name}.gz`, source: gzipSync(file.source) })
        continue
      }
      // bin/start.cjs uses this hash to check that a code cache belongs to the chunk.
      file.code += `//${createHash('sha256').update(file.code).digest('hex').slice(0, 16)}`
      if (file.isEntry && entryPoints.includes(file.name)) {
        const source = `import entry from './${name}'\nexport const { ${file.exports.join(', ')} } = entry\n`
        this.emitFile({ type: 'asset', fileName: `${file.name}.js`, source })
      }
    }
  },
})

/**
 * The modules that the files of bin/ pass to start.cjs.
 * @returns {string[]}
 */
export function programModules() {
  const texts = readdirSync(join(root, 'bin')).map(file => readFileSync(join(root, 'bin', file), 'utf8'))
  const lists = [...texts.join('').matchAll(/require\('\.\/start\.cjs'\)\(\s*\[([^\]]+)\]/g)]
  const names = lists.flatMap(([, list = '']) => list.split(',').map(name => name.trim().slice(1, -1)))
  return [...new Set(names)]
}

/**
 * Replaces `folder` with the chunks of some modules, which are named by their paths below src/.
 * @param {string} folder
 * @param {string[]} entryPoints modules that applications import. Each gets NAME.cjs, NAME.js and NAME.mjs
 * @param {string[]} programs modules that bin/start.cjs loads. Only with them, chunks get source maps
 * @returns {Promise<void>}
 */
export async function bundle(folder, entryPoints, programs) {
  // Programs may start during a build, so the folder is replaced when it is complete.
  const dir = `${folder}.new`
  /** @type {(names: string[], output: import('rolldown').OutputOptions) => import('rolldown').BuildOptions} */
  const options = (names, output) => ({
    ...INPUT,
    input: Object.fromEntries(names.map(name => [basename(start.chunkOf(name), '.cjs'), `./src/${name}.ts`])),
    plugins: [inlineFiles],
    output: { dir, comments: false, keepNames: true, hashCharacters: 'base36', ...output },
  })
  /** @type {(names: string[], define?: Record<string, string>) => import('rolldown').BuildOptions} */
  const commonJs = (names, define) => ({
    ...options(names, {
      ...COMMONJS,
      sourcemap: programs.length > 0 && 'hidden',
      intro: ({ isEntry, name }) => (isEntry && entryPoints.includes(name) ? VERSION_CHECK : ''),
    }),
    plugins: [inlineFiles, plainMembers, finishChunks(entryPoints)],
    // Until V8 has optimised a function, `Number.POSITIVE_INFINITY` costs two property lookups.
    transform: { define: { 'import.meta.url': OWN_URL, 'Number.POSITIVE_INFINITY': 'Infinity', ...define } },
  })
  rmSync(dir, { recursive: true, force: true })
  await build([
    commonJs([...entryPoints, ...programs.filter(name => !SEPARATE.test(name))]),
    ...programs.filter(name => SEPARATE.test(name)).map(name => commonJs([name], OWN_CLOCK)),
    // A compact copy for bundlers. Rollup and Vite's development server read no CommonJS.
    options(entryPoints, { entryFileNames: '[name].mjs', chunkFileNames: '[name]-[hash].mjs', minify: true }),
  ])
  rmSync(folder, { recursive: true, force: true })
  renameSync(dir, folder)
}
