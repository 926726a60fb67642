// The layering of src/: dependencies point downward only. Reads the import statements of every source file and holds
// them against the table below. A layer that needs another one gets it here, in a change that says why. Below it, the
// same for exported names: each means one thing.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'

const SRC = fileURLToPath(new URL('../../../src/', import.meta.url))

/** The pure files of recorder/. */
const RECORDINGS = ['recorder/format', 'recorder/payload-hash', 'recorder/reader']

/**
 * What each folder of src/ may import besides itself: folders, or single files of them. `log/types` is the vocabulary
 * of log lines; the rest of log/ writes them, and is not for cores. `config/types` is what a configuration comes to,
 * `config/errors` the words of the C library. A permission that no file uses fails the test, so the table stays true.
 */
const ALLOWED: Readonly<Record<string, readonly string[]>> = {
  wire: [],
  sys: [],
  // Replicated state, without what runs it.
  replica: [],
  // What the availability manager manages.
  amf: [],
  // Locks, maps and queues of programs, as state machines.
  apps: ['replica/fields', 'replica/passing-bytes'],
  totem: ['wire'],
  pg: ['totem', 'wire'],
  sync: ['totem', 'wire', 'log/types'],
  // The store of the configuration map, what the table of keys says about it, and the table of exit codes are as pure
  // as the services.
  services: [
    'sync',
    'pg',
    'totem',
    'wire',
    'log/types',
    'log/rate-limit',
    'config/map',
    'config/keys',
    'config/exit-codes',
  ],
  node: ['services', 'totem', 'wire', 'log/generation-log', 'log/types'],
  // From above the node only what is as pure as it is and runs on it in every program: the library's replicas, and the
  // executive's side of a channel.
  sim: [
    'replica',
    'node',
    'services',
    'pg',
    'totem',
    'wire',
    'log/types',
    'config',
    'knet',
    'rrp',
    ...RECORDINGS,
    'client/replica-core',
    'client/committed-core',
    'client/state-machine',
    'client/errors',
    'client/events',
    'executive/channel',
    'executive/local-members',
    'ipc/ring-buffer',
  ],

  // The flight recorder has the layout of libqb's.
  log: ['wire', 'config/types', 'config/errors'],
  config: ['amf', 'totem', 'wire', 'log/types'],
  crypto: ['log/types', 'knet', 'sys'],
  knet: ['wire', 'log/types', 'log/generation-log', 'log/rate-limit'],
  rrp: ['totem/sequence'],
  net: ['wire', 'log', 'config', 'knet', 'sys'],
  ipc: ['wire', 'log', 'sys'],
  recorder: ['totem', 'ipc'],
  observe: ['totem', 'wire/shared-counts'],

  executive: [
    'node',
    'services',
    'totem',
    'wire',
    'net',
    'ipc',
    'config',
    'crypto',
    'knet',
    'rrp',
    'log',
    'observe',
    'recorder',
    'sys',
  ],
  daemon: ['amf/times', 'executive', 'services', 'wire', 'config', 'log', 'observe', 'recorder', 'sys'],
  client: [
    'amf',
    'apps',
    'replica',
    'executive',
    'node',
    'services',
    'totem',
    'wire',
    'net',
    'ipc',
    'config',
    'log',
    'recorder',
    'sys',
  ],
  notifyd: ['client', 'log', 'sys'],
  cli: [
    'amf/overview',
    'client',
    'notifyd',
    'daemon',
    'executive',
    'services',
    'config',
    'log',
    'observe',
    'recorder',
    'sim',
    'sys',
    'totem/types',
    'wire',
  ],
}

/** Entry points at the top of src/ collect what users see and may import anything; nothing may import them. */
const ENTRY_POINTS = ''

/** Sans-IO: no module of Node at all, so neither clocks nor sockets nor files. */
const CORES = ['wire', 'replica', 'apps', 'totem', 'pg', 'sync', 'services', 'node', 'rrp', 'sim']

