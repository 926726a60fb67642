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
} from '../../src/replication/consensus/feature-rules.js'

const SRC = fileURLToPath(new URL('../../../src/', import.meta.url))

/** The top folders, bottom to top. */
const LAYERS =
  'base engine runtime connection replication coordination client failover saforum node testing sim daemon cli'.split(
    ' ',
  )
/** Those that applications import. */
const LIBRARY = /^(connection|replication|coordination|client|failover|saforum|node)\//

/**
 * What each folder may import, besides itself and base/. An unused permission fails the test, so the table stays true.
 */
// biome-ignore format: a table
const ALLOWED: Readonly<Record<string, string>> = {
  'base':                      '',
  'engine/totem':              '',
  'engine/pg':                 'engine/totem',
  'engine/sync':               'engine/totem',
  'engine/rrp':                'engine/totem',
  'engine/iba':                'engine/rrp',
  'engine/knet':               '',
  'engine/config':             'engine/totem',
  'engine/services':           'engine/totem engine/pg engine/sync engine/config',
  'engine/node':               'engine/totem engine/config engine/services',
  'runtime/log':               'engine/config',
  'runtime/crypto':            'engine/knet',
  'runtime/net':               'engine/knet engine/config',
  'runtime/ipc':               '',
  'runtime/recorder':          'engine/totem runtime/ipc',
  'runtime/observe':           'engine/totem',
  'runtime/executive':         `engine/totem engine/rrp engine/iba engine/knet engine/config engine/services
                                engine/node runtime/log runtime/crypto runtime/net runtime/ipc runtime/recorder
                                runtime/observe`,
  'connection/codecs':         '',
  'connection/core':           'engine/totem engine/config engine/services runtime/log runtime/ipc runtime/observe',
  'connection/embedded':       `engine/config engine/services engine/node runtime/log runtime/net runtime/ipc
                                runtime/recorder runtime/observe runtime/executive connection/core`,
  'connection/daemon-ipc':     'engine/totem engine/services runtime/log runtime/ipc connection/core',
  'connection/call-protocol':  'connection/core',
  'connection/evs':            'engine/services connection/codecs connection/core',
  'connection/supervision':    'connection/core',
  'replication':               'engine/services runtime/observe connection/codecs connection/core',
  'coordination':              `engine/config engine/services runtime/observe connection/codecs connection/core
                                replication connection/call-protocol`,
  'client':                    'connection/core connection/call-protocol coordination',
  'failover':                  `engine/config runtime/observe runtime/executive connection/core replication
                                connection/call-protocol coordination`,
  'saforum':                   `engine/config engine/services connection/codecs connection/core connection/daemon-ipc
                                connection/call-protocol replication coordination connection/evs
                                connection/supervision failover`,
  'node/health':               `engine/config engine/services runtime/observe runtime/executive connection/core
                                connection/daemon-ipc replication coordination`,
  'node/status-page':          'engine/config runtime/observe connection/core node/health',
  'node/membership':           `engine/config runtime/executive connection/codecs connection/core connection/embedded
                                replication coordination`,
  'node/backup':               `engine/services connection/codecs connection/core replication coordination failover
                                saforum`,
  'node/operations':           `engine/services runtime/observe connection/core connection/call-protocol coordination
                                replication failover saforum node/backup`,
  'node/cluster':              `engine/config connection/core connection/embedded coordination node/health replication
                                node/membership connection/evs failover node/operations node/status-page`,
  'node/access':               `engine/services connection/core connection/call-protocol coordination node/health
                                node/membership node/operations node/cluster`,
  'node/startup':              `engine/config runtime/log runtime/recorder runtime/executive connection/core
                                connection/embedded connection/daemon-ipc replication coordination node/health
                                node/membership node/backup node/operations node/cluster node/access`,
  'node/component':            'engine/config connection/core failover node/cluster node/startup',
  'testing':                   `engine/config engine/node runtime/log runtime/net runtime/executive connection/core
                                connection/embedded replication coordination node/operations node/cluster`,
  'sim':                       `engine/totem engine/pg engine/rrp engine/knet engine/config engine/services
                                engine/node runtime/ipc runtime/recorder runtime/observe runtime/executive
                                connection/core connection/codecs replication node/membership testing`,
  'daemon':                    `engine/config engine/services runtime/log runtime/ipc runtime/recorder runtime/observe
                                runtime/executive connection/daemon-ipc coordination node/health replication failover
                                node/status-page`,
  'cli':                       `engine/totem engine/config engine/services runtime/log runtime/recorder
                                runtime/observe runtime/executive connection/core connection/daemon-ipc coordination
                                node/health node/status-page failover connection/call-protocol replication client
                                node/membership
                                node/operations node/cluster node/access node/startup sim daemon`,
}

