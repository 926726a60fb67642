// Makes the npm archive corosync-ts-client, which is `corosync-ts/client` alone, from the build. Prints its path.
import { execFileSync } from 'node:child_process'
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { bundle } from './bundle.mjs'
import { writeDeclarations } from './declarations.mjs'

const USAGE = 'usage: npm run package:client -- [FOLDER]     the default is dist/'
/**
 * The client's types refer to most of these files only indirectly, and their comments would take the archive above
 * 1 MB. Public interfaces inherit members from the two exceptions.
 */
const INTERNALS = /^(?!connection\/core\/events\.|coordination\/maps\/change-queue\.)(base\/wire|(?!base)\w+)\//
const root = fileURLToPath(new URL('..', import.meta.url))

const args = process.argv.slice(2)
if (args.includes('--help') || args.includes('-h')) {
  console.log(USAGE)
  process.exit()
}
const unexpected = args.find((word, i) => i > 0 || word.startsWith('-'))
if (unexpected !== undefined) {
  console.error(`package-client: unexpected argument '${unexpected}'; ${USAGE}`)
  process.exit(2)
}
const folder = resolve(root, args[0] ?? 'dist')

const { version, author, license, type, engines, exports } = JSON.parse(
  readFileSync(join(root, 'package.json'), 'utf8'),
)
const entry = exports['./client']
const manifest = {
  name: 'corosync-ts-client',
  description: 'The network client of corosync-ts: distributed locks, leader election, maps, queues and channels',
  ...{ version, author, license, type, engines },
  sideEffects: true,
  main: entry.require.default,
  types: entry.require.types,
  exports: { '.': entry },
}

const work = mkdtempSync(join(tmpdir(), 'corosync-client-'))
try {
  mkdirSync(folder, { recursive: true })
  await bundle(join(work, 'dist', 'exports'), ['client'], [])
  writeDeclarations(join(work, 'dist', 'types'), ['client'], INTERNALS)
  writeFileSync(join(work, 'package.json'), `${JSON.stringify(manifest, undefined, 2)}\n`)
  for (const name of ['LICENSE', 'NOTICE']) copyFileSync(join(root, name), join(work, name))
  copyFileSync(join(root, 'packaging', 'client', 'README.md'), join(work, 'README.md'))
  const name = execFileSync('npm', ['pack', '--loglevel=error', '--pack-destination', folder], {
    cwd: work,
    encoding: 'utf8',
  })
  console.log(join(folder, name.trim()))
} catch (error) {
  console.error(`package-client: ${error.message}`)
  process.exitCode = 1
} finally {
  rmSync(work, { recursive: true })
}
