// The modules that a program compiles at their first use, as with `import defer`. A quarter of the code that a node
// imports serves settings, transports and services that it may never use, and compiling costs 30 ms per MB.
// In: the compiled modules and the chunks. Out: chunk boundaries, and the imports that are deferred.
import { readdirSync, readFileSync } from 'node:fs'
import { join, posix, sep } from 'node:path'
import { simple } from 'acorn-walk'

/**
 * Groups of modules, as the beginnings of their paths below src/. Imports within a group stay direct. A use from
 * outside costs a property lookup, so a group must contain its own hot paths. A module that both imports a group and
 * is imported by it must be a member, or the group is loaded with it. A group also splits other chunks, and each
 * chunk costs an application 0.3 ms, so small groups do not pay.
 */
const GROUPS = Object.values({
  oldWires: [
    'base/(wire/(legacy-names|generation-legacy|intern-table)|sys/sha1)',
    'runtime/crypto/(sober|security-|web-assembly)',
  ],
  otherTransports: ['base/sys/rdma', 'engine/(iba|rrp)/', 'runtime/executive/transport/(iba-|ring|plain)'],
  otherServices: ['base/wire/votequorum', 'engine/services/(votequorum|ykd|confdb/(tree|database))'],
  configurationReader: [
    'engine/config/(grammar|unknown-keys|address-text|repeated-sections|read|types|settings|links|logging)\\.',
    'engine/config/(derive|knet|legacy|legacy-members|localnode|name-lookup|nodelist)\\.',
  ],
  failoverModel: ['engine/config/amf/'],
  ipcServer: [
    'runtime/executive/library-server',
    'runtime/ipc/(server|acceptor|connection|event-queue|libqb-|\\w+-endpoint|next-|pending-|private-|stale|statistics)',
    'runtime/ipc/(service-state|log-budget|stream/(?!client|location|message))',
  ],
  ipcClient: ['connection/daemon-ipc/', 'runtime/ipc/(client|connect\\.|loop-hold)'],
  failoverManager: ['failover/manager/(?!manager\\.|plain-text|state\\.)'],
  failoverAgent: ['failover/agent/(guard|processes|registration|state)/'],
  saForumApis: [
    'saforum/(?!common/|forwarding/)\\w+/(api|session|a01-\\w+|tracking|pipeline|checks)\\.',
    'saforum/(clm/|tmr/|evs/|lck/held|msg/(common|group-calls|messages))',
    'saforum/(server-functions/(connection|streams|pipelined)|forwarding/(iteration|roles))',
  ],
}).map(paths => new RegExp(`^src/(${paths.join('|')})`))

/**
 * @param {string} path a module below dist/, such as src/index.js
 * @returns {number} the index of its group, or -1
 */
function groupOf(path) {
  return GROUPS.findIndex(pattern => pattern.test(path))
}

/**
 * esbuild puts modules into one chunk if the same entry points reach them. So an entry point for a group separates it
 * from its importers, and another one for its dependencies separates it from those.
 * @param {string} dist
 * @returns {string[][]} the modules that each of these entry points imports
 */
export function boundaries(dist) {
  const modules = readdirSync(join(dist, 'src'), { recursive: true, encoding: 'utf8' })
    .filter(path => path.endsWith('.js') && !/-(program|worker)\.js$/.test(path))
    .map(path => `src/${path.replaceAll(sep, '/')}`)
    .sort()
  /** @type {(path: string) => string[]} */
  const importsOf = path =>
    [...readFileSync(join(dist, path), 'utf8').matchAll(/^(?:im|ex)port .* from '(\..+)';$/gm)].map(
      ([, specifier = '']) => posix.join(path, '..', specifier),
    )
  return GROUPS.flatMap((pattern, group) => {
    const members = modules.filter(path => groupOf(path) === group)
    if (members.length === 0) throw new Error(`no module matches ${pattern}`)
    return [members, members.flatMap(importsOf).filter(path => groupOf(path) !== group)]
  })
}

/**
 * @param {string[]} importer the modules of a chunk
 * @param {string[]} imported the modules of a chunk that it imports
 * @returns {boolean}
 */
export function isDeferred(importer, imported) {
  const own = new Set(importer.map(groupOf))
  const other = new Set(imported.map(groupOf))
  return other.size > 0 && !other.has(-1) && (own.has(-1) || [...other].some(group => !own.has(group)))
}

/**
 * Replaces each use of the imported names by a property of a namespace.
 * @param {import('acorn').Program} program a chunk
 * @param {string[]} lines its text, which is edited
 * @param {Map<string, string>} properties the replacement of each name
 * @returns {void}
 */
export function useNamespaces(program, lines, properties) {
  /** @type {Map<import('acorn').Node, string>} */
  const edits = new Map()
  simple(program, {
    Pattern: node => {
      if (node.type === 'Identifier' && properties.has(node.name))
        throw new Error(`${node.name} hides a deferred import`)
    },
    Identifier: node => properties.has(node.name) && edits.set(node, `${properties.get(node.name)}`),
    Property: ({ shorthand, value }) => {
      if (shorthand && value.type === 'Identifier' && edits.has(value))
        edits.set(value, `${value.name}: ${edits.get(value)}`)
    },
  })
  for (const [{ loc }, text] of [...edits].sort(([a], [b]) => b.start - a.start)) {
    const { start, end } = /** @type {import('acorn').SourceLocation} */ (loc)
    const line = lines[start.line - 1] ?? ''
    lines[start.line - 1] = line.slice(0, start.column) + text + line.slice(end.column)
  }
}
