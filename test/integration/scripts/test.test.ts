// Which tests scripts/test.mjs finds by a name, and which it lets be skipped, in small projects of their own.
import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'

const ROOT = fileURLToPath(new URL('../../../../', import.meta.url))
const TESTS = [
  'unit/totem/absent',
  'unit/totem/rules',
  'unit/sim/clock',
  'unit/client/start',
  'isolated/log/file',
  'integration/log/rotation',
  'interop/client',
  'sim/seeds',
]

interface Scripts {
  findTests(root: string, name: string): string[]
}
const scripts: Scripts = await import(`${ROOT}scripts/test-files.mjs`)

describe("test selectors on the test runner's command line", () => {
  let folder: string

  function write(file: string, text: string): void {
    mkdirSync(dirname(join(folder, file)), { recursive: true })
    writeFileSync(join(folder, file), text)
  }

  function found(name: string): string[] {
    return scripts.findTests(folder, name).map(test => test.replace(/^test\//, ''))
  }

  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-names-'))
    for (const test of TESTS) write(`dist/test/${test}.test.js`, '')
    for (const source of ['totem/absent', 'totem/timers', 'sim/prng', 'log/format']) write(`dist/src/${source}.js`, '')
    write('dist/test/unit/totem/rules.test.js', "import { x } from '../../../src/totem/absent.js'")
  })
  after(() => rmSync(folder, { recursive: true }))

  it('may be paths of sources or compiled files', () => {
    assert.deepEqual(found('test/unit/totem/absent.test.ts'), ['unit/totem/absent'])
    assert.deepEqual(found('dist/test/sim/seeds.test.js'), ['sim/seeds'])
  })

  it('may be parts of paths, and prefer a folder directly in test/ to other matches', () => {
    assert.deepEqual(found('totem'), ['unit/totem/absent', 'unit/totem/rules'])
    assert.deepEqual(found('abs'), ['unit/totem/absent'])
    assert.deepEqual(found('sim'), ['sim/seeds'])
  })

  it('find tests in every tier', () => {
    for (const name of ['log', 'src/log/format.ts'])
      assert.deepEqual(found(name), ['integration/log/rotation', 'isolated/log/file'])
  })

  it('may be tier names, which together cover each test exactly once', () => {
    assert.deepEqual(found('slow'), ['integration/log/rotation', 'sim/seeds'])
    assert.deepEqual(['fast', 'slow', 'interop'].flatMap(found).sort(), TESTS.toSorted())
  })

  it('are rejected while a test file belongs to no tier', t => {
    write('dist/test/other/lost.test.js', '')
    t.after(() => rmSync(join(folder, 'dist/test/other'), { recursive: true }))
    assert.throws(() => found('fast'), /test\/other\/lost.test.ts is in no tier/)
  })

  it('match interoperability tests only if no other test matches', () => {
    assert.deepEqual(found('client'), ['unit/client/start'])
    assert.deepEqual(found('interop/client'), ['interop/client'])
  })

  it('may be source files, and then select the tests that belong to those files', () => {
    assert.deepEqual(found('src/totem/absent.ts'), ['unit/totem/absent', 'unit/totem/rules'])
    assert.deepEqual(found('src/sim/prng.ts'), ['unit/sim/clock'])
  })
})

describe('a --test-name-pattern that matches no test', () => {
  it('makes the test runner fail', () => {
    // The runner refuses to run within itself, which it knows by this variable.
    const { NODE_TEST_CONTEXT: _, ...env } = process.env
    const args = [`${ROOT}scripts/test.mjs`, 'engine/totem/membership/absent', '--test-name-pattern', 'no such name']
    const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8', env })
    assert.equal(status, 1)
    assert.equal(stderr, 'no test ran: the pattern matches no name\n')
  })
})

