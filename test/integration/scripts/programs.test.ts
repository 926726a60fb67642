// How the programs of bin/ start: from the bundled chunks, or from the modules themselves.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))
const CHUNKS = join(ROOT, 'dist/exports')
const { compiledCode, scriptOf } = createRequire(import.meta.url)(join(ROOT, 'bin/start.cjs'))

// With coverage, programs start from their modules, which is not what these tests check.
delete process.env.NODE_V8_COVERAGE

function run(file: string, ...args: string[]) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [file, ...args], { encoding: 'utf8' })
  return { status, stdout, stderr }
}

describe('the command-line programs', () => {
  let folder: string
  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-programs-'))
    cpSync(join(ROOT, 'bin'), join(folder, 'bin'), { recursive: true })
    writeFileSync(join(folder, 'package.json'), readFileSync(join(ROOT, 'package.json')))
  })
  after(() => rmSync(folder, { recursive: true }))

  /** A package without the separate modules, as it is installed. */
  function installation(name: string): string {
    const root = join(folder, name)
    cpSync(join(ROOT, 'bin'), join(root, 'bin'), { recursive: true })
    mkdirSync(join(root, 'dist'))
    return root
  }

  it('have a V8 code cache that this Node.js accepts, and that only its owner can write', () => {
    const root = installation('compiled')
    const names = ['cli-corosync.cjs', 'runtime-executive-worker.cjs']
    for (const name of names) cpSync(join(CHUNKS, name), join(root, 'dist/exports', name))
    assert.equal(run('-e', 'process.umask(0); require(process.argv[1])', join(root, 'bin/compile.cjs')).status, 0)
    for (const name of names) {
      const text = readFileSync(join(CHUNKS, name), 'utf8')
      const cache = join(root, `dist/programs/${name}.code`)
      assert.equal(scriptOf(name, text, compiledCode(cache, text)).cachedDataRejected, false, name)
      for (const path of [cache, join(cache, '..')]) assert.equal(statSync(path).mode & 0o022, 0)
    }
  })

  it('run when NODE_V8_COVERAGE is set by an application that has installed them', () => {
    const root = installation('covered')
    symlinkSync(CHUNKS, join(root, 'dist/exports'))
    const options = { env: { NODE_V8_COVERAGE: root }, encoding: 'utf8' } as const
    assert.match(spawnSync(process.execPath, [join(root, 'bin/corosync-keygen'), '-h'], options).stdout, /usage/i)
  })

  it('still load code on demand when an upgrade has removed their files', () => {
    const root = installation('upgraded')
    const chunks = join(root, 'dist/exports')
    symlinkSync(CHUNKS, chunks)
    const args = ['-t', '-c', join(root, 'missing.conf')]
    writeFileSync(
      join(root, 'bin/corosync'),
      `require('./start.cjs')(['cli/corosync'], ({ main }) => {
         require('node:fs').unlinkSync(${JSON.stringify(chunks)})
         main(process.argv.slice(2))
       })`,
    )
    assert.deepEqual(run(join(root, 'bin/corosync'), ...args), run(join(ROOT, 'bin/corosync'), ...args))
  })

  it('read the code of the server only for commands that may need it, and all of it before they act', () => {
    for (const [line, readsServer] of [
      ['get --server 5410 m k', false],
      ['lock --server 5410 l -- true', false],
      ['--server 5410 get', true],
    ] as const) {
      const root = installation(line)
      const chunks = join(root, 'dist/exports')
      symlinkSync(CHUNKS, chunks)
      symlinkSync(join(ROOT, 'node_modules'), join(root, 'node_modules'))
      // The first act of a tool is to name its process.
      writeFileSync(
        join(root, 'upgrade.cjs'),
        `const fs = require('node:fs')
         const { readFileSync, writeFileSync } = fs
         fs.readFileSync = (path, options) => {
           if (String(path).endsWith('cli-services.cjs')) console.log('server')
           return readFileSync(path, options)
         }
         fs.writeFileSync = (path, data) => path === '/proc/self/comm' ? fs.unlinkSync(${JSON.stringify(chunks)}) : writeFileSync(path, data)`,
      )
      const result = run('-r', join(root, 'upgrade.cjs'), join(root, 'bin/corosync-services'), ...line.split(' '))
      assert.equal(existsSync(chunks), false)
      assert.equal(result.stdout, readsServer ? 'server\n' : '')
      assert.match(result.stderr, /^corosync-services: .*('5410'|needs Linux)/m)
    }
  })

  it('load a module of Node.js only when they use it', () => {
    const tool = JSON.stringify(join(ROOT, 'bin/corosync-quorumtool'))
    const { stdout } = run(
      '-e',
      `process.on('exit', () => console.log(process.moduleLoadList.join())); process.argv.push('tool', '-h'); require(${tool})`,
    )
    assert.match(stdout, /usage.*NativeModule vm/s)
    assert.doesNotMatch(stdout, /NativeModule (child_process|perf_hooks)/)
  })

  it('do not compile the code of features that they have not used', () => {
    const root = installation('deferred')
    symlinkSync(CHUNKS, join(root, 'dist/exports'))
    writeFileSync(
      join(root, 'bin/list'),
      `const vm = require('node:vm')
       const { compileFunction } = vm
       vm.compileFunction = (text, ...rest) => {
         console.log(text.match(/\\bfunction \\w+|\\bclass \\w+|\\w+ = class/g)?.join('\\n'))
         return compileFunction(text, ...rest)
       }
       require('./start.cjs')(['cli/standalone'], () => {})`,
    )
    const { stdout } = run(join(root, 'bin/list'))
    assert.match(stdout, /function standaloneNode/)
    assert.doesNotMatch(stdout, /function startNode$|IpcMember|Sober128/m)
  })

  it('run a chunk once, at its first use, and read no file for it after the start', () => {
    const root = installation('late')
    const chunks = join(root, 'dist/exports')
    mkdirSync(chunks)
    mkdirSync(join(root, 'dist/programs'))
    writeFileSync(
      join(chunks, 'late.cjs'),
      `console.log('loaded'); exports.a = 1; exports.b = require("./inner.cjs").b`,
    )
    writeFileSync(join(chunks, 'inner.cjs'), 'exports.b = 2')
    writeFileSync(join(chunks, 'main.cjs'), 'exports.both = [require("./late.cjs"), require("./late.cjs")]')
    writeFileSync(
      join(root, 'bin/main'),
      `const fs = require('node:fs')
       const { openSync } = fs
       let hasStarted = false
       fs.openSync = (path, flags) => {
         if (hasStarted) console.log('opened', path)
         return openSync(path, flags)
       }
       require('./start.cjs')(['main'], ({ both: [first, second] }) => {
         fs.rmSync(${JSON.stringify(chunks)}, { recursive: true })
         hasStarted = true
         process.uptime = () => Infinity
         console.log('started')
         console.log([first.a, first.b, second.a].join())
       })`,
    )
    assert.equal(run(join(root, 'bin/main')).stdout, 'started\nloaded\n1,2,1\n')
  })

  it('map positions in stack traces to the original modules', () => {
    const file = join(folder, 'bin/failing.cjs')
    writeFileSync(
      file,
      `require(${JSON.stringify(join(ROOT, 'bin/start.cjs'))})(['cli/corosync'], ({ main }) =>
         main(null).catch(error => console.log(error.stack)))`,
    )
    const [, path, line] = /at Object.parseCommandLine \((.+):(\d+):\d+\)/.exec(run(file).stdout) ?? []
    assert.ok(path && line)
    assert.match(readFileSync(fileURLToPath(path), 'utf8').split('\n')[Number(line) - 1]!, /args\.length/)
  })

  it('format stack traces for errors of any shape', () => {
    const file = join(folder, 'bin/odd.cjs')
    writeFileSync(
      file,
      `require(${JSON.stringify(join(ROOT, 'bin/start.cjs'))})(['cli/corosync'], () => {
         const bare = Object.create(null)
         Error.captureStackTrace(bare)
         const odd = Object.assign(new RangeError('odd'), { code: Object.create(null) })
         const own = Object.assign(new TypeError('own'), { code: 'ERR_OWN' })
         let failed
         try { require('node:assert').equal(1, 2) } catch (error) { failed = error }
         for (const error of [bare, odd, own, failed]) console.log(error.stack.split('\\n')[0])
       })`,
    )
    const { stdout, stderr } = run(file)
    assert.equal(stderr, '')
    assert.deepEqual(stdout.trim().split('\n'), [
      'Error',
      'RangeError: odd',
      'TypeError [ERR_OWN]: own',
      'AssertionError [ERR_ASSERTION]: 1 == 2',
    ])
  })

  it('ignore a code cache that was built from different source', () => {
    const root = installation('changed')
    mkdirSync(join(root, 'dist/exports'))
    const program = (word: string, mark: string) =>
      writeFileSync(join(root, 'dist/exports/told.cjs'), `exports.word = () => '${word}'\n//${mark.repeat(16)}`)
    writeFileSync(join(root, 'bin/told'), `require('./start.cjs')(['told'], ({ word }) => console.log(word()))`)
    program('before', 'a')
    assert.equal(run(join(root, 'bin/compile.cjs')).status, 0)
    assert.equal(run(join(root, 'bin/told')).stdout, 'before\n')
    program('behind', 'b')
    assert.equal(run(join(root, 'bin/told')).stdout, 'behind\n')
  })

  it('print build instructions if they are not built, and still run without bundles or with a damaged code cache', () => {
    const program = join(folder, 'bin/corosync-keygen')
    const unbuilt = run(program, '-h')
    assert.equal(unbuilt.status, 1)
    assert.match(unbuilt.stderr, /^corosync-keygen: not built yet .* Run 'npm run build'/)

    const usage = run(join(ROOT, 'bin/corosync-keygen'), '-h')
    assert.match(usage.stdout, /corosync-keygen/)
    mkdirSync(join(folder, 'dist'))
    symlinkSync(join(ROOT, 'dist/src'), join(folder, 'dist/src'))
    assert.deepEqual(run(program, '-h'), usage)

    mkdirSync(join(folder, 'dist/programs'))
    symlinkSync(CHUNKS, join(folder, 'dist/exports'))
    writeFileSync(join(folder, 'dist/programs/cli-keygen.cjs.code'), 'damaged')
    assert.deepEqual(run(program, '-h'), usage)
  })
})
