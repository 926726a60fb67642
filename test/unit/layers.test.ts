// The layers of src/: imports point downward only, and pure code stays pure. Reads the import statements of every
// source file and compares them with the tables below. Also checks that each exported name means one thing.
import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, it } from 'node:test'
import { fileURLToPath } from 'node:url'
import {
  type FeatureRule,
  hasRule,
  LOWEST_RUNNING_LEVEL,
  RULE_LEVELS,
} from '../../src/library/replication/consensus/feature-rules.js'

const SRC = fileURLToPath(new URL('../../../src/', import.meta.url))

/** The top folders, bottom to top. */
const LAYERS = ['base', 'engine', 'runtime', 'library', 'testing', 'sim', 'daemon', 'cli']

/**
 * What each folder may import, besides itself and base/. A name without a slash stands for the files directly in that
 * layer, and for all of base/, sim/, daemon/ and cli/. An unused permission fails the test, so the table stays true.
 */
// biome-ignore format: a table
const ALLOWED: Readonly<Record<string, string>> = {
  'base':                   '',
  'engine/totem':           '',
  'engine/pg':              'engine/totem',
  'engine/sync':            'engine/totem',
  'engine/rrp':             'engine/totem',
  'engine/iba':             'engine/rrp',
  'engine/knet':            '',
  'engine/config':          'engine/totem',
  'engine/services':        'engine/totem engine/pg engine/sync engine/config',
  'engine/node':            'engine/totem engine/config engine/services',
  'runtime/log':            'engine/config',
  'runtime/crypto':         'engine/knet',
  'runtime/net':            'engine/knet engine/config',
  'runtime/ipc':            '',
  'runtime/recorder':       'engine/totem runtime/ipc',
  'runtime/observe':        'engine/totem',
  'runtime/executive':      `engine/totem engine/rrp engine/iba engine/knet engine/config engine/services engine/node
                             runtime/log runtime/crypto runtime/net runtime/ipc runtime/recorder runtime/observe`,
  'library/codecs':         '',
  'library/core':           'engine/totem engine/config engine/services runtime/log runtime/ipc runtime/observe',
  'library/embedded':       `engine/config engine/services engine/node runtime/log runtime/net runtime/ipc
                             runtime/recorder runtime/observe runtime/executive library/core`,
  'library/daemon-ipc':     'engine/totem engine/services runtime/log runtime/ipc library/core',
  'library/replication':    'engine/services runtime/observe library/codecs library/core',
  'library/call-protocol':  'library/core',
  'library/coordination':   `engine/config engine/services runtime/observe library/codecs library/core
                             library/replication library/call-protocol`,
  'library/network-client': 'library/core library/call-protocol library/coordination',
  'library/health':         `engine/config engine/services runtime/observe runtime/executive library/core
                             library/daemon-ipc library/replication library/coordination`,
  'library/membership':     `engine/config runtime/executive library/codecs library/core library/embedded
                             library/replication library/coordination`,
  'library/evs':            'engine/services library/codecs library/core',
  'library/supervision':    'library/core',
  'library/availability':   `engine/config runtime/observe runtime/executive library/core library/replication
                             library/call-protocol library/coordination`,
  'library/saforum':        `engine/config engine/services library/codecs library/core library/daemon-ipc
                             library/call-protocol library/replication library/coordination library/evs
                             library/supervision library/availability`,
  'library/backup':         `engine/services library/codecs library/core library/replication library/coordination
                             library/availability library/saforum`,
  'library/operations':     `engine/services runtime/observe library/core library/call-protocol library/coordination
                             library/replication library/availability library/saforum library/backup`,
  'library/cluster':        `engine/config library/core library/embedded library/coordination library/health
                             library/replication library/membership library/evs library/availability
                             library/operations`,
  'library/access':         `engine/services library/core library/call-protocol library/coordination library/health
                             library/membership library/operations library/cluster`,
  'library/startup':        `engine/config runtime/log runtime/recorder runtime/executive library/core
                             library/embedded library/daemon-ipc library/replication library/coordination library/health
                             library/membership library/backup library/operations library/cluster library/access`,
  'library/component':      'engine/config library/core library/availability library/cluster library/startup',
  'testing':                `engine/config engine/node runtime/log runtime/net runtime/executive library/core
                             library/embedded library/replication library/coordination library/operations
                             library/cluster`,
  'sim':                    `engine/totem engine/pg engine/rrp engine/knet engine/config engine/services engine/node
                             runtime/ipc runtime/recorder runtime/observe runtime/executive library/core library/codecs
                             library/replication library/membership testing`,
  'daemon':                 `engine/config engine/services runtime/log runtime/ipc runtime/recorder runtime/observe
                             runtime/executive library/daemon-ipc library/coordination library/health
                             library/replication library/availability`,
  'cli':                    `engine/totem engine/config engine/services runtime/log runtime/recorder runtime/observe
                             runtime/executive library/core library/daemon-ipc library/coordination library/health
                             library/availability library/call-protocol library/replication library/network-client
                             library/membership library/operations library/cluster library/access library/startup sim
                             daemon`,
}

