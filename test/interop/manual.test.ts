// The programs of the first guide and of the tutorial, run in an empty project. Only their ports differ.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, it } from 'node:test'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Child } from '../support/processes/child.js'
import { eventually } from '../support/processes/eventually.js'
import { freePort } from '../support/processes/free-port.js'
import { unless } from '../support/requirements.js'
import { exampleOf } from '../support/tools/page-examples.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const PROJECT = mkdtempSync(join(tmpdir(), 'corosync-manual-'))
mkdirSync(join(PROJECT, 'node_modules'))
symlinkSync(ROOT, join(PROJECT, 'node_modules/corosync-ts'))
symlinkSync(join(ROOT, 'bin'), join(PROJECT, 'node_modules/.bin'))
after(() => rmSync(PROJECT, { recursive: true }))

async function save(file: string, page: string, name: string): Promise<void> {
  writeFileSync(join(PROJECT, file), exampleOf(page, name).replace('5405', `${await freePort()}`))
}

describe('the guide to embedded nodes', { timeout: 120_000 }, () => {
  for (const [name, output] of [
    ['library', '{ pages: 3 }\n'],
    ['more', 'send mail\nhello\n'],
  ] as const) {
    it(`has an example of ${name === 'library' ? 'a one-node cluster' : 'leader election, queues and multicast'} that runs as printed`, async () => {
      await save('app.mjs', 'docs/how-to/embedded-node.md', name)
      const child = new Child(process.execPath, ['app.mjs'], { cwd: PROJECT })
      assert.deepEqual([(await child.ended).code, child.stdout, child.stderr], [0, output, ''])
    })
  }
})

describe("the README's replicated counter", { timeout: 120_000 }, () => {
  it('keeps its state from one run to the next', async () => {
    const program = exampleOf('README.md', 'replicate').replace('nodes }', `nodes, port: ${await freePort()} }`)
    writeFileSync(join(PROJECT, 'total.mjs'), program)
    const cwd = mkdtempSync(join(PROJECT, 'total-'))
    for (const output of ['1\n', '2\n']) {
      const child = new Child(process.execPath, ['../total.mjs'], { cwd })
      assert.deepEqual([(await child.ended).code, child.stdout, child.stderr], [0, output, ''])
    }
  })
})

describe("the tutorial's cluster", { timeout: 240_000, skip: unless('linux') }, () => {
  it('survives the loss of a client and of a node, stops without a majority, and continues after a restart', async t => {
    const sample = (name: string) => exampleOf('docs/tutorial.md', name)
    const [ringPort, clientPort] = [await freePort(), await freePort()]
    execFileSync('sh', ['-c', sample('init').replaceAll(/--host \S+/g, `$&:${clientPort}`)], { cwd: PROJECT })
    const script = sample('node').replace(/--listen \S+/, `$&:${clientPort} --ring-port ${ringPort}`)
    writeFileSync(join(PROJECT, 'node.sh'), script)
    writeFileSync(join(PROJECT, 'counter.mjs'), sample('counter'))
    const commands = sample('start').trim().split('\n')
    const all: Child[] = []
    t.after(() => Promise.all(all.map(child => child.stop())))
    const run = (command: string, ...args: string[]) => {
      all.push(new Child(command, args, { cwd: PROJECT }))
      return all.at(-1)!
    }
    const startNode = (index: number) => run('sh', ...commands[index]!.split(' ').slice(1))
    const startNodes = async () => {
      const nodes = [0, 1, 2].map(startNode)
      await Promise.all(nodes.map(node => node.until(/^ready: /m)))
      return nodes
    }
    const startClient = () => run(process.execPath, 'counter.mjs')
    const interrupt = (children: readonly Child[]) => {
      for (const child of children) child.kill('SIGINT')
      return Promise.all(children.map(({ ended }) => ended))
    }
    const numbers = (word: string, children: readonly Child[]) =>
      children.flatMap(({ stdout }) =>
        [...stdout.matchAll(new RegExp(`${word} (\\d+)\n`, 'g'))].map(([, n]) => Number(n)),
      )
    /** Waits for a client to print a count above all earlier ones, and returns that client. */
    const counter = async (among: readonly Child[]) => {
      const highest = Math.max(0, ...numbers('count', all))
      for (;;) {
        const found = among.find(child => numbers('count', [child]).some(count => count > highest))
        if (found !== undefined) return found
        await pause(20, undefined, { signal: t.signal })
      }
    }

    const nodes = await startNodes()
    const clients = [startClient(), startClient()]
    const first = await counter(clients)
    await interrupt([first])
    const second = await counter(clients.filter(client => client !== first))
    assert.ok(Math.max(...numbers('token', [second])) > Math.max(...numbers('token', [first])))

    await nodes[0]!.stop()
    // The first of these counts may have been committed before the kill.
    await counter([second])
    await counter([second])
    assert.equal(numbers('token', [second]).length, 1, 'the client has kept its lock')

    const printed = second.stdout.length
    await nodes[1]!.stop()
    await eventually(() => /Error: .*\nwaiting for the lock/.test(second.stdout.slice(printed)))
    const majority = [nodes[2]!, startNode(0)]
    await counter([second])

    await interrupt([second, ...majority])
    await startNodes()
    await counter([startClient()])
    const counts = numbers('count', all)
    assert.equal(new Set(counts).size, counts.length, `a count was repeated: ${counts}`)
  })
})
