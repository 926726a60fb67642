// How the programs of bin/ start: from the files that the build joins, or from the modules themselves.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Script } from 'node:vm'

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))
const PROGRAMS = join(ROOT, 'dist/programs')
const { markOf } = createRequire(import.meta.url)(join(ROOT, 'bin/start.cjs'))

// With coverage, programs start from their modules, which is not what these tests check.
delete process.env.NODE_V8_COVERAGE

function run(file: string, ...args: string[]) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [file, ...args], { encoding: 'utf8' })
  return { status, stdout, stderr }
}

describe('the programs', () => {
  let folder: string
  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-programs-'))
    cpSync(join(ROOT, 'bin'), join(folder, 'bin'), { recursive: true })
    writeFileSync(join(folder, 'package.json'), readFileSync(join(ROOT, 'package.json')))
  })
  after(() => rmSync(folder, { recursive: true }))

  it('have compiled code, which is good for the version of Node.js that made it', () => {
    const programs = join(folder, 'compiled')
    mkdirSync(programs)
    for (const name of ['corosync.js', 'worker.js']) cpSync(join(PROGRAMS, name), join(programs, name))
    assert.equal(run(join(folder, 'bin/compile.cjs'), programs).status, 0)
    for (const name of ['corosync.js', 'worker.js']) {
      const text = readFileSync(join(programs, name), 'latin1')
      const code = readFileSync(join(programs, `${name}.code`))
      const cachedData = code.subarray(0, code.length - markOf(text).length)
      const script = new Script(text, { filename: name, cachedData })
      assert.equal(script.cachedDataRejected, false, name)
    }
  })

  it('tell positions in errors as those of the modules', () => {
    const file = join(folder, 'bin/failing.cjs')
    writeFileSync(
      file,
      `require(${JSON.stringify(join(ROOT, 'bin/start.cjs'))})(['cli/corosync'], ({ main }) =>
         main(null).catch(error => console.log(error.stack)))`,
    )
    const [, path, line] = /at parseCommandLine \((.+):(\d+):\d+\)/.exec(run(file).stdout) ?? []
    assert.ok(path && line)
    assert.match(readFileSync(fileURLToPath(path), 'utf8').split('\n')[Number(line) - 1]!, /args\.length/)
  })

  it('tell errors of any shape', () => {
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

  it('do not run compiled code of another text', () => {
    const root = join(folder, 'changed')
    const programs = join(root, 'dist/programs')
    mkdirSync(programs, { recursive: true })
    cpSync(join(ROOT, 'bin'), join(root, 'bin'), { recursive: true })
    const program = (word: string, mark: string) =>
      writeFileSync(
        join(programs, 'told.js'),
        `(function (module) { module.exports = { _0: { word: () => '${word}' } } })\n//${mark.repeat(16)}`,
      )
    writeFileSync(join(root, 'bin/told'), `require('./start.cjs')(['told'], ({ word }) => console.log(word()))`)
    program('before', 'a')
    assert.equal(run(join(root, 'bin/compile.cjs')).status, 0)
    assert.equal(run(join(root, 'bin/told')).stdout, 'before\n')
    program('behind', 'b')
    assert.equal(run(join(root, 'bin/told')).stdout, 'behind\n')
  })

  it('say how to build them, run from their modules, and with code that is damaged', () => {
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
    cpSync(join(PROGRAMS, 'keygen.js'), join(folder, 'dist/programs/keygen.js'))
    writeFileSync(join(folder, 'dist/programs/keygen.js.code'), 'damaged')
    assert.deepEqual(run(program, '-h'), usage)
  })
})
