// `npm run test:other-system`: runs tests while Node.js reports macOS and refuses native modules. Where it may create a
// network namespace, loopback also has only 127.0.0.1, as on a Mac. The arguments are those of test.mjs.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const ONE_ADDRESS = 'ip link set lo up && ip address del 127.0.0.1/8 dev lo && ip address add 127.0.0.1/32 dev lo'

/** @type {{ otherSystem(directory: string, platform: NodeJS.Platform): string }} */
const { otherSystem } = await import(new URL('../dist/test/support/processes/other-system.js', import.meta.url).href)
const folder = mkdtempSync(join(tmpdir(), 'corosync-other-system-'))
const env = {
  ...process.env,
  NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} ${otherSystem(folder, 'darwin')}`.trim(),
  // This is not the full run, which allows no skipped test.
  CI: undefined,
}
const args = [fileURLToPath(new URL('test.mjs', import.meta.url)), ...process.argv.slice(2)]
const options = /** @type {const} */ ({ env, stdio: 'inherit' })
const hasNamespace = spawnSync('unshare', ['--net', 'sh', '-c', ONE_ADDRESS]).status === 0
console.log(`posing as macOS, with ${hasNamespace ? 'only 127.0.0.1 on loopback' : "this host's loopback addresses"}`)
const { status } = hasNamespace
  ? spawnSync('unshare', ['--net', 'sh', '-c', `${ONE_ADDRESS} && exec "$@"`, 'sh', process.execPath, ...args], options)
  : spawnSync(process.execPath, args, options)
rmSync(folder, { recursive: true })
process.exitCode = status ?? 1
