// Bundles the compiled modules into the code that is shipped. The library, the programs and their threads share chunks,
// so each module exists once. Chunks are CommonJS, which Jest and V8's code cache accept. They keep their
// names and line breaks, because stack traces point into them.
import { createHash } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join, posix, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { build } from 'esbuild'
import start from '../bin/start.cjs'
import { toCommonJs } from './commonjs.mjs'
import { boundaries, isDeferred } from './deferred-modules.mjs'
import { INTERNAL_MODULES, withPlainMembers } from './private-members.mjs'

const root = fileURLToPath(new URL('..', import.meta.url))
const dist = join(root, 'dist')

/** @type {import('esbuild').BuildOptions} */
const SPLIT_BUNDLE = {
  absWorkingDir: dist,
  outdir: 'exports',
  write: false,
  bundle: true,
  // esbuild splits only ES modules.
  splitting: true,
  format: 'esm',
  packages: 'external',
  platform: 'node',
  target: 'node20',
  logLevel: 'warning',
}

const RE_EXPORTED_CONSTANTS = /^saforum\/(amf|ckpt|evt|msg)\/types\.js$/

/** Runs before any chunk. A library must not exit the process, so it throws an error that has no stack trace. */
const VERSION_CHECK = `if (!process.getBuiltinModule) {
  const unsupportedVersion = new Error('${start.NODE_NEEDED}, not ' + process.version)
  unsupportedVersion.stack = String(unsupportedVersion)
  throw unsupportedVersion
}
`

/** Provides `import.meta.url`. An application's bundle has either that or `__filename`, depending on its format. */
const LOCATION = {
  'location.cjs':
    VERSION_CHECK +
    "if (typeof __filename === 'string') exports.url = process.getBuiltinModule('node:url').pathToFileURL(__filename).href\n" +
    'exports.update = url => { if (url) exports.url = url }\n',
  'location.js': "import location from './location.cjs'\nlocation.update(import.meta.url)\n",
}

/**
 * The modules that the files of bin/ pass to start.cjs.
 * @returns {string[]}
 */
export function programModules() {
  const names = readdirSync(join(root, 'bin')).flatMap(file => {
    const [, list] =
      /require\('\.\/start\.cjs'\)\(\s*\[([^\]]+)\]/.exec(readFileSync(join(root, 'bin', file), 'utf8')) ?? []
    return list?.split(',').map(name => name.trim().slice(1, -1)) ?? []
  })
  return [...new Set(names)]
}

/**
 * Restores the names of top-level classes and functions that esbuild has changed to `_Name` or `name2`. Its option
 * `keepNames` would also define a property on every named closure at run time.
 * @param {string} text a chunk
 * @param {string[]} inputs the paths of its modules below dist/
 * @returns {string} statements to append
 */
function originalNames(text, inputs) {
  const source = inputs.map(path => readFileSync(join(dist, path), 'utf8')).join('\n')
  const declared = new Set(source.match(/(?<=^(?:export )?(?:async )?(?:class|const|function\*?) )\w+/gm))
  const declarations = text.matchAll(/^(?:(?:var|\S.*,) (\w+) = class\b( _)?|(?:async )?function\*? (\w+))/gm)
  const lines = [...declarations].map(([, className, underscore, variable = className]) => {
    let name = variable
    while (!declared.has(name) && /\d$/.test(name)) name = name.slice(0, -1)
    return name === variable && !underscore ? '' : `Object.defineProperty(${variable}, "name", { value: "${name}" });\n`
  })
  return lines.join('')
}

/**
 * The chunks that a chunk may load, at once or on demand.
 * @param {string[]} names
 * @param {Map<string, { code: string }>} chunks
 * @returns {string[]}
 */
function reachableChunks(names, chunks) {
  const reached = new Set(names)
  for (const each of reached)
    for (const [, name] of chunks.get(each).code.matchAll(/require\("\.\/([\w-]+\.cjs)"\)/g))
      if (chunks.has(name)) reached.add(name)
  return [...reached]
}

/**
 * @param {string} name a chunk
 * @param {import('esbuild').Metafile} metafile
 * @param {boolean} hasPrograms
 * @returns {import('./commonjs.mjs').ImportRules}
 */
function importRules(name, { outputs }, hasPrograms) {
  const modulesOf = specifier => Object.keys(outputs[posix.join('exports', specifier)]?.inputs ?? {})
  return {
    isDeferred: specifier => hasPrograms && isDeferred(modulesOf(name), modulesOf(specifier)),
    runsEntry: specifier => modulesOf(specifier).includes(outputs[`exports/${name}`].entryPoint),
  }
}

/**
 * Provides the entry points `boundary:N`, which only make esbuild split chunks.
 * @param {string[][]} imports the modules of each
 * @returns {import('esbuild').Plugin}
 */
function boundaryPlugin(imports) {
  return {
    name: 'boundaries',
    setup({ onResolve, onLoad }) {
      onResolve({ filter: /^boundary:/ }, ({ path }) => ({ path: path.split(':')[1], namespace: 'boundary' }))
      onLoad({ filter: /./, namespace: 'boundary' }, ({ path }) => ({
        contents: imports[Number(path)].map(module => `import './${module}'\n`).join(''),
        resolveDir: dist,
      }))
    },
  }
}

