// The last step of the tutorial, run in an empty project. Only its ports differ.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { it } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Child } from '../support/processes/child.js'
import { eventually } from '../support/processes/eventually.js'
import { freePort } from '../support/processes/free-port.js'
import { exampleOf } from '../support/tools/page-examples.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))

it("the tutorial's commands start three encrypted, durable nodes with health checks, and add a fourth node", async t => {
  const cwd = mkdtempSync(join(tmpdir(), 'corosync-tutorial-'))
  const nodes: Child[] = []
  t.after(async () => {
    await Promise.all(nodes.map(node => node.stop()))
    rmSync(cwd, { recursive: true })
  })
  mkdirSync(join(cwd, 'node_modules'))
  symlinkSync(ROOT, join(cwd, 'node_modules/corosync-ts'))
  const [ring, http] = [await freePort(), await freePort()]
  const program = exampleOf('docs/tutorial.md', 'service')
  writeFileSync(join(cwd, 'service.mjs'), program.replaceAll('5405', `${ring}`).replace('8080', `${http}`))
  execFileSync(join(ROOT, 'bin/corosync-keygen'), ['-k', 'authkey'], { cwd })

  for (const ids of [[1, 2, 3], [4]]) {
    for (const id of ids) nodes.push(new Child(process.execPath, ['service.mjs', `${id}`], { cwd }))
    await eventually('the nodes are ready', () => nodes.every(({ stdout }) => stdout.includes('ready')))
  }
  assert.equal(nodes[3]!.stdout, 'ready; nodes 1,2,3,4; start 4\n')
  await eventually('/readyz', async () => (await fetch(`http://127.0.0.4:${http}/readyz`)).ok)
  assert.equal(nodes.map(({ stderr }) => stderr).join(''), '')
})
