// The programs of the first guide and of the tutorial, run in an empty project. Only their port differs.

import assert from 'node:assert/strict'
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

describe("the tutorial's cluster", { timeout: 240_000, skip: unless('linux') }, () => {
  it('survives a killed node, stops without a majority, and continues after a restart', async t => {
    await save('node.mjs', 'docs/tutorial.md', 'node')
    const commands = exampleOf('docs/tutorial.md', 'start').trim().split('\n')
    const all: Child[] = []
    t.after(() => Promise.all(all.map(child => child.stop())))
    const start = (index: number) => {
      all.push(new Child(process.execPath, commands[index]!.split(' ').slice(1), { cwd: PROJECT }))
      return all.at(-1)!
    }
    const numbers = (word: string, children: readonly Child[]) =>
      children.flatMap(({ stdout }) =>
        [...stdout.matchAll(new RegExp(`${word} (\\d+)\n`, 'g'))].map(([, n]) => Number(n)),
      )
    /** Waits for a node to print a count above all earlier ones, and returns that node. */
    const counter = async (among: readonly Child[]) => {
      const highest = Math.max(0, ...numbers('count', all))
      for (;;) {
        const found = among.find(child => numbers('count', [child]).some(count => count > highest))
        if (found !== undefined) return found
        await pause(20, undefined, { signal: t.signal })
      }
    }

    const nodes = [0, 1, 2].map(start)
    const first = await counter(nodes)
    await first.stop()
    const second = await counter(nodes.filter(node => node !== first))
    assert.ok(Math.max(...numbers('token', [second])) > Math.max(...numbers('token', [first])))

    const printed = second.stdout.length
    await nodes.find(node => node !== first && node !== second)!.stop()
    await eventually(() => second.stdout.includes('lost the lock', printed))
    const majority = [second, start(nodes.indexOf(first))]
    await counter(majority)

    for (const node of majority) node.kill('SIGINT')
    await Promise.all(majority.map(({ ended }) => ended))
    await counter([0, 1, 2].map(start))
    const counts = numbers('count', all)
    assert.equal(new Set(counts).size, counts.length, `a count was repeated: ${counts}`)
  })
})
