// The programs of examples/together, several of each on this machine: what the documentation shows works as it stands.
import assert from 'node:assert/strict'
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, describe, it } from 'node:test'
import { Child } from '../support/processes/child.js'
import { eventually } from '../support/processes/eventually.js'
import { freePort } from '../support/processes/free-port.js'
import { unless } from '../support/requirements.js'

const EXAMPLES = new URL('../../examples/together/', import.meta.url)
const SOURCES = new URL('../../../examples/together/', import.meta.url)
const LINES_MAX = 20

const FOLDER = mkdtempSync(join(tmpdir(), 'corosync-together-'))
after(() => rmSync(FOLDER, { recursive: true }))

const children: Child[] = []
afterEach(async () => {
  for (const child of children.splice(0)) await child.stop()
})

/** After SIGUSR2, a worker is killed as it begins its next job. A SIGKILL from the test could miss the job. */
const KILL_IN_JOB = `process.on('SIGUSR2', () => {
  console.log = line => process.stdout.write(line + '\\n', () => / begins /.test(line) && process.kill(process.pid, 9))
})`

/** Starts one node for each input. Each node runs all the named examples, which share that input. */
async function start(names: readonly string[], inputs: readonly string[]): Promise<readonly Child[]> {
  const port = String(await freePort())
  const addresses = inputs.map((_, i) => `127.0.0.${i + 1}`)
  const modules = [
    `data:text/javascript,${encodeURIComponent(KILL_IN_JOB)}`,
    ...names.map(name => new URL(`${name}.js`, EXAMPLES)),
  ]
  const program = [
    '--input-type=module',
    '-e',
    modules.map(url => `import ${JSON.stringify(url)}`).join('\n'),
    'example',
  ]
  const started = inputs.map(
    (input, i) => new Child(process.execPath, [...program, `${i + 1}`, port, ...addresses], { input, cwd: FOLDER }),
  )
  children.push(...started)
  return started
}

const outputOf = (programs: readonly Child[]) => programs.map(({ stdout }) => stdout).join('')

async function until(programs: readonly Child[], pattern: RegExp): Promise<RegExpExecArray> {
  const seen = () => `${outputOf(programs)}${programs.map(({ stderr }) => stderr)}`
  await eventually(`${pattern}`, () => pattern.test(outputOf(programs)), seen)
  return pattern.exec(outputOf(programs))!
}

describe('the example programs in examples/together', { skip: unless('loopback network') }, () => {
  it('stay within a line limit', () => {
    for (const name of readdirSync(SOURCES)) {
      const code = readFileSync(new URL(name, SOURCES), 'utf8')
        .split('\n')
        .filter(line => !/^(\/\/|\s*$)/.test(line))
      assert.ok(code.length <= LINES_MAX, `${name} has ${code.length} lines`)
    }
  })

  it('deliver chat messages, even to a process that joins later', async () => {
    const programs = await start(['chat'], ['hello\n', ''])
    for (const program of programs) await until([program], /^node 1: hello$/m)
  })

  it('share a counter, and take turns to print under a lock', async () => {
    // The first requests may time out while the cluster is still starting, so the programs keep competing.
    const programs = await start(
      ['counter', 'printer'],
      ['a\n', 'b\n', 'c\n'].map(line => line.repeat(12)),
    )
    await until(programs, /^36$/m)
    await until(programs, /prints [abc] with fencing token \d+/)
    await until(programs, /was not free within 3000 ms: process \d+ on node \d/)
  })

  it('elect one leader, and a successor takes over its job when the leader is killed', async () => {
    const jobs = Array.from({ length: 100 }, (_, i) => `${i}\n`).join('')
    const programs = await start(['election', 'jobs'], [jobs, '', ''])
    const [, node] = await until(programs, /node (\d) works in term/)
    const leader = programs[Number(node) - 1]!
    const others = programs.filter(program => program !== leader)
    assert.doesNotMatch(outputOf(others), /works in term/)
    leader.kill('SIGUSR2')
    await eventually('the leader to be killed', () => leader.process.signalCode === 'SIGKILL')
    await leader.ended
    const [, job, attempt] = await until([leader], /.*begins '(\d+)', attempt (\d+)/s)
    await until(others, /works in term/)
    await until(others, new RegExp(`begins '${job}', attempt ${Number(attempt) + 1}`))
  })
})