/**
 * The parts of a folder, bottom to top. A part imports only earlier ones. `.` stands for the other files at its top.
 */
// biome-ignore format: a table
const PARTS: Readonly<Record<string, string>> = {
  'engine/totem': '. ordering membership failure-detection single-ring',
  'replication':  'consensus primary machine storage majority optimistic application .',
  'failover':     'manager agent .',
  'saforum':      'common fencing amf ckpt clm evs evt lck msg sam tmr server-functions forwarding',
  'node/health':  'explain check .',
}

/**
 * The layers of coordination/, bottom to top. Its folders are concepts, and most have files of several layers. A file
 * is in the layer of its folder, unless it is listed itself. It imports only files of its own and of earlier layers.
 */
// biome-ignore format: a table
const COORDINATION_LAYERS: Readonly<Record<string, string>> = {
  'state':             `state-machine/ claims/tickets claims/wait-queue fencing/grant-gate fencing/holder-marks
                        fencing/role-marks leases/absences quota/size-limit sessions/commands sessions/state
                        time/clock-offsets time/retention-starts time/service-time`,
  'common':            `time/ calls/event-sink calls/name-access calls/protocol claims/requester
                        fencing/process-roles leases/lease server-connection/server-frames
                        service/service-backend service/store-access sessions/protocol state-machine/background
                        state-machine/violation-log upgrade/server-level`,
  'replica':           `leases/ quota/ storage/ upgrade/ voters/ snapshots/backup-pause fencing/grant-keeper
                        service/command-batches service/local-replica service/served-clients
                        service/service-status sessions/session-expiry sessions/session-terms time/downtime
                        time/time-keeper time/wall-clocks`,
  'server-connection': 'server-connection/',
  'client-copy':       'client-copy/',
  'lifecycle':         `claims/ fencing/ service/ snapshots/ sessions/session-list upgrade/finalize
                        voters/force-quorum`,
  'maps':              'maps/',
  'queues':            'queues/',
  'locks':             'locks/',
  'channels':          'channels/',
  'handlers':          `calls/ sessions/ channels/handlers
                        claims/handlers claims/ticket-feed fencing/handlers locks/handlers maps/handlers
                        queues/handlers`,
  'server':            'server/',
}

/**
 * Pure code: no module of Node.js except node:util, no clock, no random source, and no import of code that is not pure.
 */
const PURE = [
  /^base\/(?!sys\/)/,
  /^engine\//,
  /^runtime\/(executive\/(mailbox|local-members)|ipc\/ring-buffer|recorder\/(format|payload-hash|reader))$/,
  /^runtime\/executive\/(explanations|transport\/knet-readings)$/,
  /^runtime\/observe\/(departure|explain-(links|membership)|interval-histogram|keys|membership-\w+|refused-packets|sick-nodes|sickness|token-losses|words)$/,
  /^connection\/codecs\//,
  /^connection\/core\/(validation\/arguments|errors|events|members)$/,
  /^replication\/(consensus|primary|machine|majority|optimistic)\//,
  /^coordination\/(locks\/(invariants|kind)$|maps\/(catch-up|change-queue|commands|entry-(owners|record|store|view)|history|mass-delete|snapshot)$)/,
  /^(coordination\/\w+|saforum\/\w+|connection\/evs)\/state$/,
  /^saforum\/(ckpt\/(attributes|content|layout|sections)|evt\/(filters|gap|messages|queue)|lck\/(commands|locks|writers))$/,
  /^coordination\/queues\/(commands|content|deduplication|job-records|layout|order|queue-set|records|snapshot)$/,
  /^saforum\/msg\/(commands|flow|groups|line|queues|requests|snapshot)$/,
  /^node\/membership\/(changes|cluster-names|disks|first-contact|given-addresses|gossip|list-editor|member-checks|messages|node-list|places|retired|retired-hosts|unedited)$/,
  /^failover\/(manager|agent\/state)\//,
  /^replication\/(handover$|application\/(?!registry))/,
  /^testing\/virtual-clock$/,
  // Membership histories give the event loop a turn, so that the promises of the list editor run.
  /^sim\/(?!replicas\/(campaign|membership\/run)$)/,
]

/**
 * The code that replays old logs and reads old files, and so may ask for a rule up to the lowest running level. No
 * service opens below that level, so all other code assumes these rules.
 */
