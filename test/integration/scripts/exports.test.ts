// The bundles behind the package's entry points, compared with the modules that they are made from.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { inspect } from 'node:util'
import { gunzipSync } from 'node:zlib'

const DIST = new URL('../../../', import.meta.url)
const ENTRY_POINTS = ['index.js', 'client.js', 'sa.js', 'testing.js']
const CHUNKS = readdirSync(new URL('exports', DIST)).filter(name => /\.c?js$/.test(name))
/** Loading one of these runs a thread or a helper process. Each has tests that start it. */
const RUNS_AT_ONCE = /-(program|worker)\.cjs$/
const GUARD = /(guard|keeper)-program\./
const read = (path: string): string => readFileSync(new URL(path, DIST), 'utf8')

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

describe('private class members in the JavaScript bundles', async () => {
  const { withPlainMembers } = await import(`${DIST}../scripts/private-members.mjs`)

  it('are compiled to plain properties, without changing values or line numbers', () => {
    const text = `class Base {
      static #count = 0;
      #given;
      #unset;
      constructor(given) { this.#given = given; Base.#count++ }
      get #twice() { return 2 * this.#given }
      *#values(other) { yield* [this.#twice, this.#unset, other?.#given, Base.#count, '.#given'] }
      values() { return [...this.#values(), ...this.#values(this)] }
    }
    new class extends Base { #given = 7; own() { return this.#given } }(2)`
    const plain = withPlainMembers(text)
    const [before, after] = [text, plain].map(each => new Function(each.replace('new class', 'return $&'))())
    assert.deepEqual([after.values(), after.own()], [before.values(), 7])
    assert.deepEqual(Object.keys(after), ['#unset', '#given'])
    assert.equal(plain.split('\n').length, text.split('\n').length)
  })

  it('fail the build if a plain property would behave differently', () => {
    for (const value of ['#a in this.#a', 'class { b = this.#a }'])
      assert.throws(() => withPlainMembers(`class A { #a = ${value} }`), /internal class/)
  })

  it('stay hidden in the objects that the public API returns', async t => {
    const { replicate } = await import(`${DIST}exports/index.js`)
    const test = await (await import(`${DIST}exports/testing.js`)).createTestCluster({ nodes: 1 })
    t.after(() => test.close())
    const [node] = test.nodes
    const [map, queue] = [node.map('a'), node.queue('a')]
    await queue.put(1)
    const machine = { apply() {}, snapshot: () => new Uint8Array(), restore() {} }
    const opened = [map.watch(), queue.take(), node.lock('a'), node.cpg.join('a'), replicate(node, 'b', machine)]
    const objects = [test, node, map, queue, node.channel('a'), await Promise.all(opened)]
    assert.doesNotMatch(inspect(objects, { depth: null }), /'#\w+':/)
  })
})

describe('the bundled entry points of the npm package', () => {
  it('export the same names and class hierarchy as the unbundled modules', async () => {
    assert.deepEqual(await exportsIn('exports'), await exportsIn('src'))
  })

  it('can load every chunk, including those that are loaded on demand', async () => {
    for (const file of CHUNKS.filter(name => !RUNS_AT_ONCE.test(name)))
      await assert.doesNotReject(import(`${DIST}exports/${file}`), file)
  })

  it('share each module with the programs that have no bundle of their own, and export no mutable variable', () => {
    const reachable = (entries: readonly string[]) => {
      const chunks = new Set(entries)
      for (const chunk of chunks)
        for (const [, name] of read(`exports/${chunk}`).matchAll(/require\("\.\/(.+?)"\)/g)) chunks.add(name!)
      return chunks
    }
    const separate = reachable(CHUNKS.filter(name => name.endsWith('-program.cjs')))
    const shared = reachable(CHUNKS.filter(name => !separate.has(name)))
    const maps = readdirSync(new URL('exports', DIST)).filter(name => name.endsWith('.map.gz'))
    const modulesOf = (names: readonly string[]): string[] =>
      names
        .flatMap(name => JSON.parse(gunzipSync(readFileSync(new URL(`exports/${name}`, DIST))).toString()).sources)
        .map(path => path.replace('../../', ''))
    const modules = modulesOf(maps.filter(name => shared.has(name.replace('.map.gz', ''))))
    assert.ok(modules.includes('src/cli/standalone.ts'))
    assert.deepEqual(modules, [...new Set(modules)])
    // Other chunks would keep its first value.
    assert.deepEqual(
      modulesOf(maps.filter(name => !GUARD.test(name))).filter(path => /^export (let|var) /m.test(read(`../${path}`))),
      [],
    )
  })

  it('have no cycle of imports, in which a chunk would read exports before they are set', () => {
    const acyclic = new Set<string>()
    const visit = (chunk: string, path: string[]): void => {
      assert.ok(!path.includes(chunk), [...path, chunk].join(' > '))
      if (acyclic.has(chunk)) return
      const imports = read(`exports/${chunk}`).matchAll(/(?:^|= )require\("\.\/(.+?)"\)/gm)
      for (const [, name] of imports) visit(name!, [...path, chunk])
      acyclic.add(chunk)
    }
    visit('cli-standalone.cjs', [])
    assert.ok(acyclic.size > 1)
    for (const chunk of CHUNKS) visit(chunk, [])
  })

  it('have each guard in one file', () => {
    const guards = CHUNKS.filter(name => GUARD.test(name))
    assert.equal(guards.length, 3)
    for (const name of guards) assert.doesNotMatch(read(`exports/${name}`), /require\("\./)
  })

  it('export values, not getters, and keep the names of their classes and functions', async () => {
    for (const file of CHUNKS.filter(name => name.endsWith('.cjs') && !RUNS_AT_ONCE.test(name))) {
      const exported = Object.getOwnPropertyDescriptors((await import(`${DIST}exports/${file}`)).default)
      for (const { get, value } of Object.values(exported)) {
        assert.equal(get, undefined, file)
        if (typeof value === 'function') assert.doesNotMatch(value.name, /\$\d+$/, file)
      }
    }
  })

  it('share their error classes, so that a test cluster throws the classes of the main entry point', async t => {
    const { ClosedError } = await import('corosync-ts')
    const cluster = await (await import('corosync-ts/testing')).createTestCluster({ nodes: 1 })
    t.after(() => cluster.close())
    assert.equal(cluster.constructor.name, 'TestCluster')
    const node = cluster.node(1)
    await cluster.advanceUntil(node.close())
    await assert.rejects(async () => node.map('m').get('k'), ClosedError)
  })
})
