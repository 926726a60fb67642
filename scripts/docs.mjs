// `npm run docs`: generates the API reference in dist/api from the declarations that the package ships. Exits with 1 if
// an export of an entry point has no comment. TypeDoc does not support TypeScript 7, so the first run installs it with
// its own compiler, as scripts/typedoc/package-lock.json pins them. A user's build never needs either.
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { basename, join, relative } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

/**
 * The parts of TypeDoc's model that the check reads.
 * @typedef {object} Reflection
 * @property {string} name
 * @property {{ summary: { text: string }[], getTag(name: string): unknown }} [comment]
 * @property {Reflection[]} [children]
 * @property {Reflection[]} [signatures]
 * @property {{ fullFileName: string }[]} [sources]
 * @property {() => Reflection} [getTargetReflectionDeep] only in an export that another entry point also has
 */

const root = fileURLToPath(new URL('..', import.meta.url))
const tools = join(root, 'dist/typedoc')
/** TypeDoc reads this copy of dist/types. */
const types = join(tools, 'types')
const output = join(root, 'dist/api')

/**
 * Does nothing if the tools were installed from the current lock file.
 * @returns {void}
 */
function installTools() {
  const pinned = join(root, 'scripts/typedoc')
  const lock = readFileSync(join(pinned, 'package-lock.json'), 'utf8')
  const stamp = join(tools, '.installed')
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === lock) return
  console.error('corosync-ts: installing TypeDoc (once)')
  rmSync(tools, { recursive: true, force: true })
  cpSync(pinned, tools, { recursive: true })
  const options = ['--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error']
  execFileSync('npm', ['ci', '--prefix', tools, ...options], { cwd: tools, stdio: 'inherit' })
  writeFileSync(stamp, lock)
}

/**
 * corosync-ts/sa replaces functions with constants of the same type. Their declarations, `f: typeof import("m").f`,
 * have neither parameters nor a comment, so the reference shows the originals.
 * @param {string} declarations
 * @returns {string} the same, with re-exports in place of such constants
 */
function withOriginalFunctions(declarations) {
  const constant = /(\w+): typeof import\(("[^"]+")\)\.\1\b/g
  return declarations.replace(/^export declare const (\w+: typeof import\("[^"]+"\)\.\w+(, )?)+;$/gm, statement =>
    [...statement.matchAll(constant)].map(([, name, module]) => `export { ${name} } from ${module};`).join('\n'),
  )
}

/**
 * @param {Reflection} reflection
 * @returns {boolean} whether it says what it is for, or what replaces it. One overload of a function suffices.
 */
function hasComment({ comment, signatures = [] }) {
  const hasSummary = comment?.summary.some(part => part.text.trim() !== '') ?? false
  return hasSummary || signatures.some(hasComment)
}

/**
 * @param {Reflection[]} modules
 * @returns {string[]} the exports without a comment, each as `SOURCE_FILE: NAME`
 */
function undocumentedIn(modules) {
  const exported = modules.flatMap(module => module.children ?? [])
  const declared = new Set(exported.map(each => each.getTargetReflectionDeep?.() ?? each))
  return [...declared]
    .filter(each => !hasComment(each))
    .map(({ name, sources }) => {
      const declarations = relative(types, sources?.[0]?.fullFileName ?? types)
      return `${join('src', declarations.replace(/\.d\.ts$/, '.ts'))}: ${name}`
    })
    .sort()
}

installTools()
const typedoc = createRequire(join(tools, 'package.json')).resolve('typedoc')
const { Application, TSConfigReader } = await import(pathToFileURL(typedoc).href)

/** @type {{ name: string, exports: Record<string, { require: { types: string } }> }} */
const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
const entryPoints = Object.values(manifest.exports).map(entry => join(types, basename(entry.require.types)))
rmSync(types, { recursive: true, force: true })
cpSync(join(root, 'dist/types'), types, { recursive: true })
for (const file of entryPoints) writeFileSync(file, withOriginalFunctions(readFileSync(file, 'utf8')))
const tsconfig = join(tools, 'tsconfig.json')
const compilerOptions = { target: 'es2023', lib: ['es2023'], module: 'nodenext', types: ['node'], skipLibCheck: true }
writeFileSync(tsconfig, JSON.stringify({ compilerOptions, files: entryPoints }))

const application = await Application.bootstrap(
  {
    entryPoints,
    tsconfig,
    name: manifest.name,
    readme: 'none',
    excludeInternal: true,
    // Leaves out the members that classes inherit from Node.js, such as those of EventEmitter.
    excludeExternals: true,
    disableGit: true,
    // The check needs the sources, and TypeDoc tracks them without git only if it has a template.
    sourceLinkTemplate: '{path}',
    logLevel: 'Warn',
  },
  [new TSConfigReader()],
)
const project = await application.convert()
if (project === undefined) process.exit(1)
/** @type {Reflection[]} */
const modules = project.children
for (const module of modules) module.name = module.name === 'index' ? manifest.name : `${manifest.name}/${module.name}`
const undocumented = undocumentedIn(modules)
// The pages would name lines of dist/types, which readers do not have at hand.
for (const reflection of Object.values(project.reflections)) delete reflection.sources
await application.generateDocs(project, output)
if (application.logger.hasErrors()) process.exit(1)

console.log(`wrote ${relative(root, output)}/index.html`)
if (undocumented.length > 0) {
  console.error(`${undocumented.join('\n')}\nexports without a comment: ${undocumented.length}`)
  process.exitCode = 1
}