describe('the test runner', () => {
  let folder: string

  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-groups-'))
    cpSync(`${ROOT}scripts`, join(folder, 'scripts'), { recursive: true })
    writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
    const starts = {
      'unit/area/a': "beforeEach(() => { throw new Error('in a hook') })",
      'unit/area/b': "throw new Error('while loading')",
      'unit/area/c': '',
      'isolated/area/d': '',
      'isolated/area/e': '',
      'integration/area/f': '',
      'interop/g': '',
    }
    for (const [path, start] of Object.entries(starts)) {
      const file = join(folder, `dist/test/${path}.test.js`)
      mkdirSync(dirname(file), { recursive: true })
      const test = `it('${path.at(-1)} in ' + process.pid, () => {})`
      writeFileSync(file, `import { beforeEach, it } from 'node:test'\n${start}\n${test}`)
    }
  })
  after(() => rmSync(folder, { recursive: true }))

  function run(...args: string[]) {
    const { NODE_TEST_CONTEXT: _, ...env } = process.env
    return spawnSync(process.execPath, [join(folder, 'scripts/test.mjs'), ...args], { encoding: 'utf8', env })
  }

  it('runs the unit tests of an area in one process, but isolates their hooks and failures', () => {
    const { status, stdout } = run()
    assert.match(stdout, /✖ a in (\d+) .*✖ test\/unit\/area\/b.*✔ c in \1 .*✔ d in (?!\1 )(\d+) .*✔ e in (?!\2 )/s)
    assert.match(stdout, /✖ test\/unit\/area\/a.test.ts > a in .*in a hook.*while loading/s)
    assert.deepEqual(stdout.match(/in a hook|while loading/g), ['in a hook', 'while loading'])
    assert.doesNotMatch(stdout, /✔ [fg] in/)
    assert.equal(status, 1)
  })

  it('rejects an unknown name or option, and runs nothing', () => {
    const { status, stdout, stderr } = run('area/c', 'aera')
    assert.deepEqual([status, stdout, stderr], [1, '', "no compiled test matches 'aera'\n"])
    const option = run('--verbos')
    assert.deepEqual([option.status, option.stdout], [1, ''])
    assert.match(option.stderr, /'--verbos'.*\nusage: /)
  })

  it('counts only the tests that match a name pattern', () => {
    const { status, stdout } = run('area/c', 'isolated', '--test-name-pattern=^[cd] in')
    assert.match(stdout, /\n2 passed, 0 failed, 0 skipped\n$/)
    assert.equal(status, 0)
  })

  it('adds the slow tier with --all, and prints the time that each tier takes', () => {
    const { status, stdout } = run('--all')
    assert.deepEqual(stdout.match(/(?<=✔ )\w(?= in)/g), [...'cdef'])
    const cost = process.platform === 'linux' ? /^\w+(?= tier: \d+ s, \d+ CPU s)/gm : /^\w+(?= tier: \d+ s;)/gm
    assert.deepEqual(stdout.match(cost), ['fast', 'slow'])
    assert.match(
      stdout,
      /; 3 passed, 2 failed, 0 skipped\n.*; 1 passed, 0 failed, 0 skipped\n4 passed, 2 failed, 0 skipped\n$/,
    )
    assert.equal(status, 1)
  })
})

describe('the test runner with many files', () => {
  let folder: string

  function write(name: string, text: string): void {
    writeFileSync(join(folder, `dist/test/unit/${name}.test.js`), `import { it } from 'node:test'\n${text}`)
  }

  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-quiet-'))
    cpSync(`${ROOT}scripts`, join(folder, 'scripts'), { recursive: true })
    writeFileSync(join(folder, 'package.json'), '{ "type": "module" }')
    mkdirSync(join(folder, 'dist/test/unit'), { recursive: true })
    for (let i = 0; i < 20; i++) write(`passes-${i}`, `it('passes', () => console.log('chatter'))`)
    const reasons = ['needs b (package b1)', 'needs a (package a1) and b (package b1)', 'needs root', 'needs root']
    write('skips', `for (const skip of ${JSON.stringify(reasons)}) it('skips', { skip }, () => {})`)
  })
  after(() => rmSync(folder, { recursive: true }))

  function run(args: string[] = [], variables: NodeJS.ProcessEnv = {}) {
    const { NODE_TEST_CONTEXT: _, CI: _ci, ...env } = process.env
    const options = { encoding: 'utf8', env: { ...env, ...variables } } as const
    return spawnSync(process.execPath, [join(folder, 'scripts/test.mjs'), ...args], options)
  }

  /** Makes the runner see this user id. */
  const asUser = (uid: number) => `--import=data:text/javascript,process.getuid=()=>${uid}`

  it('prints only a summary, which names the packages that skipped tests need', () => {
    const { status, stdout } = run()
    const lines = stdout.split('\n').filter(line => !/^( +\d+ s|fast tier): /.test(line))
    assert.deepEqual(lines, [
      'running 21 files of the fast tier; --verbose lists every test',
      'skipped: 1 # needs b (package b1)',
      'skipped: 1 # needs a (package a1) and b (package b1)',
      'skipped: 2 # needs root',
      'to run more tests on Debian: apt install a1 b1',
      '20 passed, 0 failed, 4 skipped',
      '',
    ])
    assert.equal(status, 0)
  })

  it('lists every test with --verbose', () => {
    assert.equal(run(['--verbose']).stdout.match(/✔ passes/g)?.length, 20)
  })

  it('prints the errors and the output of the tests if one fails', t => {
    write('fails', `it('fails', () => { throw new Error('the cause') })`)
    t.after(() => rmSync(join(folder, 'dist/test/unit/fails.test.js')))
    const { status, stdout } = run()
    for (const part of [/✖ fails/, /chatter/, /the cause/, /^20 passed, 1 failed, 4 skipped$/m])
      assert.match(stdout, part)
    assert.doesNotMatch(stdout, /✔|the cause.*the cause/s)
    assert.equal(status, 1)
  })

  it('allows skipped tests with CI=true, except when it runs as root', () => {
    assert.equal(run([], { CI: 'true', NODE_OPTIONS: asUser(1000) }).status, 0)
    const { status, stderr } = run([], { CI: 'true', NODE_OPTIONS: asUser(0) })
    assert.match(stderr, /^CI=true: a skipped test is a failure: needs b .*; needs root\n$/)
    assert.equal(status, 1)
  })
})