/**
 * The parts of a folder, bottom to top. A part imports only earlier ones. `.` stands for the other files at its top.
 */
// biome-ignore format: a table
const PARTS: Readonly<Record<string, string>> = {
  'engine/totem':           '. ordering membership failure-detection single-ring',
  'library/replication':    'consensus primary machine storage majority optimistic application .',
  'library/coordination':   `state common replica server-connection client-copy lifecycle maps queues locks channels
                             handlers server`,
  'library/health':         'explain check .',
  'library/availability':   'manager agent .',
  'library/saforum':        'common fencing amf ckpt clm evs evt lck msg sam tmr server-functions forwarding',
}

/**
 * Pure code: no module of Node.js except node:util, no clock, no random source, and no import of code that is not pure.
 */
const PURE = [
  /^base\/(?!sys\/)/,
  /^engine\//,
  /^runtime\/(executive\/(mailbox|local-members)|ipc\/ring-buffer|recorder\/(format|payload-hash|reader))$/,
  /^runtime\/executive\/(explanations|transport\/knet-readings)$/,
  /^runtime\/observe\/(departure|explain-(links|membership)|interval-histogram|keys|membership-\w+|recent|refused-packets|sick-nodes|sickness|token-losses|words)$/,
  /^library\/codecs\//,
  /^library\/core\/(validation\/arguments|errors|events|members)$/,
  /^library\/replication\/(consensus|primary|machine|majority|optimistic)\//,
  /^library\/coordination\/(state\/|locks\/(invariants|kind)$|maps\/(catch-up|change-queue|commands|counter|entry-(copies|owners|record|store|view)|history|mass-delete|snapshot)$)/,
  /^library\/(coordination\/\w+|saforum\/\w+|evs)\/state$/,
  /^library\/saforum\/(ckpt\/(attributes|content|layout|sections)|evt\/(filters|gap|messages|queue)|lck\/(commands|locks|writers))$/,
  /^library\/coordination\/queues\/(commands|content|deduplication|job-records|layout|order|queue-set|records|snapshot)$/,
  /^library\/saforum\/msg\/(commands|flow|groups|line|queues|requests|snapshot)$/,
  /^library\/membership\/(changes|cluster-names|disks|first-contact|given-addresses|gossip|list-editor|member-checks|messages|node-list|places|retired|retired-hosts|unedited)$/,
  /^library\/availability\/(manager|agent\/state)\//,
  /^library\/replication\/(handover$|application\/(?!registry))/,
  /^testing\/virtual-clock$/,
  // Membership histories give the event loop a turn, so that the promises of the list editor run.
  /^sim\/(?!replicas\/(campaign|membership\/run)$)/,
]

/**
 * The code that replays old logs and reads old files, and so may ask for a rule up to the lowest running level. No
 * service opens below that level, so all other code assumes these rules.
 */
const REPLAYS_OLD_LEVELS = [
  // State machines
  /^library\/coordination\/state\//,
  /^library\/(coordination|saforum)\/\w+\/state$/,
  /^library\/availability\/manager\//,
  // Backups
  /^library\/(backup\/|coordination\/lifecycle\/saved-histories$|replication\/majority\/restored$)/,
  // Consensus, which also runs the logs of `replicate()` at level 1
  /^library\/replication\/(consensus\/|majority\/(quorum-follower|upgrade-status)$)/,
]

