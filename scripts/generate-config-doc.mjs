// Writes docs/reference/configuration.md and man/corosync.conf.5 from the table of keys (src/engine/config/schema.ts),
// which has to be compiled first, and conf/corosync.conf.example from conf/corosync.conf. With --check it writes
// nothing, and fails if one of them is out of date.
import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { replaceFile } from '../dist/src/cli/replace-file.js'
import { manual } from './config-manual.mjs'
import { markdown } from './config-markdown.mjs'

const root = join(dirname(fileURLToPath(import.meta.url)), '..')
const documents = {
  'docs/reference/configuration.md': markdown(),
  'man/corosync.conf.5': manual(),
  // The name in corosync's installation guide. npm would leave a symbolic link out of the archive.
  'conf/corosync.conf.example': readFileSync(join(root, 'conf/corosync.conf'), 'utf8'),
}

for (const [name, text] of Object.entries(documents)) {
  const path = join(root, name)
  if (!process.argv.includes('--check')) replaceFile(path, text)
  else if (!existsSync(path) || readFileSync(path, 'utf8') !== text) {
    console.error(`${name} is out of date: run node scripts/generate-config-doc.mjs`)
    process.exitCode = 1
  }
}
