// `npm run campaign c-targets`: cross-compiles, links and installs all C libraries with zig, and links the examples
// against them. Nothing is run. Needs zig 0.15 or newer, on the path or in ZIG.

import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))
const ZIG = process.env.ZIG ?? 'zig'
const TARGETS = ['x86_64-linux-gnu', 'x86_64-linux-musl', 'x86_64-freebsd', 'aarch64-macos', 'x86_64-macos']
const EXAMPLES = { chat: ['corosync-ts-cpg'], failover: ['libSaCkpt', 'libSaLck'] }

function builds(target: string, prefix: string): boolean {
  const env = { ...process.env, CC: `${ZIG} cc -target ${target}`, PKG_CONFIG_PATH: join(prefix, 'lib/pkgconfig') }
  const succeeds = (script: string): boolean =>
    spawnSync('sh', ['-c', script, prefix], { cwd: ROOT, env, stdio: 'inherit' }).status === 0
  return (
    succeeds('make -s -C c install BUILD="$0/build" PREFIX="$0"') &&
    Object.entries(EXAMPLES).every(([name, packages]) =>
      succeeds(`$CC -o "$0/${name}" examples/c/${name}.c $(pkg-config --cflags --libs ${packages.join(' ')})`),
    )
  )
}

if (spawnSync(ZIG, ['version']).status !== 0) {
  console.error(`cannot run ${ZIG}: install zig, for example from conda-forge, or name it in ZIG`)
  process.exit(2)
}
for (const target of process.argv.length > 2 ? process.argv.slice(2) : TARGETS) {
  const prefix = mkdtempSync(join(tmpdir(), 'corosync-c-'))
  const isBuilt = builds(target, prefix)
  rmSync(prefix, { recursive: true })
  console.log(`${target}: ${isBuilt ? 'compiled and linked' : 'FAILED'}`)
  if (!isBuilt) process.exitCode = 1
}
