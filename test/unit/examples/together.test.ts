// The programs of examples/together, three of each on this machine: what the documentation shows works as it stands.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { afterEach, describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Child } from '../../support/processes/child.js'
import { eventually } from '../../support/processes/eventually.js'
import { freePort } from '../../support/processes/free-port.js'

const EXAMPLES = new URL('../../../examples/together/', import.meta.url)
const SOURCES = new URL('../../../../examples/together/', import.meta.url)
const LINES_MAX = 20

const children: Child[] = []
afterEach(async () => {
  for (const child of children.splice(0)) await child.stop()
})

/** Starts the example on each of three nodes, with the given input. */
async function start(name: string, ...typed: readonly string[]): Promise<readonly Child[]> {
  const port = String(await freePort())
  const addresses = ['127.0.0.1', '127.0.0.2', '127.0.0.3']
  const script = fileURLToPath(new URL(`${name}.js`, EXAMPLES))
  const started = addresses.map(
    (_, i) => new Child(process.execPath, [script, `${i + 1}`, port, ...addresses], { input: typed[i] ?? '' }),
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

const elsewhere = process.platform === 'linux' ? false : 'needs Linux'

describe('programs that work together', { skip: elsewhere }, () => {
  it('are short', () => {
    for (const name of readdirSync(SOURCES)) {
      const code = readFileSync(new URL(name, SOURCES), 'utf8')
        .split('\n')
        .filter(line => !/^(\/\/|\s*$)/.test(line))
      assert.ok(code.length <= LINES_MAX, `${name} has ${code.length} lines`)
    }
  })

  it('chat, also with one that comes later', async () => {
    const programs = await start('chat', 'hello\n')
    for (const program of programs) await until([program], /^node 1: hello$/m)
  })

  it('count together', async () => {
    await until(await start('counter', 'a\nb\n', 'c\nd\n', 'e\nf\n'), /^6$/m)
  })

  it('have one leader, and another one when it is killed', async () => {
    const programs = await start('election')
    const [, first] = await until(programs, /node (\d) works in term/)
    programs[Number(first) - 1]!.kill('SIGKILL')
    const others = programs.filter((_, i) => i !== Number(first) - 1)
    const before = outputOf(others)
    assert.equal(before, '')
    await until(others, /works in term/)
  })

  it('print one at a time', async () => {
    // The first requests may time out while the cluster is still starting, so the programs keep competing.
    const programs = await start('printer', ...['a\n', 'b\n', 'c\n'].map(line => line.repeat(30)))
    const fences: number[] = []
    for (const pattern of [/prints [abc] with fence (\d+)/, /was not free within 3000 ms: process \d+ on node \d/]) {
      const [, fence] = await until(programs, pattern)
      if (fence !== undefined) fences.push(Number(fence))
    }
    assert.equal(fences.length, 1)
  })

  it('do the job of one that is killed', async () => {
    const workers = await start('jobs', 'a\nb\nc\n')
    const [, node, job] = await until(workers, /node (\d) begins '(.)', attempt 1/)
    workers[Number(node) - 1]!.kill('SIGKILL')
    await until(workers, new RegExp(`begins '${job}', attempt 2`))
  })
})
