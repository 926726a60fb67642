// The bundles behind the package's entry points, compared with the modules that they are made from.
import assert from 'node:assert/strict'
import { readdirSync } from 'node:fs'
import { describe, it } from 'node:test'

const DIST = new URL('../../../', import.meta.url)
const ENTRY_POINTS = ['index.js', 'sa.js', 'testing.js']

/** Each export with its function name, and the first exports that are identical to it and to its base class. */
async function exportsIn(folder: string) {
  const entries: [string, unknown][] = []
  for (const file of ENTRY_POINTS) entries.push(...Object.entries(await import(`${DIST}${folder}/${file}`)))
  const values = entries.map(([, value]) => value)
  return entries.map(([key, value]) =>
    typeof value === 'function'
      ? [key, value.name, values.indexOf(value), values.indexOf(Object.getPrototypeOf(value))]
      : [key],
  )
}

describe('the bundled entry points', () => {
  it('export the same names and class hierarchy as the modules', async () => {
    assert.deepEqual(await exportsIn('exports'), await exportsIn('src'))
  })

  it('can load every chunk, including those that are loaded on demand', async () => {
    for (const file of readdirSync(new URL('exports', DIST)))
      await assert.doesNotReject(import(`${DIST}exports/${file}`), file)
  })

  it('throw errors of the main entry point from a test cluster', async t => {
    const { ClosedError } = await import('corosync-ts')
    const cluster = await (await import('corosync-ts/testing')).createTestCluster({ nodes: 1 })
    t.after(() => cluster.close())
    assert.equal(cluster.constructor.name, 'TestCluster')
    const node = cluster.node(1)
    await cluster.advanceUntil(node.close())
    await assert.rejects(async () => node.map('m').get('k'), ClosedError)
  })
})
