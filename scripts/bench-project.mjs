// Makes the project in which benchmarks run, so that they measure what users install. There, `corosync-ts` and bin/ are
// those of the npm archive, and the benchmarks and their helpers are copies from the checkout.
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('..', import.meta.url))

/**
 * Does nothing if `project` was made from the current build and package.json.
 * @param {string} project
 * @returns {void}
 */
export function installBenchProject(project) {
  const stamp = join(project, '.installed')
  const state = ['dist/.built', 'package.json'].map(name => readFileSync(join(root, name), 'utf8')).join('\n')
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === state) return
  rmSync(project, { recursive: true, force: true })
  mkdirSync(join(project, 'node_modules/corosync-ts'), { recursive: true })
  writeFileSync(join(project, 'package.json'), '{ "private": true, "type": "module" }\n')
  const run = (command, ...args) => execFileSync(command, args, { cwd: project, encoding: 'utf8' })
  const archive = run('npm', 'pack', '--ignore-scripts', '--loglevel=error', root).trim().split('\n').at(-1)
  // The archive has no install script, so this is all that npm would do. Dependencies are the checkout's locked ones.
  run('tar', '-xzf', archive, '--no-same-owner', '--strip-components=1', '-C', 'node_modules/corosync-ts')
  symlinkSync('node_modules/corosync-ts/bin', join(project, 'bin'))
  for (const name of ['bench', 'c', 'conf', 'docs', 'examples', 'packaging', 'test'])
    symlinkSync(join(root, name), join(project, name))
  // Node.js would resolve the imports of a linked module in the checkout.
  for (const name of ['dist/bench', 'dist/examples', 'dist/src', 'dist/test/support']) {
    cpSync(join(root, name), join(project, name), { recursive: true, filter: path => !/\.(map|d\.ts)$/.test(path) })
  }
  writeFileSync(stamp, state)
}