/** Globals by which a core would get at a clock, chance or the process behind its caller's back. */
const AMBIENT =
  /(?<![\w.])(Date\.now|performance\.now|Math\.random|setTimeout|setInterval|setImmediate|queueMicrotask|process\.(?:env|argv|exit|on|nextTick|hrtime|uptime|stdout|stderr|kill|cwd|platform|memoryUsage))\b/

interface Import {
  /** Relative to src/, without extension: 'wire/pg'. */
  readonly file: string
  readonly target: string
}

function withoutComments(source: string): string {
  return source.replaceAll(/\/\*[\s\S]*?\*\/|(?<![:'"`])\/\/.*$/gm, '')
}

/** Static imports and re-exports, of types too, and dynamic ones with a literal. */
function importsOf(source: string): string[] {
  const text = withoutComments(source)
  const forms = [
    /\b(?:import|export)\s[^'"`;]*?\bfrom\s*['"]([^'"]+)['"]/g,
    /\bimport\s*['"]([^'"]+)['"]/g,
    /\bimport\s*\(\s*['"`]([^'"`]+)['"`]/g,
  ]
  return forms.flatMap(form => [...text.matchAll(form)].map(match => match[1]!))
}

/** A path within src/, relative to it, or the module's name as it stands. */
function resolve(file: string, specifier: string): string {
  if (!specifier.startsWith('.')) return specifier
  return join(file, '..', specifier).replace(/\.js$/, '')
}

function folderOf(path: string): string {
  return path.includes('/') ? path.slice(0, path.indexOf('/')) : ENTRY_POINTS
}

/** The permission by which `folder` may import `target`: a folder, or the file itself. */
function permission(folder: string, target: string): string | undefined {
  return ALLOWED[folder]?.find(allowed => allowed === folderOf(target) || allowed === target)
}

/** Why an import is against the rules; undefined when it is not. */
function objection({ file, target }: Import, specifier: string): string | undefined {
  const folder = folderOf(file)
  if (!specifier.startsWith('.')) {
    if (CORES.includes(folder)) return 'a core imports no module from outside'
    if (specifier === 'koffi' && folder !== 'sys') return 'koffi belongs to sys/'
    return undefined
  }
  if (target.startsWith('..')) return 'leads out of src/'
  const other = folderOf(target)
  if (folder === ENTRY_POINTS || other === folder) return undefined
  if (ALLOWED[folder] === undefined) return `folder ${folder}/ is not in the table of layers`
  return permission(folder, target) === undefined ? `${folder}/ must not know ${target}` : undefined
}

function sourceFiles(): string[] {
  return readdirSync(SRC, { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.ts'))
    .sort()
}

describe('the layers of src/', () => {
  const files = sourceFiles().map(name => ({
    file: name.replace(/\.ts$/, ''),
    source: readFileSync(join(SRC, name), 'utf8'),
  }))

  it('import downward only', () => {
    let seen = 0
    const objections: string[] = []
    for (const { file, source } of files) {
      for (const specifier of importsOf(source)) {
        seen++
        const why = objection({ file, target: resolve(file, specifier) }, specifier)
        if (why !== undefined) objections.push(`src/${file}.ts imports '${specifier}': ${why}`)
      }
    }
    assert.deepEqual(objections, [])
    // A parser that finds nothing would pass everything.
    assert.ok(files.some(({ file }) => file === 'wire/generation3'))
    assert.ok(seen >= 15, `${seen} imports`)
  })

  it('use every permission of the table', () => {
    const used = new Set(
      files.flatMap(({ file, source }) =>
        importsOf(source).map(each => `${folderOf(file)} -> ${permission(folderOf(file), resolve(file, each))}`),
      ),
    )
    const granted = Object.entries(ALLOWED).flatMap(([folder, all]) => all.map(allowed => `${folder} -> ${allowed}`))
    assert.deepEqual(
      granted.filter(each => !used.has(each)),
      [],
    )
  })

  it('are the folders of the table', () => {
    const folders = new Set(files.map(({ file }) => folderOf(file)))
    folders.delete(ENTRY_POINTS)
    assert.deepEqual([...folders].sort(), Object.keys(ALLOWED).sort())
  })

  it('have no cycle in the table', () => {
    const state = new Map<string, 'open' | 'done'>()
    const visit = (folder: string, path: readonly string[]): void => {
      assert.notEqual(state.get(folder), 'open', `cycle: ${[...path, folder].join(' -> ')}`)
      if (state.get(folder) === 'done') return
      state.set(folder, 'open')
      for (const other of ALLOWED[folder] ?? []) if (!other.includes('/')) visit(other, [...path, folder])
      state.set(folder, 'done')
    }
    for (const folder of Object.keys(ALLOWED)) visit(folder, [])
  })

  it('keep clocks, chance and the process out of the cores', () => {
    const found = files
      .filter(({ file }) => CORES.includes(folderOf(file)))
      .flatMap(({ file, source }) => {
        const match = AMBIENT.exec(withoutComments(source))
        return match ? [`src/${file}.ts uses ${match[1]}`] : []
      })
    assert.deepEqual(found, [])
  })
})

/** Names that two files of src/ may export, and why nobody takes one for the other. */
const SHARED_NAMES: Readonly<Record<string, string>> = {
  main: 'the beginning of a program, which its script in bin/ calls',
  RingId: 'numbers of the wire in wire/, what a program sees in client/: their fields differ',
}

function exportsOf(source: string): string[] {
  const form = /^export (?:declare )?(?:abstract )?(?:async )?(?:function\*?|const|let|class|interface|type) (\w+)/gm
  return [...new Set([...source.matchAll(form)].map(match => match[1]!))]
}

describe('the names that src/ exports', () => {
  it('mean one thing each', () => {
    const files = new Map<string, string[]>()
    for (const name of sourceFiles()) {
      for (const exported of exportsOf(readFileSync(join(SRC, name), 'utf8'))) {
        files.set(exported, [...(files.get(exported) ?? []), name])
      }
    }
    assert.ok(files.has('copyBytes'))
    const shared = [...files].filter(([, where]) => where.length > 1)
    const unexplained = shared.filter(([name]) => SHARED_NAMES[name] === undefined)
    assert.deepEqual(
      unexplained.map(([name, where]) => `${name}: ${where.join(', ')}`),
      [],
      'a wrong import would compile: rename one, or keep one',
    )
    assert.deepEqual(shared.map(([name]) => name).sort(), Object.keys(SHARED_NAMES).sort())
  })
})

describe('the reading of imports', () => {
  it('finds every form', () => {
    const source = `
      // import { no } from '../no.js'
      /* export * from '../neither.js' */
      import a, {
        type B,
      } from '../a.js'
      import type { C } from "./c.js"
      import './d.js'
      export { e } from '../../e.js'
      export * from '../f.js'
      const g = await import('../g.js')
      const text = 'https://example.org' // import '../comment.js'
      export const h = from('x')`
    assert.deepEqual(importsOf(source).sort(), ['../../e.js', '../a.js', '../f.js', '../g.js', './c.js', './d.js'])
  })

  it('objects to what goes up, out or sideways', () => {
    const why = (file: string, specifier: string) =>
      objection({ file, target: resolve(file, specifier) }, specifier) ?? 'fine'
    assert.equal(why('wire/a', '../totem/b.js'), 'wire/ must not know totem/b')
    assert.equal(why('services/cpg/a', '../../totem/types.js'), 'fine')
    assert.equal(why('sync/a', '../log/types.js'), 'fine')
    assert.equal(why('sync/a', '../log/logger.js'), 'sync/ must not know log/logger')
    assert.equal(why('totem/a', 'node:fs'), 'a core imports no module from outside')
    assert.equal(why('sim/a', '../sys/epoll.js'), 'sim/ must not know sys/epoll')
    assert.equal(why('daemon/a', 'koffi'), 'koffi belongs to sys/')
    assert.equal(why('sys/a', 'koffi'), 'fine')
    assert.equal(why('wire/a', '../../test/b.js'), 'leads out of src/')
    assert.equal(why('wire/a', '../index.js'), 'wire/ must not know index')
    assert.equal(why('strange/a', '../wire/b.js'), 'folder strange/ is not in the table of layers')
    assert.equal(why('index', './client/a.js'), 'fine')
  })
})
