// Installs the packages if node_modules differs from the lock file, and compiles the sources that have changed since
// the last build. It uses only Node.js, so that it runs in a fresh clone.
// Packaging runs the same build, and only reads its output.
// usage: node scripts/build.mjs [--shipped] [--clean]
//   --shipped   a user's build: leaves out tests and benchmarks, which need much more memory
//   --clean     compiles everything into an empty dist/
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { dirname, join, relative } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = join(dirname(fileURLToPath(import.meta.url)), '..')
const dist = join(root, 'dist')
/** What a build compiles, and the file that holds the state of those sources after it has succeeded. */
const shipped = { folders: ['src', 'examples'], stamp: join(dist, '.shipped') }
const everything = { folders: [...shipped.folders, 'test', 'bench'], stamp: join(dist, '.built') }
const isShippedOnly = process.argv.includes('--shipped')
/** The scopes that this build brings up to date. The first contains the others. */
const scopes = isShippedOnly ? [shipped] : [everything, shipped]
/** Exists while the compiler runs. One that is found at the start is left over from a build that was killed. */
const unfinished = join(dist, '.unfinished')
const hasLibrary = existsSync(join(root, 'src', 'index.ts'))
/** The modules behind `exports` in package.json. */
const entryPoints = ['index', 'client', 'sa', 'testing']
const [chunks, types] = ['exports', 'types'].map(name => join(dist, name))
/** The page of the timeline runs in a browser, not in Node, so it is a project of its own. */
const pageProject = join(root, 'src', 'sim', 'timeline', 'page', 'tsconfig.json')

function run(command, args, environment = {}) {
  const env = { ...process.env, ...environment }
  const done = spawnSync(command, args, { cwd: root, env, stdio: ['ignore', 'inherit', 'inherit'] })
  if (done.error) throw done.error
  return done.status ?? 1
}

function filesIn(folder) {
  if (!existsSync(folder)) return []
  return readdirSync(folder, { withFileTypes: true }).flatMap(entry => {
    const path = join(folder, entry.name)
    return entry.isDirectory() ? filesIn(path) : [path]
  })
}

/** @type {(scope: { folders: string[] }) => string[]} */
function sources({ folders }) {
  return folders.flatMap(folder => filesIn(join(root, folder))).filter(file => file.endsWith('.ts'))
}

/** A hash of sizes and times. Any difference counts, because a checkout or a copy may bring older files. */
function stateOf(files) {
  const hash = createHash('sha256')
  const others = [join(root, 'tsconfig.json'), join(root, 'package-lock.json'), ...filesIn(join(root, 'bin'))]
  others.push(...filesIn(join(root, 'scripts')), ...filesIn(join(root, 'conf')))
  for (const file of [...others, ...files]) {
    const { size, mtimeMs } = statSync(file)
    hash.update(`${relative(root, file)} ${size} ${mtimeMs}\n`)
  }
  return hash.digest('hex')
}

function compiled(source) {
  return join(dist, relative(root, source).replace(/\.ts$/, '.js'))
}

/** @type {(scope: { folders: string[], stamp: string }) => boolean} */
function isBuilt(scope) {
  const files = sources(scope)
  const outputs = [scope.stamp, ...files.map(compiled), ...(hasLibrary ? [chunks, types] : [])]
  return outputs.every(path => existsSync(path)) && readFileSync(scope.stamp, 'utf8') === stateOf(files)
}

/** Removes what was compiled from sources that are gone: a test that moved must not also run from its old place. */
function prune(folder) {
  if (!existsSync(folder)) return
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name)
    if (entry.isDirectory()) prune(path)
    else if (!existsSync(join(root, relative(dist, path).replace(/\.(js|js\.map|d\.ts)$/, '.ts')))) rmSync(path)
  }
  if (readdirSync(folder).length === 0) rmdirSync(folder)
}

/**
 * Writes a project with only the shipped folders. It shares the compiler's incremental state with tsconfig.json,
 * because both write to dist/src: with two states, each would trust files that the other has since overwritten.
 * @returns {string} its path
 */
function writeShippedProject() {
  const file = join(dist, '.tsconfig-shipped.json')
  const include = shipped.folders.map(folder => `../${folder}`)
  writeFileSync(file, JSON.stringify({ extends: '../tsconfig.json', include }))
  return file
}