const REPLAYS_OLD_LEVELS = [
  // State machines, besides the layer `state` of coordination/
  /^(coordination|saforum)\/\w+\/state$/,
  /^failover\/manager\//,
  // Backups
  /^(node\/backup\/|coordination\/snapshots\/saved-histories$|replication\/majority\/restored$)/,
  // Consensus, which also runs the logs of `replicate()` at level 1
  /^replication\/(consensus\/|majority\/(quorum-follower|upgrade-status)$)/,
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
  return more === undefined || !['engine', 'runtime', 'connection', 'node'].includes(layer!)
    ? layer!
    : `${layer}/${folder}`
}

const allowedTo = (folder: string): string[] => ALLOWED[folder]?.match(/\S+/g) ?? []
const isPure = (file: string) => isInLayer(file, 'state') || PURE.some(pattern => pattern.test(file))

const COORDINATION = new Map<string, string>(
  Object.entries(COORDINATION_LAYERS).flatMap(([layer, paths]) =>
    paths.split(/\s+/).map(path => [`coordination/${path}`, layer] as const),
  ),
)
const layerOf = (file: string) => COORDINATION.get(file) ?? COORDINATION.get(`${dirname(file)}/`)
const isInLayer = (file: string, ...layers: string[]) => layers.includes(layerOf(file) ?? '')

const partsOf = (folder: string): string[] =>
  folder === 'coordination' ? Object.keys(COORDINATION_LAYERS) : (PARTS[folder]?.split(/\s+/) ?? [])

