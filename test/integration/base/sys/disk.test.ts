// Disk threads in a bundled process. Opening a FIFO without a writer stands in for a disk that hangs.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { buildSync } from 'esbuild'

const MODULE = fileURLToPath(new URL('../../../../src/base/sys/disk.js', import.meta.url))
const cwd = mkdtempSync(join(tmpdir(), 'disk-'))
after(() => rmSync(cwd, { recursive: true }))
const BUNDLE = join(cwd, 'bundle.mjs')
buildSync({
  entryPoints: [MODULE],
  bundle: true,
  minify: true,
  keepNames: true,
  platform: 'node',
  format: 'esm',
  outfile: BUNDLE,
})
execFileSync('mkfifo', [join(cwd, 'hung')])
writeFileSync(join(cwd, 'preload.cjs'), "require('fs').writeSync(1, 'preloaded ')")

const ROUND_TRIP = `
  const bytes = crypto.randomBytes(5 << 20)
  const file = await disk.open('file', 'w+')
  await Promise.all([0, 1, 2].map(at => file.write(bytes.subarray(at, at + 1), at)))
  await file.write(bytes.subarray(3), 3)
  await file.sync()
  const isSame = bytes.equals(await file.read(0, 6 << 20))
  await file.close()
  console.log(isSame, await file.sync().catch(e => e.code), await disk.stat('none').catch(e => e.code))`
const OUTPUT = 'preloaded true EBADF ENOENT\n'

function run(module: string, code: string): [number | null, string] {
  const imports = `import fs from 'fs'; import crypto from 'crypto'; import { Disk, disk } from '${module}';`
  return runText(imports + code, { UV_THREADPOOL_SIZE: '1' })
}

function runText(text: string, pool: object): [number | null, string] {
  const env = { NODE_OPTIONS: '--require ./preload.cjs', ...pool }
  const options = { cwd, env, encoding: 'utf8', timeout: 120_000 } as const
  const { status, stdout, stderr } = spawnSync(process.execPath, ['--input-type=module', '-e', text], options)
  return [status, stdout + stderr]
}

describe('disk I/O', () => {
  it('works in a bundled application even while the libuv thread pool is busy', () => {
    assert.deepEqual(run(BUNDLE, `fs.open('hung', () => {}); ${ROUND_TRIP}; fs.openSync('hung', 'w')`), [0, OUTPUT])
  })

  it('on a hung volume blocks neither the thread pool, nor other volumes, nor process exit', () => {
    const hang = "const sick = new Disk('sick'); for (let i = 0; i < 20; i++) sick.open('hung', 'r')"
    const end = "await fs.promises.stat('.'); sick.abandon(); process.exitCode = 7"
    assert.deepEqual(run(MODULE, `${hang}; ${ROUND_TRIP}; ${end}`), [7, OUTPUT])
    assert.deepEqual(run(MODULE, `${hang}; ${ROUND_TRIP}; sick.abandon(); throw 'fatal'`), [1, `${OUTPUT}fatal\n`])
  })

  it('runs urgent calls even while all regular I/O threads for that volume are blocked', () => {
    const hang = "const sick = new Disk('sick'); for (let i = 0; i < 20; i++) sick.open('hung', 'r')"
    const urgent = "console.log((await new Disk('sick', true).stat('.')).isDirectory); sick.abandon()"
    assert.deepEqual(run(MODULE, `${hang}; await disk.stat('.'); ${urgent}`), [0, 'preloaded true\n'])
  })

  it('does not starve any call under a steady load of small calls', () => {
    const load =
      "let n = 0; const load = async () => { while (++n < 500) await disk.stat('.') }; load(); load(); load()"
    const other = "await new Disk('other').stat('.'); console.log(n < 100); n = 500"
    assert.deepEqual(run(BUNDLE, `${load}; ${other}`), [0, 'preloaded true\n'])
  })

  it('does not block the event loop during a long series of calls that complete at once', () => {
    const count = 'let turns = 0; const count = () => { turns++; setImmediate(count).unref() }'
    const work = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4)'
    const chain = `for (let i = 0; i < 10; i++) { const call = disk.stat('.'); ${work}; await call }`
    const burst = `await Promise.all(Array.from({ length: 20 }, () => disk.stat('.').then(() => (${work}, turns))))`
    const code = `${count}; await disk.stat('.'); count(); ${chain}; console.log(turns > 4, new Set(${burst}).size > 6)`
    assert.deepEqual(run(BUNDLE, code), [0, 'preloaded true true\n'])
  })

  it('matches each result to its call when worker replies arrive both by pipe and by message', () => {
    const code = `
      import { native } from '${MODULE.replace('disk.js', 'native.js')}'
      const descriptors = () => fs.readdirSync('/proc/' + process.pid + '/fd').length
      const mixed = await disk.open('mixed', 'w')
      const before = descriptors()
      native()
      await mixed.stat()
      console.log(descriptors() - before >= 2)
      for (let at = 0; at < 600; at += 2) {
        const calls = [mixed.write(Buffer.of(1), at), mixed.write(Buffer.of(2), at + 1), mixed.stat()]
        if (!(await Promise.all(calls))[2].isFile) console.log('wrong reply')
      }
      console.log(fs.readFileSync('mixed', 'hex') === '0102'.repeat(300))
      console.log(await (await disk.open('mixed', 'r')).write(Buffer.of(1), 0).catch(e => e.code))`
    assert.deepEqual(run(MODULE, code), [0, 'preloaded true\ntrue\nEBADF\n'])
  })

  it('falls back to the libuv thread pool if no worker thread can start', () => {
    assert.deepEqual(run(BUNDLE, `delete globalThis.SharedArrayBuffer; ${ROUND_TRIP}`), [0, OUTPUT])
  })
})

describe('disk I/O in a process that sizes its own thread pool', () => {
  // The loader of ES modules would start the pool.
  const runFirst = (code: string, pool: object): [number | null, string] => {
    const contents = `
      import fs from 'fs'; import crypto from 'crypto'; import { Disk, disk } from '${MODULE}'
      import { withDiskPool } from '${MODULE.replace('disk.js', 'disk-pool.js')}'
      process.once('worker', () => fs.writeSync(1, 'worker '))
      await withDiskPool(async () => { ${code} })`
    const define = { 'import.meta.url': JSON.stringify(import.meta.url) }
    const options = { bundle: true, platform: 'node', format: 'esm', write: false, define } as const
    return runText(buildSync({ stdin: { contents, resolveDir: cwd }, ...options }).outputFiles[0]!.text, pool)
  }

  it('needs no worker thread to stay responsive while one volume and all name lookups hang', () => {
    const code = `
      for (let i = 0; i < 16; i++) fs.open('hung', () => {})
      const sick = new Disk('sick')
      for (let i = 0; i < 40; i++) sick.open('hung', 'r')
      ${ROUND_TRIP}
      await Promise.allSettled(Array.from({ length: 20 }, () => disk.stat('invalid\\0')))
      await new Disk('sick', true).stat('.')
      await fs.promises.stat('.')
      sick.abandon()
      process.exitCode = process.env.UV_THREADPOOL_SIZE ?? 7`
    assert.deepEqual(runFirst(code, {}), [7, OUTPUT])
  })

  it('uses worker threads if the user has configured a small pool', () => {
    assert.deepEqual(runFirst("await disk.stat('.')", { UV_THREADPOOL_SIZE: '4' }), [0, 'preloaded worker '])
  })
})