function compile() {
  mkdirSync(dist, { recursive: true })
  writeFileSync(unfinished, '')
  for (const folder of everything.folders) prune(join(dist, folder))
  const mainProject = isShippedOnly ? writeShippedProject() : join(root, 'tsconfig.json')
  let status = 0
  for (const project of [mainProject, pageProject].filter(file => existsSync(file))) {
    status ||= run(process.execPath, [join(root, 'node_modules', 'typescript', 'bin', 'tsc'), '-p', project])
  }
  rmSync(unfinished)
  if (status !== 0) process.exit(status)
}

/** @returns {Promise<void>} */
async function build() {
  console.error('corosync-ts: compiling')
  if (existsSync(unfinished)) rmSync(dist, { recursive: true })
  const isBundled = isBuilt(shipped)
  for (const { stamp } of [shipped, everything]) rmSync(stamp, { force: true })
  // Taken first: a source that changes while the compiler runs is compiled by the next build.
  const files = sources(scopes[0])
  const states = scopes.map(scope => [scope.stamp, stateOf(sources(scope))])
  compile()
  // The compiler writes only what has changed, even when its earlier output was deleted.
  if (!files.every(source => existsSync(compiled(source)))) {
    rmSync(dist, { recursive: true })
    compile()
  }
  if (hasLibrary && !(isBundled && existsSync(chunks))) {
    const { bundle, programModules } = await import('./bundle.mjs')
    const { writeDeclarations } = await import('./declarations.mjs')
    await bundle(chunks, entryPoints, programModules())
    writeDeclarations(types, entryPoints)
  }
  for (const [stamp, state] of states) writeFileSync(stamp, state)
}

/**
 * Waits until no other build runs in this folder. The lock is an abstract socket of Linux, which the kernel releases
 * when its process ends, however it ends; a system without them builds without a lock.
 */
async function lock() {
  const name = `\0corosync-ts-build:${root}`
  for (;;) {
    // Connections are closed only after the build, because the build blocks this event loop.
    const server = createServer(socket => socket.destroy()).unref()
    const error = await new Promise(resolve => {
      server.once('error', resolve)
      server.listen(name, () => resolve(undefined))
    })
    if (error?.code !== 'EADDRINUSE') return
    await new Promise(resolve => connect(name).on('error', resolve).on('close', resolve).resume())
  }
}

/** Whether node_modules has what the lock file names. npm keeps a list of what it has installed there. */
function packagesAreInstalled() {
  const list = join(root, 'node_modules', '.package-lock.json')
  if (!existsSync(list)) return false
  const { packages: installed } = JSON.parse(readFileSync(list, 'utf8'))
  const { packages: wanted } = JSON.parse(readFileSync(join(root, 'package-lock.json'), 'utf8'))
  return Object.entries(wanted).every(
    ([path, { version, optional }]) => path === '' || (installed[path]?.version ?? (optional && version)) === version,
  )
}

// Installed as a dependency: the package carries its build.
const packaged = !existsSync(join(root, 'tsconfig.json'))
// `npm ci` below runs this script again, as `npm install` does in a clone. The build follows it.
const nested = process.env.COROSYNC_TS_INSTALLING === root

if (!packaged && !nested) {
  // Rolldown needs these versions, and npm silently leaves out its binary on others.
  const [major, minor] = process.versions.node.split('.').map(Number)
  if (!(major > 22 || (major === 22 && minor >= 12) || (major === 20 && minor >= 19))) {
    console.error(`corosync-ts: building needs Node.js 20.19, or 22.12 or newer, not ${process.version}`)
    process.exit(1)
  }
  await lock()
  if (!packagesAreInstalled()) {
    console.error('corosync-ts: installing packages (once)')
    // These settings of an outer npm (`npm install --global`, `npm pack --dry-run`) are not meant for this folder.
    const status = run('npm', ['ci', '--no-audit', '--no-fund', '--include=dev'], {
      COROSYNC_TS_INSTALLING: root,
      npm_config_global: 'false',
      npm_config_dry_run: 'false',
    })
    if (status !== 0) process.exit(status)
  }
  if (process.argv.includes('--clean')) rmSync(dist, { recursive: true, force: true })
  if (!scopes.every(isBuilt)) await build()
  if (hasLibrary) process.exitCode = run(process.execPath, [join(root, 'bin', 'compile.cjs')])
}
