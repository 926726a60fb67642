// Precompiles the programs with V8 for the Node.js that runs this file, so that they start faster. The build calls it,
// and so do the Debian package and the rpm at installation.
// usage: node bin/compile.cjs

const {
  closeSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} = require('node:fs')
const { basename, join } = require('node:path')
const { setFlagsFromString } = require('node:v8')
const { CACHE, CHUNKS, compiledCode, markOf, scriptOf } = require('./start.cjs')

/** Writes the file atomically, because V8 crashes on code that a power cut has left incomplete. */
function writeWhole(path, content) {
  const fd = openSync(`${path}.new`, 'w', 0o644)
  writeFileSync(fd, content)
  fsyncSync(fd)
  closeSync(fd)
  renameSync(`${path}.new`, path)
}

const chunks = readdirSync(CHUNKS).filter(name => name.endsWith('.cjs'))
// Whatever the umask is, no other user may write code that the programs run.
mkdirSync(CACHE, { recursive: true, mode: 0o755 })
for (const name of readdirSync(CACHE)) if (!chunks.includes(basename(name, '.code'))) rmSync(join(CACHE, name))
for (const chunk of chunks) {
  const text = readFileSync(join(CHUNKS, chunk), 'utf8')
  const path = join(CACHE, `${chunk}.code`)
  if (compiledCode(path, text) !== undefined) continue
  // Without this flag, V8 compiles a function at its first call. The cached code is valid only without the flag.
  setFlagsFromString('--no-lazy')
  const script = scriptOf(chunk, text)
  setFlagsFromString('--lazy')
  writeWhole(path, Buffer.concat([script.createCachedData(), markOf(text)]))
}
