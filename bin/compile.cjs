// Precompiles the programs with V8 for the Node.js that runs this file, so that they start faster. The build calls it,
// and so does the Debian package at installation.
// usage: node bin/compile.cjs [FOLDER]     the folder of the bundles; the default is dist/programs

const { closeSync, fsyncSync, openSync, readdirSync, readFileSync, renameSync, writeFileSync } = require('node:fs')
const { join } = require('node:path')
const { setFlagsFromString } = require('node:v8')
const { Script } = require('node:vm')
const { markOf } = require('./start.cjs')

const folder = process.argv[2] ?? join(__dirname, '..', 'dist', 'programs')

/** Writes the file atomically, because V8 crashes on code that a power cut has left incomplete. */
function writeWhole(path, content) {
  const fd = openSync(`${path}.new`, 'w')
  writeFileSync(fd, content)
  fsyncSync(fd)
  closeSync(fd)
  renameSync(`${path}.new`, path)
}

for (const name of readdirSync(folder)) {
  if (!name.endsWith('.js')) continue
  const file = join(folder, name)
  // Without this flag, V8 compiles a function at its first call. The cached code is valid only without the flag.
  setFlagsFromString('--no-lazy')
  const text = readFileSync(file, 'latin1')
  const script = new Script(text, { filename: name })
  setFlagsFromString('--lazy')
  writeWhole(`${file}.code`, Buffer.concat([script.createCachedData(), markOf(text)]))
}
