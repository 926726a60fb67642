// `npm run test:other-system`: runs tests while Node.js reports macOS, refuses native modules and finds no /proc. Where
// it may create a network namespace, loopback also has only 127.0.0.1. The arguments are those of test.mjs.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

/** On a Mac, the interface has 127.0.0.1/8, but the other addresses of that network are not local. */
const ONE_ADDRESS = 'ip link set lo up && ip route del local 127.0.0.0/8 table local'
const SUPPORT = new URL('../dist/test/support/processes/', import.meta.url).href

/** @type {{ otherSystem(directory: string, platform: NodeJS.Platform): string }} */
const { otherSystem } = await import(`${SUPPORT}other-system.js`)
const root = fileURLToPath(new URL('..', import.meta.url))
const host = `${process.platform}-${process.arch}`
const folder = mkdtempSync(join(tmpdir(), 'corosync-other-system-'))
const env = {
  ...process.env,
  NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} ${otherSystem(folder, 'darwin')} --import=${SUPPORT}hide-proc.js`,
  // These tools would look for the binaries that npm installs on a Mac.
  ESBUILD_BINARY_PATH: join(root, `node_modules/@esbuild/${host}/bin/esbuild`),
  TYPESCRIPT_BINARY_PATH: join(root, `node_modules/@typescript/typescript-${host}/lib/tsc`),
  // This is not the full run, which allows no skipped test.
  CI: undefined,
}
const args = [join(root, 'scripts/test.mjs'), ...process.argv.slice(2)]
const options = /** @type {const} */ ({ env, stdio: 'inherit' })
const hasNamespace = spawnSync('unshare', ['--net', 'sh', '-c', ONE_ADDRESS]).status === 0
console.log(`posing as macOS, with ${hasNamespace ? 'only 127.0.0.1 on loopback' : "this host's loopback addresses"}`)
const { status } = hasNamespace
  ? spawnSync('unshare', ['--net', 'sh', '-c', `${ONE_ADDRESS} && exec "$@"`, 'sh', process.execPath, ...args], options)
  : spawnSync(process.execPath, args, options)
rmSync(folder, { recursive: true })
process.exitCode = status ?? 1