/** The rules up to the lowest running level that a source asks for. Some of their names are also plain words. */
function oldRulesIn(source: string): string[] {
  const text = withoutComments(source)
  const asks = (rule: string): boolean =>
    (text.includes(`'${rule}'`) && /\b(hasRule|FeatureRule|ManagerContext)\b/.test(text)) ||
    new RegExp(String.raw`RULE_LEVELS\.${rule}\b|[cC]ontext[?!]?\.has\('${rule}'\)`).test(text)
  return (Object.keys(RULE_LEVELS) as FeatureRule[]).filter(rule => hasRule(LOWEST_RUNNING_LEVEL, rule) && asks(rule))
}

/** Globals that give access to a clock, a random source or the process. */
const AMBIENT =
  /(?<![\w.])(Date\.now|performance\.now|Math\.random|setTimeout|setInterval|setImmediate|queueMicrotask|process\.(?:env|argv|exit|on|nextTick|hrtime|uptime|stdout|stderr|kill|cwd|platform|memoryUsage))\b/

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

/** The row of ALLOWED for a file; '' for the entry points, which may import anything. */
function folderOf(path: string): string {
  const [layer, folder, more] = path.split('/')
  if (folder === undefined) return ''
  return more === undefined || !['engine', 'runtime', 'library'].includes(layer!) ? layer! : `${layer}/${folder}`
}

const allowedTo = (folder: string): string[] => ALLOWED[folder]?.match(/\S+/g) ?? []
const isPure = (file: string) => PURE.some(pattern => pattern.test(file))

const partsOf = (folder: string): string[] => PARTS[folder]?.split(/\s+/) ?? []

function partOf(file: string): string {
  const [, , part = '.', more] = file.split('/')
  return more !== undefined || partsOf(folderOf(file)).includes(part) ? part : '.'
}

const rankOf = (file: string): number => partsOf(folderOf(file)).indexOf(partOf(file))

/** Why an import is against the rules; undefined if it is not. */
function objection(file: string, specifier: string): string | undefined {
  const folder = folderOf(file)
  if (!specifier.startsWith('.')) {
    if (isPure(file) && !specifier.startsWith('node:util')) return 'pure code imports no module from outside'
    return specifier === 'koffi' && !file.startsWith('base/sys/') ? 'koffi belongs to base/sys/' : undefined
  }
  const target = resolve(file, specifier)
  if (target.startsWith('..')) return 'leads out of src/'
  const other = folderOf(target)
  if (other === folder && rankOf(target) > rankOf(file)) return `${partOf(file)}/ must not know ${target}`
  if (folder === '' || other === folder || other === 'base') return undefined
  if (ALLOWED[folder] === undefined) return `${folder}/ is not in the table of layers`
  return allowedTo(folder).includes(other) ? undefined : `${folder}/ must not know ${target}`
}

