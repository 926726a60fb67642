// scripts/build.mjs on a small project of its own: what a build compiles again, and what it removes.
import assert from 'node:assert/strict'
import { execFileSync, spawnSync } from 'node:child_process'
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))
const OPTIONS = { lib: ['es5'], types: [], module: 'nodenext', rootDir: '.', outDir: 'dist', sourceMap: true }

describe('the build script', () => {
  let folder: string
  const path = (name: string): string => join(folder, name)
  const write = (name: string, text: string): void => writeFileSync(path(name), text)
  const read = (name: string): string => readFileSync(path(name), 'utf8')

  function build(...options: string[]) {
    const { status, stdout, stderr } = spawnSync(process.execPath, [path('scripts/build.mjs'), ...options], {
      encoding: 'utf8',
    })
    return { status, output: stdout + stderr }
  }

  function compiles(...options: string[]): void {
    assert.deepEqual(build(...options), { status: 0, output: 'corosync-ts: compiling\n' })
  }

  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-build-'))
    for (const name of ['scripts', 'src/old', 'test', 'node_modules']) mkdirSync(path(name), { recursive: true })
    cpSync(join(ROOT, 'scripts/build.mjs'), path('scripts/build.mjs'))
    for (const name of ['typescript', '@typescript']) {
      symlinkSync(join(ROOT, 'node_modules', name), path(`node_modules/${name}`))
    }
    for (const name of ['package-lock.json', 'node_modules/.package-lock.json']) write(name, '{ "packages": {} }')
    const { scripts } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'))
    write('package.json', JSON.stringify({ name: 'small', version: '1.0.0', type: 'module', files: ['dist'], scripts }))
    write(
      'tsconfig.json',
      JSON.stringify({
        compilerOptions: { ...OPTIONS, incremental: true, tsBuildInfoFile: 'dist/.tsbuildinfo' },
        include: ['src', 'test'],
      }),
    )
    write('src/kept.ts', 'export const kept = 1\n')
    write('src/old/moved.ts', 'export const moved = 1\n')
    compiles()
  })
  after(() => rmSync(folder, { recursive: true }))

  it('does nothing when nothing changed', () => {
    assert.deepEqual(build(), { status: 0, output: '' })
  })

  it('removes the output of a source that moved, and its empty folder', () => {
    renameSync(path('src/old/moved.ts'), path('test/moved.ts'))
    compiles()
    assert.ok(existsSync(path('dist/test/moved.js')))
    assert.ok(!existsSync(path('dist/src/old')))
    assert.ok(existsSync(path('dist/src/kept.js')))
  })

  it('recompiles a source file that was replaced by one with an older timestamp', () => {
    write('src/kept.ts', 'export const kept = 2\n')
    utimesSync(path('src/kept.ts'), 1e9, 1e9)
    compiles()
    assert.match(read('dist/src/kept.js'), /kept = 2/)
  })

  it('recompiles files that were deleted from dist/', () => {
    rmSync(path('dist/src'), { recursive: true })
    compiles()
    assert.match(read('dist/src/kept.js'), /kept = 2/)
  })

  it('does not reuse the output of a build that was killed', () => {
    write('dist/src/kept.js', 'half of a fi')
    write('dist/.unfinished', '')
    rmSync(path('dist/.built'))
    compiles()
    assert.match(read('dist/src/kept.js'), /kept = 2/)
  })

  it('keeps failing until a compile error is corrected', () => {
    write('src/kept.ts', 'export const kept: string = 3\n')
    for (const attempt of [build(), build()]) {
      assert.notEqual(attempt.status, 0)
      assert.match(attempt.output, /src\/kept\.ts\(1,14\): error TS2322/)
    }
    write('src/kept.ts', 'export const kept = 3\n')
    compiles()
  })

  it('empties dist/ with --clean', () => {
    write('dist/package.deb', '')
    compiles('--clean')
    assert.ok(!existsSync(path('dist/package.deb')))
  })

  describe('with --shipped', () => {
    const NOTHING = { status: 0, output: '' }
    const writtenAt = (name: string): number => statSync(path(name)).mtimeMs

    it('compiles no tests, and the next full build adds only those', () => {
      compiles('--shipped', '--clean')
      assert.ok(!existsSync(path('dist/test')))
      assert.deepEqual(build('--shipped'), NOTHING)
      const earlier = writtenAt('dist/src/kept.js')
      compiles()
      assert.ok(existsSync(path('dist/test/moved.js')))
      assert.equal(writtenAt('dist/src/kept.js'), earlier)
    })

    it('does nothing after a full build, and does not invalidate it', () => {
      assert.deepEqual([build('--shipped'), build()], [NOTHING, NOTHING])
    })

    it('ignores an error in a test, and keeps the compiled tests', () => {
      write('test/moved.ts', 'export const moved: string = 2\n')
      assert.deepEqual(build('--shipped'), NOTHING)
      write('src/kept.ts', 'export const kept = 4\n')
      compiles('--shipped')
      assert.ok(existsSync(path('dist/test/moved.js')))
      assert.match(build().output, /test\/moved\.ts\(1,14\): error TS2322/)
      write('test/moved.ts', 'export const moved = 2\n')
      compiles()
    })

    it('leaves no stale output when the other kind of build finds a change reverted', () => {
      for (const [first, second] of [
        [['--shipped'], []],
        [[], ['--shipped']],
      ]) {
        write('src/kept.ts', 'export const kept = 5\n')
        compiles(...first!)
        write('src/kept.ts', 'export const kept = 4\n')
        compiles(...second!)
        assert.match(read('dist/src/kept.js'), /kept = 4/)
      }
    })
  })

  it('leaves dist/ unchanged during `npm pack` and during the script that `npm ci` runs', () => {
    write('src/commented.ts', '// A marker.\nexport const text = 1\n')
    compiles()
    const state = () =>
      readdirSync(path('dist'), { recursive: true }).map(name => [name, statSync(path(`dist/${name}`)).mtimeMs])
    const built = state()
    for (const args of [['pack'], ['run', 'prepare']]) {
      execFileSync('npm', args, { cwd: folder, stdio: 'pipe' })
      assert.deepEqual(state(), built)
    }
    assert.match(read('dist/src/commented.js'), /A marker.*sourceMappingURL=commented\.js\.map$/s)
  })
})