describe('the test runner fails', () => {
  const { NODE_TEST_CONTEXT: _, ...env } = process.env
  const HANGS = `it('hangs', () => new Promise(() => setInterval(() => console.log('waiting'), 1000)))`
  let folder: string

  /** Writes the only test file, and returns the arguments that run it. */
  function project(text: string): string[] {
    const file = join(folder, 'dist/test/isolated/only.test.js')
    writeFileSync(file, `const { after, describe, it } = require('node:test')\n${text}`)
    return [join(folder, 'scripts/test.mjs')]
  }

  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-crashes-'))
    cpSync(`${ROOT}scripts`, join(folder, 'scripts'), { recursive: true })
    mkdirSync(join(folder, 'dist/test/isolated'), { recursive: true })
  })
  after(() => rmSync(folder, { recursive: true }))

  for (const [what, text, cause] of [
    ['a process is killed', `it('a', () => process.kill(process.pid, 'SIGKILL'))`, /SIGKILL/],
    ['a process exits with an error', `it('a', () => { console.error('why'); process.exit(3) })`, /✖ .*why/s],
    ['a file does not load', `throw Error('why')`, /✖ .*why/s],
    ['a test throws after its end', `it('a', () => { setTimeout(() => { throw Error('why') }, 50) })`, /why/],
    ['a test throws after it was skipped', `it('a', t => { t.skip(); throw Error('why') })`, /why/],
    ['the hook of a suite throws', `describe('s', () => { after(() => { throw Error('why') }); it('a') })`, /why/],
    ['the hook of a file throws', `after(() => { throw Error('why') }); it('a')`, /why/],
  ] as const) {
    it(`if ${what}`, () => {
      const { status, stdout } = spawnSync(process.execPath, project(text), { encoding: 'utf8', env })
      assert.match(stdout, cause)
      assert.match(stdout, /\n\d passed, [1-9] failed, 0 skipped\n$/)
      assert.equal(status, 1)
    })
  }

  it('if a test hangs, and names its file', () => {
    const hurry = 'const set = setTimeout; globalThis.setTimeout = (call, ms) => set(call, ms > 60000 ? 500 : ms)'
    const args = [`--import=data:text/javascript,${encodeURIComponent(hurry)}`, ...project(HANGS)]
    const { status, stdout } = spawnSync(process.execPath, args, { encoding: 'utf8', env })
    assert.match(stdout, /a test hangs\n.*✖ \S+only.test.js.*\n0 passed, 1 failed, 0 skipped\n$/s)
    assert.equal(status, 1)
  })

  it('if it is stopped, and prints the errors so far', async () => {
    const runner = spawn(process.execPath, project(`it('a', () => { throw Error('why') })\n${HANGS}`), { env })
    let stdout = ''
    runner.stdout.on('data', data => {
      stdout += data
      if (stdout.includes('✖ a') && !runner.killed) runner.kill('SIGTERM')
    })
    assert.deepEqual(await once(runner, 'close'), [1, null])
    assert.match(stdout, /why.*\n0 passed, \d failed, 0 skipped\n$/s)
  })
})