/**
 * A compact copy of the library as ES modules, for bundlers. Rollup and Vite's development server read no CommonJS.
 * @param {string[]} entryPoints each gets NAME.mjs
 * @returns {Promise<Record<string, string>>} the texts by file name
 */
async function forBundlers(entryPoints) {
  const { outputFiles } = await build({
    ...SPLIT_BUNDLE,
    entryPoints: entryPoints.map(name => `src/${name}.js`),
    outExtension: { '.js': '.mjs' },
    minify: true,
    keepNames: true,
    lineLimit: 200,
  })
  // rpmlint reports empty files.
  return Object.fromEntries(outputFiles.map(({ path, text }) => [basename(path), text || 'export {}\n']))
}

/**
 * Drops the source map, so that positions refer to the compiled module.
 * @param {string} path
 * @returns {string}
 */
function moduleText(path) {
  const text = readFileSync(path, 'utf8').replace(/^\/\/# sourceMappingURL=.*/m, '')
  const name = relative(join(dist, 'src'), path).replaceAll(sep, '/')
  // If a namespace re-exports an inlined constant from another chunk, esbuild omits its import.
  if (RE_EXPORTED_CONSTANTS.test(name)) return text.replace(/^export const /gm, 'export var ')
  return INTERNAL_MODULES.some(pattern => pattern.test(name)) ? withPlainMembers(text) : text
}

/**
 * Replaces `folder` with the chunks of some modules, which are named by their paths below src/.
 * @param {string} folder
 * @param {string[]} entryPoints modules that applications import. Each gets NAME.cjs, and the ES module NAME.js
 * @param {string[]} programs modules that bin/start.cjs loads. Only with them, chunks get source maps
 * @returns {Promise<void>}
 */
export async function bundle(folder, entryPoints, programs) {
  const hasPrograms = programs.length > 0
  const entries = [...entryPoints, ...programs].map(name => ({
    in: `src/${name}.js`,
    out: basename(start.chunkOf(name), '.cjs'),
  }))
  const splits = hasPrograms ? boundaries(dist) : []
  const { outputFiles, metafile } = await build({
    ...SPLIT_BUNDLE,
    entryPoints: [...entries, ...splits.map((_, i) => ({ in: `boundary:${i}`, out: `boundary-${i}` }))],
    outExtension: { '.js': '.cjs' },
    metafile: true,
    // Constants of other modules become plain numbers.
    minifySyntax: true,
    // Until V8 has optimised a function, this constant costs two property lookups.
    define: { 'Number.POSITIVE_INFINITY': 'Infinity' },
    sourcemap: 'external',
    sourcesContent: false,
    plugins: [
      boundaryPlugin(splits),
      {
        name: 'compiled modules',
        setup: ({ onLoad }) => onLoad({ filter: /\.js$/ }, ({ path }) => ({ contents: moduleText(path) })),
      },
    ],
  })
  const texts = new Map(outputFiles.map(({ path, text }) => [basename(path), text]))
  const files = { ...LOCATION, ...(await forBundlers(entryPoints)) }
  const convert = name =>
    toCommonJs(texts.get(name), texts.get(`${name}.map`), importRules(name, metafile, hasPrograms))
  const chunks = new Map([...texts.keys()].filter(name => name.endsWith('.cjs')).map(name => [name, convert(name)]))
  const entryChunks = entries.map(({ out }) => `${out}.cjs`)
  for (const name of reachableChunks(entryChunks, chunks)) {
    const { code, map } = chunks.get(name)
    let text = code + originalNames(texts.get(name), Object.keys(metafile.outputs[`exports/${name}`].inputs))
    // On the first line, so that the source map stays valid.
    if (metafile.outputs[`exports/${name}`].entryPoint) text = text.replace('\n', ' require("./location.cjs");\n')
    if (programs.map(start.chunkOf).includes(name))
      text += `module.reachable = ${JSON.stringify(['location.cjs', ...reachableChunks([name], chunks)])};\n`
    // start.cjs uses this hash to check that a code cache belongs to the chunk.
    files[name] = `${text}//${createHash('sha256').update(text).digest('hex').slice(0, 16)}`
    if (map !== undefined && hasPrograms) files[`${name}.map`] = map
  }
  for (const name of entryPoints) {
    const names = metafile.outputs[`exports/${name}.cjs`].exports.map(each => `  ${each},\n`).join('')
    files[`${name}.js`] =
      `import './location.js'\nimport entry from './${name}.cjs'\nexport const {\n${names}} = entry\n`
  }
  // Programs may start during a build, so the folder is replaced when it is complete.
  const temporary = `${folder}.new`
  rmSync(temporary, { recursive: true, force: true })
  mkdirSync(temporary, { recursive: true })
  for (const [name, text] of Object.entries(files)) writeFileSync(join(temporary, name), text)
  rmSync(folder, { recursive: true, force: true })
  renameSync(temporary, folder)
}