function partOf(file: string): string {
  if (folderOf(file) === 'coordination') return layerOf(file) ?? 'no layer'
  const [part = '.', more] = file.slice(folderOf(file).length + 1).split('/')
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
    for (const folder of [...Object.keys(PARTS), 'coordination']) {
      const found = new Set(files.filter(({ file }) => folderOf(file) === folder).map(({ file }) => partOf(file)))
      assert.deepEqual(found, new Set(partsOf(folder)))
    }
    const paths = new Set(files.flatMap(({ file }) => [file, `${dirname(file)}/`]))
    assert.deepEqual(
      [...COORDINATION.keys()].filter(path => !paths.has(path)),
      [],
    )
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
    const probes = ['node/startup/connect', 'engine/node/node', 'engine/config/schema', 'coordination/server/server']
    assert.deepEqual(
      probes.filter(file => loaded.has(file)),
      ['node/startup/connect'],
    )
  })

  it('keep the engine, replication and state machines out of the imports of remote clients', () => {
    const parts =
      /^coordination\/(\w+\/remote|(maps|locks|queues)\/(api|service)|server-connection\/connection|service\/backend-lifecycle)$/
    const loaded = new Set([...valueImports.keys()].filter(file => parts.test(file)))
    assert.equal(loaded.size, 12)
    for (const file of loaded) for (const target of valueImports.get(file) ?? []) loaded.add(target)
    const forbidden =
      /^(engine|runtime|base\/sys(?!\/errno)|replication(?!\/consensus\/feature-rules))\/|coordination\/(maps|locks|queues|channels)\/(state|local|writes)$/
    assert.deepEqual(
      [...loaded].filter(file => forbidden.test(file) || isInLayer(file, 'replica', 'client-copy', 'handlers')),
      [],
    )
  })

  it('have no import from the API of locks, maps or queues into their local or remote implementations', () => {
    const found = files
      .filter(({ file }) => /^coordination\/\w+\/(api|service)$/.test(file))
      .flatMap(({ file, source }) => importsOf(source).map(each => ({ file, target: resolve(file, each) })))
      .filter(
        ({ target }) =>
          isInLayer(target, 'server-connection', 'client-copy', 'replica') ||
          /\/(local|remote|state)$|replica$/.test(target),
      )
    assert.deepEqual(found, [])
  })

  it('ask for the rules up to feature level 8 only in state machines, backups and consensus', () => {
    for (const sample of ["hasRule(level, 'sessions')", "context.has('runStates')", 'RULE_LEVELS.roleMarks'])
      assert.equal(oldRulesIn(sample).length, 1, sample)
    assert.deepEqual(oldRulesIn("hasRule(level, 'declaredFencing')"), [])
    const asking = files.flatMap(({ file, source }) => oldRulesIn(source).map(rule => ({ file, rule })))
    assert.deepEqual(
      asking.filter(({ file }) => !isInLayer(file, 'state') && !REPLAYS_OLD_LEVELS.some(pattern => pattern.test(file))),
      [],
    )
    assert.deepEqual(
      REPLAYS_OLD_LEVELS.filter(pattern => !asking.some(({ file }) => pattern.test(file))),
      [],
    )
  })

  it('have at most 30 files directly in each folder of the library', () => {
    const folders = files.filter(({ file }) => LIBRARY.test(file)).map(({ file }) => dirname(file))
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
      .filter(({ file }) => file.startsWith('failover/agent/') && !exempt.test(file))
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
  const CONSENSUS = 'replication/consensus/'
  const code = sourceFiles().map(name => [name, withoutComments(readFileSync(join(SRC, name), 'utf8'))] as const)
  const filesWith = (pattern: RegExp, within = /^replication\//) =>
    code.filter(([name, text]) => within.test(name) && pattern.test(text)).map(([name]) => name.replace(CONSENSUS, ''))

  it('gives a log that can be changed only to the kernel, and to code that builds one outside a running replica', () => {
    assert.deepEqual(filesWith(/\bReplicaLog\b/, /./), [
      'coordination/storage/stored-state.ts',
      'kernel/kernel.ts',
      'log.ts',
      'stored-history.ts',
      'transfer/transfer-history.ts',
      'replication/majority/restored.ts',
      'replication/storage/saved-log.ts',
    ])
    const kernel = code.find(([name]) => name === `${CONSENSUS}kernel/kernel.ts`)![1].split('export class ')[1]!
    assert.match(kernel, /^ {2}get log\(\): ReadonlyLog /m)
    assert.doesNotMatch(kernel, /^ {2}(set \w|(readonly )?\w+\??(:| =))/m, 'all its fields are private')
  })

  it('lets only the kernel change the term, the commit index and the log', () => {
    const running = /^replication\/(consensus|majority)\/(?!log\.ts|restored)/
    const changesLog = /log\.(begin|inherit|rename|append|commit|skipCommitted|forgetData|terms\.add|features\.raise)\(/
    // A received log is completed before it is offered to the kernel.
    assert.deepEqual(filesWith(changesLog, running), ['kernel/kernel.ts', 'transfer/transfer-history.ts'])
    const changesDisk = /journal\.(resume|promise|append|committed|replace|detach|attach)\(/
    assert.deepEqual(filesWith(changesDisk), ['kernel/kernel.ts'])
    assert.deepEqual(filesWith(/type: GroupMessage\.OPEN\b/), ['kernel/opening.ts'])
    assert.deepEqual(filesWith(/\b(openingOf|roleInTerm|verdictOnOffer)\((?!\s*\w+:)/), ['kernel/kernel.ts'])
  })

  it('gives the kernel and the quorum rules only their declared inputs', () => {
    assert.deepEqual(filesWith(/\b(ReplicaContext|ConsensusCore)\b/, /\/consensus\/(kernel|quorum)\//), [])
  })

  it('reads the options that select a quorum in one file', () => {
    assert.deepEqual(filesWith(/\b(followsQuorum|commitsInMemory)\b/, /^replication\/(consensus|majority)\//), [
      'context.ts',
      'quorum/rules.ts',
    ])
  })

  it('knows the flags of a status message only where it is encoded and decoded', () => {
    assert.deepEqual(filesWith(/\b(forcesRecovery|StatusFields)\b/, /^replication\/(consensus|majority)\//), [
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
    assert.equal(why('connection/core/a', '../evs/api.js'), 'connection/core/ must not know connection/evs/api')
    assert.equal(why('engine/totem/a', 'node:fs'), 'pure code imports no module from outside')
    assert.equal(
      why('engine/totem/ordering/a', '../membership/b.js'),
      'ordering/ must not know engine/totem/membership/b',
    )
    assert.equal(why('engine/totem/membership/a', '../ordering/b.js'), 'fine')
    assert.equal(
      why('coordination/sessions/state', './handlers.js'),
      'state/ must not know coordination/sessions/handlers',
    )
    assert.equal(why('coordination/sessions/handlers', './state.js'), 'fine')
    assert.equal(why('daemon/a', 'koffi'), 'koffi belongs to base/sys/')
    assert.equal(why('base/sys/a', 'koffi'), 'fine')
    assert.equal(why('base/a', '../../test/b.js'), 'leads out of src/')
    assert.equal(why('base/a', '../index.js'), 'base/ must not know index')
    assert.equal(why('strange/a', '../sim/b.js'), 'strange/ is not in the table of layers')
    assert.equal(why('index', './node/a.js'), 'fine')
  })
})