describe('a skipped interoperability test with CI=true', () => {
  let folder: string

  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'corosync-skips-'))
    cpSync(`${ROOT}scripts`, join(folder, 'scripts'), { recursive: true })
    mkdirSync(join(folder, 'dist/test/interop'), { recursive: true })
  })
  after(() => rmSync(folder, { recursive: true }))

  /** The runner's exit status and summary for two tests that are skipped for this reason. */
  function run(reason: string, variables: NodeJS.ProcessEnv = {}) {
    const test = `for (const name of 'ab') require('node:test').it(name, { skip: ${JSON.stringify(reason)} }, () => {})`
    writeFileSync(join(folder, 'dist/test/interop/peer.test.js'), test)
    const { NODE_TEST_CONTEXT: _, COROSYNC_LEGACY_14: _14, COROSYNC_LEGACY_24: _24, ...env } = process.env
    const { status, stdout, stderr } = spawnSync(process.execPath, [join(folder, 'scripts/test.mjs'), 'interop'], {
      encoding: 'utf8',
      env: { ...env, CI: 'true', ...variables },
    })
    return { status, summary: stdout.match(/^skipped: .*/gm), stderr }
  }

  it('fails the test run', () => {
    const { status, stderr } = run('no root')
    assert.equal(status, 1)
    assert.equal(stderr, 'CI=true: a skipped test is a failure: no root\n')
  })

  it('is counted and accepted if it needs a legacy corosync that no package provides', () => {
    const reason = 'COROSYNC_LEGACY_14 is not set'
    assert.deepEqual(run(reason), { status: 0, summary: [`skipped: 2 # ${reason}`], stderr: '' })
  })

  it('fails the run if it needs a legacy corosync that is installed, or lacks any other prerequisite', () => {
    assert.equal(run('COROSYNC_LEGACY_14 is not set', { COROSYNC_LEGACY_14: '/opt/corosync' }).status, 1)
    assert.equal(run('COROSYNC_PACKAGED is not set').status, 1)
  })
})

describe('the scheduler of interoperability tests', () => {
  it('runs as many files in parallel as fit the CPU cores', async () => {
    const { runPooled } = await import(`${ROOT}scripts/interop-schedule.mjs`)
    const mostAtOnce = async (cores: number) => {
      let [running, most] = [0, 0]
      const run = async () => {
        most = Math.max(most, ++running)
        await new Promise(setImmediate)
        running--
      }
      await runPooled([...'abcdefg'], run, cores)
      assert.equal(running, 0)
      return most
    }
    assert.deepEqual(await Promise.all([0.5, 2, 3].map(mostAtOnce)), [1, 2, 3])
  })

  it('starts long files first, runs all files despite failures, and repeats errors at the end', t => {
    const folder = mkdtempSync(join(tmpdir(), 'corosync-batches-'))
    t.after(() => rmSync(folder, { recursive: true }))
    cpSync(`${ROOT}scripts`, join(folder, 'scripts'), { recursive: true })
    mkdirSync(join(folder, 'dist/test/interop'), { recursive: true })
    for (const [name, body] of Object.entries({
      access: '',
      notifyd: "throw Error('first' + ' x'.repeat(9000) + 'last')",
      pacemaker: '',
    })) {
      const test = `require('node:test').it('${name}', () => { ${body} })`
      writeFileSync(join(folder, `dist/test/interop/${name}.test.js`), test)
    }
    const { NODE_TEST_CONTEXT: _, ...env } = process.env
    const args = [join(folder, 'scripts/test.mjs'), 'interop']
    const { status, stdout } = spawnSync(process.execPath, args, { encoding: 'utf8', env })
    assert.deepEqual(stdout.match(/\w+(?=: started)/g), ['pacemaker', 'notifyd', 'access'])
    for (const result of [/✔ pacemaker/, /✖ notifyd/, /✔ access/]) assert.match(stdout, result)
    assert.match(
      stdout.slice(-6200),
      /✖ notifyd .*first.*\[\.{3}\].*last.*\nfailed: test\/interop\/notifyd\n[^\n]+\n2 passed, 1 failed, 0 skipped\n$/s,
    )
    assert.equal(status, 1)
  })
})
