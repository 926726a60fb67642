// A program that relies on the defaults of the previous release is upgraded with only the lines of the changelog.

import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { entryPoint, PREVIOUS_RELEASE, previousBuild, THIS_BUILD } from '../support/releases/release.js'
import { finished, printed } from '../support/testbed/shell-site.js'
import { type HostProcess, interopSkip, Testbed } from '../support/testbed/testbed.js'

const ROWS = readFileSync(join(THIS_BUILD, 'CHANGELOG.md'), 'utf8')
  .split('\n### ')[0]!
  .split('\n')
  .filter(line => line.startsWith('| '))

/** The first code span in the last cell of the row that names these users. */
function lineFor(who: string): string {
  const [row, another] = ROWS.filter(each => each.split('|')[2]!.includes(who))
  assert.ok(row !== undefined && another === undefined, who)
  return /`(.*?)`/.exec(row.split('|')[3]!)![1]!
}

const LINES = {
  key: lineFor('without `encryption`'),
  disk: lineFor('without `stateDir`'),
  strict: lineFor('unknown options'),
  update: lineFor('returns nothing'),
  quorum: lineFor('without `quorum`'),
  fsync: lineFor('without `fsync`'),
  voters: lineFor('choose their own voters'),
}

function program(build: string, nodeId: number, folder: string, lines: Partial<typeof LINES>): string {
  const options = (...names: (keyof typeof LINES)[]) => names.flatMap(name => lines[name] ?? []).join(', ')
  return `import * as corosync from '${entryPoint(build, 'index')}'
    const nodes = [1, 2, 3].map(nodeId => ({ nodeId, address: '10.77.0.' + nodeId }))
    const cluster = await corosync.startNode({ config: { nodeId: ${nodeId}, nodes }, ${options('key', 'disk', 'strict')} })
    const counter = (count = 0) => ({
      apply: () => ++count,
      snapshot: () => String(count),
      restore: bytes => { count = Number(new TextDecoder().decode(bytes)) },
    })
    const plain = await corosync.replicate(cluster, 'plain', counter(), { ${options('quorum')} })
    const stored = await corosync.replicate(cluster, 'stored', counter(), {
      quorum: 'majority', directory: '${folder}/stored', ${options('fsync', 'voters')} })
    await cluster.ready()
    const map = cluster.map('m')
    await map.set('${nodeId}', 1, { comment: 'an unknown option' })
    await map.update('${nodeId}', () => { ${lines.update ?? ''} })
    console.log('ready')
    for await (const _ of process.stdin)
      console.log('counts', await map.increment('runs'), await plain.submit('x'), await stored.submit('x'), await map.get('${nodeId}'))`
}

describe(`a program with the defaults of ${PREVIOUS_RELEASE}`, { skip: interopSkip() }, () => {
  it('is refused, and keeps its state through a rolling upgrade with the lines of the changelog', async t => {
    const testbed = await Testbed.create({ hosts: 3 })
    t.after(() => testbed.down())
    const start = (nodeId: number, build: string, lines: Partial<typeof LINES>): HostProcess => {
      const host = testbed.host(nodeId)
      const [folder, file] = [join(host.directory, 'app'), join(host.directory, 'app.mjs')]
      mkdirSync(folder, { recursive: true })
      writeFileSync(file, program(build, nodeId, folder, lines))
      return host.spawn(process.execPath, [file])
    }
    let count = 0
    const countsOn = async (node: HostProcess) => {
      await printed(node, /ready\n/)
      node.child.stdin!.write('\n')
      const [, counts] = await printed(node, /counts (.*)\n/)
      count++
      assert.equal(counts, `${count} ${count} ${count} undefined`)
    }
    const nodes = [1, 2, 3].map(nodeId => start(nodeId, previousBuild(PREVIOUS_RELEASE), {}))
    for (const node of nodes) await countsOn(node)
    for (const [i, node] of nodes.entries()) {
      await node.stop()
      const unchanged = start(i + 1, THIS_BUILD, {})
      assert.equal(await finished(unchanged), 1)
      assert.ok(unchanged.stderr.includes(LINES.key), unchanged.stderr)
      await countsOn(start(i + 1, THIS_BUILD, LINES))
    }
  })
})
