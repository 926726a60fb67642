// Copies a staged tree into place for `make install`, and removes it for `make uninstall`.
// usage: node scripts/package-install.mjs install DESTDIR PROGRAMDIR TREE [--if-free=PATH:...]... SETTINGS_FILE...
//        node scripts/package-install.mjs uninstall DESTDIR PROGRAMDIR
// A file is ours while it has the content that PROGRAMDIR/installed.json records. No other file is replaced or removed.
// The staged files of an --if-free set are left out if another file is at any path of that set.
import { spawnSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import fs from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { parseArgs } from 'node:util'

/**
 * Paths are without DESTDIR. A file has two digests while an installation replaces it.
 * @typedef {{ files: Record<string, string[]>, directories: string[] }} Manifest
 */

const CONFLICTS_SHOWN = 5
const { values, positionals } = parseArgs({
  options: { 'if-free': { type: 'string', multiple: true } },
  allowPositionals: true,
})
const [command, destdir = '', programdir = '', tree = '', ...configuration] = positionals
const optionalSets = (values['if-free'] ?? []).map(paths => paths.split(':'))
const manifestPath = join(programdir, 'installed.json')
/** bin/compile.cjs fills this folder after the installation. */
const codeCache = join(programdir, 'dist', 'programs')

/** @type {(path: string) => string} */
const installed = path => join(destdir, path)
/** @type {(text: string) => void} */
const say = text => console.log(`corosync-ts: ${text}`)

/** @type {(file: string) => string | undefined} */
function digestOf(file) {
  const stats = fs.lstatSync(file, { throwIfNoEntry: false })
  if (stats === undefined) return undefined
  if (stats.isSymbolicLink()) return `link to ${fs.readlinkSync(file)}`
  return stats.isFile() ? createHash('sha256').update(fs.readFileSync(file)).digest('hex') : 'not a file'
}

/** @type {() => Manifest | undefined} */
function readManifest() {
  const file = installed(manifestPath)
  if (!fs.existsSync(file)) return undefined
  try {
    const { files, directories } = JSON.parse(fs.readFileSync(file, 'utf8'))
    return { files: Object.fromEntries(Object.entries(files)), directories: [...directories] }
  } catch (cause) {
    throw new Error(`cannot read the list of installed files, ${file}: ${/** @type {Error} */ (cause).message}`)
  }
}

/** @type {(path: string, manifest: Manifest) => boolean} */
function isForeign(path, { files }) {
  const digest = digestOf(installed(path))
  return digest !== undefined && !files[path]?.includes(digest)
}

/** @type {(path: string) => string | undefined} */
function packageOf(path) {
  if (destdir !== '') return undefined
  const deb = spawnSync('dpkg-query', ['--search', path], { encoding: 'utf8' })
  if (deb.status === 0) return deb.stdout.trim().split('\n').at(-1)?.split(': ')[0]
  const rpm = spawnSync('rpm', ['--query', '--file', path], { encoding: 'utf8' })
  return rpm.status === 0 ? rpm.stdout.trim() : undefined
}

/** The Debian package and the rpm overwrite an installation, and many of their files are identical. */
function refuseIfPackaged() {
  const owner = packageOf(join(programdir, 'package.json'))
  if (owner !== undefined) throw new Error(`${programdir} belongs to the package ${owner}; remove that package first`)
}

/** @type {(paths: string[]) => void} */
function refuseConflicts(paths) {
  if (paths.length === 0) return
  const lines = paths.slice(0, CONFLICTS_SHOWN).map(path => {
    const owner = packageOf(path)
    return `  ${installed(path)}${owner === undefined ? '' : ` (package ${owner})`}`
  })
  if (paths.length > CONFLICTS_SHOWN) lines.push(`  and ${paths.length - CONFLICTS_SHOWN} more`)
  throw new Error(
    `nothing was installed, because these files come from elsewhere, or were modified:\n${lines.join('\n')}\n` +
      "Remove them, or configure another --prefix. To replace a distribution's corosync, use our deb or rpm.",
  )
}

/**
 * Replaces a file by renaming, because a running program crashes if a library that it has loaded is overwritten.
 * @type {(path: string, create: (temporary: string) => void) => void}
 */
function replace(path, create) {
  const temporary = `${installed(path)}.corosync-ts-new`
  fs.rmSync(temporary, { force: true })
  try {
    create(temporary)
    fs.renameSync(temporary, installed(path))
  } finally {
    fs.rmSync(temporary, { force: true })
  }
}

/** @type {(manifest: Manifest) => void} */
function writeManifest(manifest) {
  replace(manifestPath, file => fs.writeFileSync(file, `${JSON.stringify(manifest, undefined, 1)}\n`, { flush: true }))
}

/** @type {(paths: string[], manifest: Manifest) => void} */
function removeFiles(paths, manifest) {
  for (const path of paths) {
    if (isForeign(path, manifest)) say(`kept ${installed(path)}, which was modified`)
    else fs.rmSync(installed(path), { force: true })
  }
}

/** @type {(directories: string[]) => void} */
function removeIfEmpty(directories) {
  for (const directory of directories.toSorted().reverse().map(installed)) {
    const isDirectory = fs.lstatSync(directory, { throwIfNoEntry: false })?.isDirectory()
    if (isDirectory && fs.readdirSync(directory).length === 0) fs.rmdirSync(directory)
  }
}

function clearCodeCache() {
  const folder = installed(codeCache)
  if (fs.existsSync(folder)) for (const name of fs.readdirSync(folder)) fs.rmSync(join(folder, name))
}

/** @type {(directory: string) => { path: string, isDirectory: boolean }[]} */
function stagedIn(directory) {
  return fs.readdirSync(join(tree, directory), { withFileTypes: true }).flatMap(entry => {
    const [path, isDirectory] = [join(directory, entry.name), entry.isDirectory()]
    return [{ path, isDirectory }, ...(isDirectory ? stagedIn(path) : [])]
  })
}

/**
 * Drops the optional files whose names are not free. A file that is in several sets stays if one of them is free.
 * @type {(paths: string[], manifest: Manifest) => string[]}
 */
function withoutTakenNames(paths, manifest) {
  const free = optionalSets.filter(set => !set.some(path => isForeign(path, manifest)))
  const dropped = new Set(optionalSets.flat().filter(path => !free.flat().includes(path)))
  for (const set of optionalSets) {
    const taken = set.find(path => isForeign(path, manifest))
    const names = set.filter(path => dropped.has(path) && paths.includes(path)).map(path => basename(path))
    if (taken !== undefined && names.length > 0)
      say(`left out ${names.join(', ')}, because ${installed(taken)} is not ours; use pkg-config for our libraries`)
  }
  return paths.filter(path => !dropped.has(path))
}

function install() {
  const old = readManifest() ?? { files: {}, directories: [] }
  const staged = stagedIn('/')
  const directories = staged.filter(each => each.isDirectory).map(each => each.path)
  const stagedFiles = staged.filter(each => !each.isDirectory).map(each => each.path)
  const all = withoutTakenNames(stagedFiles, old)
  const foreign = all.filter(path => isForeign(path, old))
  refuseIfPackaged()
  refuseConflicts(foreign.filter(path => !configuration.includes(path)))
  const paths = all.filter(path => !foreign.includes(path))
  fs.mkdirSync(installed('/'), { recursive: true })
  const missing = directories.filter(path => !fs.existsSync(installed(path)))
  for (const parent of new Set([...paths, ...missing].map(path => dirname(path))))
    if (!missing.includes(parent)) fs.accessSync(installed(parent), fs.constants.W_OK)

  const files = Object.fromEntries(paths.map(path => [path, [digestOf(join(tree, path)) ?? '']]))
  const both = { files: { ...old.files }, directories: [...new Set([...old.directories, ...missing])] }
  for (const [path, digests] of Object.entries(files)) both.files[path] = [...(old.files[path] ?? []), ...digests]
  for (const directory of missing) fs.mkdirSync(installed(directory))
  // First, so that an interrupted installation can be repeated or removed.
  writeManifest(both)
  clearCodeCache()
  for (const path of paths) {
    const source = join(tree, path)
    if (fs.lstatSync(source).isSymbolicLink()) replace(path, file => fs.symlinkSync(fs.readlinkSync(source), file))
    else replace(path, file => fs.writeFileSync(file, fs.readFileSync(source), { mode: fs.statSync(source).mode }))
  }
  const obsolete = Object.keys(old.files).filter(path => !all.includes(path))
  removeFiles(obsolete, old)
  removeIfEmpty(old.directories.filter(path => !directories.includes(path)))
  writeManifest({ files, directories: both.directories.filter(path => fs.existsSync(installed(path))) })
  for (const path of foreign) say(`kept ${installed(path)}; the new version is ${join(tree, path)}`)
  say(`installed ${paths.length} files, listed in ${installed(manifestPath)}`)
}

function uninstall() {
  const manifest = readManifest()
  if (manifest === undefined)
    throw new Error(`${installed(manifestPath)} does not exist; use the same --prefix and DESTDIR as for make install`)
  refuseIfPackaged()
  clearCodeCache()
  removeFiles(Object.keys(manifest.files), manifest)
  fs.rmSync(installed(manifestPath))
  removeIfEmpty(manifest.directories)
  say('uninstalled; the configuration, state and logs were kept')
}

try {
  process.umask(0o022)
  if (command === 'install') install()
  else uninstall()
} catch (error) {
  const { code, message } = /** @type {NodeJS.ErrnoException} */ (error)
  console.error(`make ${command}: ${message}${code === 'EACCES' ? '; run it as root' : ''}`)
  process.exitCode = 1
}