/** The imports that remain in the compiled file. */
function valueImportsOf(file: string, source: string): string[] {
  const code = source.replaceAll(/^(?:import|export) type [^'"]*'[^']+'/gm, '').replaceAll(/\bimport\(/g, '(')
  return importsOf(code).flatMap(specifier => (specifier.startsWith('.') ? [resolve(file, specifier)] : []))
}

function cycleIn(graph: ReadonlyMap<string, readonly string[]>): string | undefined {
  const done = new Set<string>()
  const visit = (name: string, path: readonly string[]): string | undefined => {
    if (path.includes(name)) return [...path.slice(path.indexOf(name)), name].join(' -> ')
    if (done.has(name)) return undefined
    done.add(name)
    return (graph.get(name) ?? []).map(next => visit(next, [...path, name])).find(Boolean)
  }
  return [...graph.keys()].map(name => visit(name, [])).find(Boolean)
}

function sourceFiles(): string[] {
  return readdirSync(SRC, { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.ts'))
    .sort()
}

describe('the source folders (layers) of src/', () => {
  const files = sourceFiles().map(name => ({
    file: name.replace(/\.ts$/, ''),
    source: readFileSync(join(SRC, name), 'utf8'),
  }))

  const valueImports = new Map(files.map(({ file, source }) => [file, valueImportsOf(file, source)]))

  it('import only what the table of allowed imports permits', () => {
    const objections = files.flatMap(({ file, source }) =>
      importsOf(source).flatMap(specifier => {
        const why = objection(file, specifier)
        return why === undefined ? [] : [`src/${file}.ts imports '${specifier}': ${why}`]
      }),
    )
    assert.deepEqual(objections, [])
  })

  it('use every entry in the table of allowed imports', () => {
    const used = new Set(
      files.flatMap(({ file, source }) =>
        importsOf(source).map(each => `${folderOf(file)} -> ${folderOf(resolve(file, each))}`),
      ),
    )
    const granted = Object.keys(ALLOWED).flatMap(folder => allowedTo(folder).map(other => `${folder} -> ${other}`))
    assert.deepEqual(
      granted.filter(each => !used.has(each)),
      [],
    )
  })

  it('are exactly the folders in the table of allowed imports', () => {
    const folders = new Set(files.map(({ file }) => folderOf(file)))
    folders.delete('')
    assert.deepEqual([...folders].sort(), Object.keys(ALLOWED).sort())
  })

  it('contain exactly the subfolders that are listed for them', () => {
    for (const folder of Object.keys(PARTS)) {
      const found = new Set(files.filter(({ file }) => folderOf(file) === folder).map(({ file }) => partOf(file)))
      assert.deepEqual(found, new Set(partsOf(folder)))
    }
  })

  it('are ordered, so that a folder imports only folders listed before it', () => {
    const rows = Object.keys(ALLOWED)
    assert.deepEqual([...new Set(rows.map(row => row.split('/')[0]))], LAYERS)
    const upward = rows.flatMap((row, i) => allowedTo(row).filter(other => !rows.slice(0, i).includes(other)))
    assert.deepEqual(upward, [])
  })

  it('keep the engine out of the package entry point, which clients of a daemon import too', () => {
    const loaded = new Set(['index'])
    for (const file of loaded) for (const target of valueImports.get(file) ?? []) loaded.add(target)
    const probes = [
      'library/startup/connect',
      'engine/node/node',
      'engine/config/schema',
      'library/coordination/server/server',
    ]
    assert.deepEqual(
      probes.filter(file => loaded.has(file)),
      ['library/startup/connect'],
    )
  })

  it('keep the engine, replication and state machines out of the imports of remote clients', () => {
    const parts =
      /^library\/coordination\/(\w+\/remote|(maps|locks|queues)\/(api|service)|server-connection\/connection|lifecycle\/backend-lifecycle)$/
    const loaded = new Set([...valueImports.keys()].filter(file => parts.test(file)))
    assert.equal(loaded.size, 12)
    for (const file of loaded) for (const target of valueImports.get(file) ?? []) loaded.add(target)
    const forbidden =
      /^(engine|runtime|base\/sys(?!\/errno)|library\/replication(?!\/consensus\/feature-rules))\/|coordination\/((replica|client-copy|handlers)\/|\w+\/(state|local|writes)$)/
    assert.deepEqual(
      [...loaded].filter(file => forbidden.test(file)),
      [],
    )
  })

  it('have no import from the API of locks, maps or queues into their local or remote implementations', () => {
    const found = files
      .filter(({ file }) => /^library\/coordination\/\w+\/(api|service)$/.test(file))
      .flatMap(({ file, source }) => importsOf(source).map(each => `${file} imports ${resolve(file, each)}`))
      .filter(line => /\/(server-connection|client-copy|replica)\/|\/(local|remote|state)$|replica$/.test(line))
    assert.deepEqual(found, [])
  })

  it('ask for the rules up to feature level 8 only in state machines, backups and consensus', () => {
    for (const sample of ["hasRule(level, 'sessions')", "context.has('runStates')", 'RULE_LEVELS.roleMarks'])
      assert.equal(oldRulesIn(sample).length, 1, sample)
    assert.deepEqual(oldRulesIn("hasRule(level, 'declaredFencing')"), [])
    const asking = files.flatMap(({ file, source }) => oldRulesIn(source).map(rule => ({ file, rule })))
    assert.deepEqual(
      asking.filter(({ file }) => !REPLAYS_OLD_LEVELS.some(pattern => pattern.test(file))),
      [],
    )
    assert.deepEqual(
      REPLAYS_OLD_LEVELS.filter(pattern => !asking.some(({ file }) => pattern.test(file))),
      [],
    )
  })

  it('have at most 30 files directly in each folder of the library', () => {
    const folders = files.filter(({ file }) => file.startsWith('library/')).map(({ file }) => dirname(file))
    const crowded = [...new Set(folders)].filter(folder => folders.filter(each => each === folder).length > 30)
    assert.deepEqual(crowded, [])
  })

  it('let the availability agent use the operating system only through its host interface', () => {
    // The real host, and code that runs outside agents and guards.
    const exempt = /\/(system-host|host-clock|model-source|component-connection|address-duplicates)$/
    const direct = [
      /(?<![\w.])(Date\.now|performance\.now|hostClock|set(Timeout|Interval|Immediate)\((?!act:)|process\.(env|pid|kill|on)\b)/,
      /^import (?!type |\{ (constants|createHash) \})[^']*'node:(?!path|util|events)/m,
    ]
    const found = files
      .filter(({ file }) => file.startsWith('library/availability/agent/') && !exempt.test(file))
      .filter(({ source }) => direct.some(pattern => pattern.test(withoutComments(source))))
    assert.deepEqual(
      found.map(({ file }) => file),
      [],
    )
  })

  it('have no import cycle', () => {
    assert.equal(cycleIn(valueImports), undefined)
    assert.equal(cycleIn(new Map(Object.entries({ a: ['b'], b: ['c'], c: ['b'] }))), 'b -> c -> b')
  })

  it('keep clocks, random sources, the process object and I/O modules out of deterministic code', () => {
    for (const pattern of PURE)
      assert.ok(
        files.some(({ file }) => pattern.test(file)),
        `${pattern} matches no file`,
      )
    const found = files
      .filter(({ file }) => isPure(file))
      .flatMap(({ file, source }) => [
        ...(AMBIENT.exec(withoutComments(source))?.slice(1, 2) ?? []).map(name => `src/${file}.ts uses ${name}`),
        ...valueImports
          .get(file)!
          .filter(target => !isPure(target))
          .map(target => `src/${file}.ts imports ${target}`),
      ])
    assert.deepEqual(found, [])
  })
})

describe('the consensus protocol', () => {
  const CONSENSUS = 'library/replication/consensus/'
  const code = sourceFiles().map(name => [name, withoutComments(readFileSync(join(SRC, name), 'utf8'))] as const)
  const filesWith = (pattern: RegExp, within = /^library\/replication\//) =>
    code.filter(([name, text]) => within.test(name) && pattern.test(text)).map(([name]) => name.replace(CONSENSUS, ''))

  it('gives a log that can be changed only to the kernel, and to code that builds one outside a running replica', () => {
    assert.deepEqual(filesWith(/\bReplicaLog\b/, /./), [
      'library/coordination/replica/disk/stored-state.ts',
      'kernel/kernel.ts',
      'log.ts',
      'stored-history.ts',
      'transfer/transfer-history.ts',
      'library/replication/majority/restored.ts',
      'library/replication/storage/saved-log.ts',
    ])
    const kernel = code.find(([name]) => name === `${CONSENSUS}kernel/kernel.ts`)![1]
    assert.match(kernel, /^ {2}get log\(\): ReadonlyLog /m)
    assert.doesNotMatch(kernel, /^ {2}(set \w|(readonly )?\w+\??(:| =))/m, 'all its fields are private')
  })

  it('lets only the kernel change the term, the commit index and the log', () => {
    const running = /^library\/replication\/(consensus|majority)\/(?!log\.ts|restored)/
    const changesLog = /log\.(begin|inherit|rename|append|commit|skipCommitted|forgetData|terms\.add|features\.raise)\(/
    // A received log is completed before it is offered to the kernel.
    assert.deepEqual(filesWith(changesLog, running), ['kernel/kernel.ts', 'transfer/transfer-history.ts'])
    const changesDisk = /journal\.(resume|promise|append|committed|replace|detach|attach)\(/
    assert.deepEqual(filesWith(changesDisk), ['kernel/kernel.ts'])
    assert.deepEqual(filesWith(/type: GroupMessage\.OPEN\b/), ['kernel/opening.ts'])
    assert.deepEqual(filesWith(/\b(openingOf|roleInTerm|verdictOnOffer)\((?!\s*\w+:)/), ['kernel/kernel.ts'])
  })

  it('reads the options that select a quorum in one file', () => {
    assert.deepEqual(filesWith(/\b(followsQuorum|commitsInMemory)\b/, /\/replication\/(consensus|majority)\//), [
      'context.ts',
      'quorum/rules.ts',
    ])
  })

  it('knows the flags of a status message only where it is encoded and decoded', () => {
    assert.deepEqual(filesWith(/\b(forcesRecovery|StatusFields)\b/, /\/replication\/(consensus|majority)\//), [
      'messages.ts',
      'status/codec.ts',
      'status/own-status.ts',
    ])
  })

  it('has each permitted loss of writes listed in the safety argument', () => {
    const losses = code.find(([name]) => name === `${CONSENSUS}kernel/losses.ts`)![1]
    const page = readFileSync(join(SRC, '../docs/internals/safety.md'), 'utf8')
    const section = page.slice(page.indexOf('## Where the guarantee ends')).split('\n## ')[0]!
    const namesIn = (text: string, form: RegExp) => [...text.matchAll(form)].map(match => match[1]).sort()
    assert.deepEqual(namesIn(section, /^\| `([a-z ]+)` \|/gm), namesIn(losses, /\| '([a-z ]+)'/g))
  })
})

/** Names that two files of src/ may export, each with the reason why they cannot be confused. */
const SHARED_NAMES: Readonly<Record<string, string>> = {
  main: 'the beginning of a program, which its script in bin/ calls',
  RingId: 'numbers of the wire in base/wire/, what a client sees in library/: their fields differ',
}

function exportsOf(source: string): string[] {
  const form = /^export (?:declare )?(?:abstract )?(?:async )?(?:function\*?|const|let|class|interface|type) (\w+)/gm
  return [...new Set([...source.matchAll(form)].map(match => match[1]!))]
}

describe('the names that src/ exports', () => {
  it('are unambiguous', () => {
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

describe('the import checker', () => {
  it('finds every form of import', () => {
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

  it('rejects imports that violate the layers', () => {
    const why = (file: string, specifier: string) => objection(file, specifier) ?? 'fine'
    assert.equal(why('base/wire/a', '../../engine/totem/b.js'), 'base/ must not know engine/totem/b')
    assert.equal(why('engine/services/cpg/a', '../../totem/types.js'), 'fine')
    assert.equal(why('engine/sync/a', '../../base/log-types.js'), 'fine')
    assert.equal(why('engine/sync/a', '../../runtime/log/logger.js'), 'engine/sync/ must not know runtime/log/logger')
    assert.equal(why('library/core/a', '../evs/api.js'), 'library/core/ must not know library/evs/api')
    assert.equal(why('engine/totem/a', 'node:fs'), 'pure code imports no module from outside')
    assert.equal(
      why('engine/totem/ordering/a', '../membership/b.js'),
      'ordering/ must not know engine/totem/membership/b',
    )
    assert.equal(why('engine/totem/membership/a', '../ordering/b.js'), 'fine')
    assert.equal(why('daemon/a', 'koffi'), 'koffi belongs to base/sys/')
    assert.equal(why('base/sys/a', 'koffi'), 'fine')
    assert.equal(why('base/a', '../../test/b.js'), 'leads out of src/')
    assert.equal(why('base/a', '../index.js'), 'base/ must not know index')
    assert.equal(why('strange/a', '../sim/b.js'), 'strange/ is not in the table of layers')
    assert.equal(why('index', './library/a.js'), 'fine')
  })
})
