// Converts a chunk of esbuild from an ES module to CommonJS. Imports become constants, where esbuild's own conversion
// would call a getter at each use. This needs chunks to have no import cycles, and modules no `export let`.
// A module must not rely on the side effects of one that it imports.
import { decode, encode } from '@jridgewell/sourcemap-codec'
import { parse } from 'acorn'
import { recursive, simple } from 'acorn-walk'
import { useNamespaces } from './deferred-modules.mjs'

/**
 * @param {import('acorn').ImportDeclaration} node
 * @returns {string} the equivalent statement, as a line
 */
function importLine({ source, specifiers }) {
  const isBuiltin = source.value.startsWith('node:')
  // An application that is bundled as an ES module cannot `require` a built-in module.
  const loaded = `${isBuiltin ? 'process.getBuiltinModule' : 'require'}(${source.raw})`
  if (specifiers.length === 0) return `${loaded};\n`
  const named = specifiers.filter(({ imported }) => imported).map(({ imported, local }) => property(imported, local))
  const targets = specifiers.filter(({ imported }) => !imported).map(({ local }) => local.name)
  if (named.length > 0) targets.push(`{ ${named.join(', ')} }`)
  return `const ${targets.map(target => `${target} = ${loaded}`).join(', ')};\n`
}

/**
 * @param {{ name: string }} key
 * @param {{ name: string }} value
 * @returns {string}
 */
function property(key, value) {
  return key.name === value.name ? key.name : `${key.name}: ${value.name}`
}

/**
 * @param {import('acorn').Program} program
 * @returns {boolean}
 */
function hasTopLevelAwait(program) {
  const found = []
  recursive(program, undefined, { Function() {}, AwaitExpression: node => found.push(node) })
  return found.length > 0
}

/**
 * Keeps the first position of each original line. Columns would add 3 MB, and take the archive past its limit.
 * @param {number[][]} segments those of one generated line
 * @returns {number[][]}
 */
function lineStarts(segments) {
  return segments
    .filter((segment, i) => segment[2] !== segments[i - 1]?.[2])
    .map(([column, source, line], i) => [i === 0 ? 0 : column, source, line, 0])
}

/**
 * @typedef {object} ImportRules
 * @property {(specifier: string) => boolean} isDeferred
 * @property {(specifier: string) => boolean} runsEntry true if that chunk has the module of this entry point
 */

/**
 * Turns the deferred imports into namespaces. Only the `module` of bin/start.cjs can defer: it has read the chunks
 * ahead, whereas the `require` of an application may fail later, after an upgrade or without file descriptors.
 * @param {import('acorn').Program} program
 * @param {string[]} lines
 * @param {ImportRules} rules
 * @returns {Map<import('acorn').Node, string>} the line that replaces each of these imports
 */
function deferImports(program, lines, { isDeferred }) {
  const exported = program.body.flatMap(node => (node.type === 'ExportNamedDeclaration' ? node.specifiers : []))
  const isExported = ({ local }) => exported.some(each => each.local.name === local.name)
  const statements = new Map()
  const properties = new Map()
  for (const node of program.body.filter(({ type }) => type === 'ImportDeclaration')) {
    const { source, specifiers } = node
    if (specifiers.length === 0 || !isDeferred(source.value) || specifiers.some(isExported)) continue
    const namespace = `$${statements.size}`
    statements.set(node, `const ${namespace} = module.defer?.(${source.raw}) ?? require(${source.raw});\n`)
    for (const { imported, local } of specifiers) properties.set(local.name, `${namespace}.${imported.name}`)
  }
  if (properties.size > 0) useNamespaces(program, lines, properties)
  return statements
}

/**
 * @param {string} text the chunk
 * @param {string} sourceMap its source map
 * @param {ImportRules} rules
 * @returns {{ code: string, map: string | undefined }} without a map if the chunk only re-exports
 */
export function toCommonJs(text, sourceMap, rules) {
  const program = parse(text, { ecmaVersion: 'latest', sourceType: 'module', locations: true })
  const lines = text.split('\n')
  // The lines keep their numbers, so that the source map stays valid.
  const remove = ({ loc }) => lines.fill('', loc.start.line - 1, loc.end.line)
  const replace = ({ loc, start, end }, replacement) => {
    lines[loc.start.line - 1] = lines[loc.start.line - 1].replace(text.slice(start, end), replacement)
  }
  let head = '"use strict";\n'
  let tail = ''
  const deferred = deferImports(program, lines, rules)
  simple(program, {
    ImportDeclaration(node) {
      // esbuild also lists all indirect imports, and those whose constants it has inlined. No module needs their effects.
      if (node.specifiers.length > 0 || rules.runsEntry(node.source.value))
        head += deferred.get(node) ?? importLine(node)
      remove(node)
    },
    ExportNamedDeclaration(node) {
      tail += `module.exports = { ${node.specifiers.map(({ exported, local }) => property(exported, local)).join(', ')} };\n`
      remove(node)
    },
    ImportExpression: node => replace(node, `Promise.resolve().then(() => require(${node.source.raw}))`),
    MetaProperty: node => node.meta.name === 'import' && replace(node, 'require("./location.cjs")'),
  })
  if (hasTopLevelAwait(program)) {
    if (tail !== '') throw new Error(`cannot bundle a module that has both exports and a top-level await: ${tail}`)
    head += '(async () => {\n'
    tail = '})();\n'
  }
  const { sources, mappings } = JSON.parse(sourceMap)
  const positions = encode(decode(mappings).map(lineStarts))
  const map = { version: 3, sources, names: [], mappings: head.replace(/.*\n/g, ';') + positions }
  return { code: head + lines.join('\n') + tail, map: sources.length > 0 ? JSON.stringify(map) : undefined }
}
