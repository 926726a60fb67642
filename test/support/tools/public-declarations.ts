// Lists what a built package declares, one fact per line, with the compiler's API:
//
//   Cluster.lock(0): string           first parameter
//   Cluster.lock(1?): LockOptions     second parameter, optional
//   Cluster.lock(): Promise<Lock>     result
//
// Each member of a union has its own line, so a compatible change only adds lines. A type that is not exported has no
// name here: its members are listed under every path that reaches it. Moving or renaming it changes no line.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { ParameterDeclaration, PropertyDeclaration } from 'typescript/unstable/ast'
import {
  API,
  type Checker,
  ModifierFlags,
  type Project,
  SignatureKind,
  SymbolFlags,
  type Symbol as TsSymbol,
  type Type,
  TypeFlags,
} from 'typescript/unstable/sync'

interface Manifest {
  readonly name: string
  readonly bin: Readonly<Record<string, string>>
  readonly exports: Readonly<Record<string, { readonly default: string }>>
}

interface Export {
  /** With the entry point as a prefix, except for the main one: `sa/saLckInitialize`. */
  readonly name: string
  readonly symbol: TsSymbol
  /** False for types, and for a class that is exported as a type only. */
  readonly isValue: boolean
}

/** Sorted lines for the programs and all entry points of the package in `root`. */
export async function publicDeclarations(root: string): Promise<string[]> {
  const manifest: Manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const entries = Object.entries(manifest.exports).map(([subpath, target]) => ({
    prefix: subpath === '.' ? '' : `${subpath.slice(2)}/`,
    code: join(root, target.default),
    declarations: join(root, target.default.replace('/exports/', '/types/').replace(/\.js$/, '.d.ts')),
  }))
  const folder = mkdtempSync(join(tmpdir(), 'corosync-declarations-'))
  // Set by scripts/test-other-system.mjs.
  const tsserverPath = process.env.TYPESCRIPT_BINARY_PATH
  const api = new API({ cwd: folder, ...(tsserverPath !== undefined && { tsserverPath }) })
  try {
    const files = entries.map(({ declarations }) => declarations)
    const project = openProject(api, folder, files)
    const { checker, program } = project
    const exports: Export[] = []
    for (const { prefix, code, declarations } of entries) {
      const values: object = await import(pathToFileURL(code).href)
      const entry = checker.getSymbolAtLocation(program.getSourceFile(declarations)!)!
      for (const each of checker.getExportsOfModule(entry)) {
        const symbol = each.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(each) : each
        exports.push({ name: prefix + each.name, symbol, isValue: each.name in values })
      }
    }
    const programs = Object.keys(manifest.bin).map(name => `bin/${name}`)
    return [...programs, ...new Listing(checker, exports).lines].sort()
  } finally {
    api.close()
    rmSync(folder, { recursive: true })
  }
}

function openProject(api: API, folder: string, files: readonly string[]): Project {
  const config = join(folder, 'tsconfig.json')
  const typeRoots = [dirname(dirname(createRequire(import.meta.url).resolve('@types/node/package.json')))]
  const compilerOptions = { module: 'nodenext', lib: ['es2023'], strict: true, types: ['node'], typeRoots }
  writeFileSync(config, JSON.stringify({ compilerOptions, files }))
  return api.updateSnapshot({ openProjects: [config] }).getProject(config)!
}

/** Declared by TypeScript's library or by another package. */
function isForeign({ declarations }: TsSymbol): boolean {
  return declarations.length > 0 && declarations.every(({ path }) => path.includes('/node_modules/'))
}

class Listing {
  readonly lines = new Set<string>()
  readonly #checker: Checker
  /** Exported names by symbol id. */
  readonly #names = new Map<number, string>()
  /** The types on the current path, to stop at a cycle. */
  readonly #open = new Set<number>()

  constructor(checker: Checker, exports: readonly Export[]) {
    this.#checker = checker
    for (const { name, symbol } of exports.toReversed()) this.#names.set(symbol.id, name)
    for (const { name, symbol, isValue } of exports) {
      if (symbol.flags & SymbolFlags.Type) {
        this.lines.add(`${name} is a type`)
        const type = checker.getDeclaredTypeOfSymbol(symbol)
        this.#list(name, type, symbol)
        this.#listAncestors(name, type)
      }
      if (isValue) {
        this.lines.add(`${name} is a value`)
        const path = symbol.flags & SymbolFlags.Type ? `${name}.constructor` : name
        this.#list(path, checker.getTypeOfSymbol(symbol)!, symbol)
      }
    }
  }

  /** `own` is the export that is being listed: its type is expanded instead of named. */
  #list(path: string, type: Type, own?: TsSymbol): void {
    for (const text of this.#alternatives(path, type, own)) {
      const isImplied = text === 'object' || (text === 'undefined' && /\?\)?$/.test(path))
      if (!isImplied) this.lines.add(`${path}: ${text}`)
    }
  }

  #listAncestors(path: string, type: Type): void {
    for (const base of type.getBaseTypes() ?? []) {
      const symbol = base.getSymbol()
      if (symbol === undefined) continue
      if (isForeign(symbol) || this.#names.has(symbol.id)) this.lines.add(`${path} extends ${this.#text(path, base)}`)
      if (!isForeign(symbol)) this.#listAncestors(path, this.#checker.getDeclaredTypeOfSymbol(symbol))
    }
  }

  #text(path: string, type: Type): string {
    return [...new Set(this.#alternatives(path, type))].sort().join(' | ')
  }

  /** Describes each member of a union. An unnamed object is `object`, and its members are listed below `path`. */
  #alternatives(path: string, type: Type, own?: TsSymbol): string[] {
    const checker = this.#checker
    const texts = (types: readonly Type[]) => types.map(each => this.#text(path, each)).join(', ')
    const named = (name: string, args: readonly Type[]) => [args.length > 0 ? `${name}<${texts(args)}>` : name]
    const exportedName = (symbol?: TsSymbol) => (symbol && symbol !== own ? this.#names.get(symbol.id) : undefined)

    const alias = exportedName(type.getAliasSymbol())
    if (alias !== undefined) return named(alias, type.getAliasTypeArguments())
    if (type.isUnionType()) {
      const all = type.getTypes().flatMap(each => this.#alternatives(path, each))
      const isBoolean = all.includes('true') && all.includes('false')
      return all.map(text => (isBoolean && (text === 'true' || text === 'false') ? 'boolean' : text))
    }
    if (type.isIntersectionType()) {
      return [[...new Set(type.getTypes().map(each => this.#text(path, each)))].sort().join(' & ')]
    }
    if (!(type.flags & TypeFlags.Object)) return [checker.typeToString(type)]

    const symbol = type.getSymbol()
    const name = exportedName(symbol) ?? (symbol && isForeign(symbol) ? symbol.name : undefined)
    if (type.isTypeReference() && checker.isTupleType(type)) return [`[${texts(checker.getTypeArguments(type))}]`]
    // Mapped types such as Record<K, V> have the anonymous symbol `__type`; they are listed by their members.
    if (name !== undefined && name !== '__type') {
      return named(name, type.isTypeReference() ? checker.getTypeArguments(type) : [])
    }
    if (!this.#open.has(type.id)) {
      this.#open.add(type.id)
      this.#listMembers(path, type)
      this.#open.delete(type.id)
    }
    return ['object']
  }

  #listMembers(path: string, type: Type): void {
    const checker = this.#checker
    for (const member of checker.getPropertiesOfType(type).filter(each => this.#isPublic(each))) {
      // Well-known symbols are named `__@asyncIterator@ID`.
      const name = member.name.replace(/^__@(\w+)@\d+$/, '[Symbol.$1]')
      this.#listMember(`${path}.${name}${member.flags & SymbolFlags.Optional ? '?' : ''}`, member)
    }
    for (const { keyType, valueType } of checker.getIndexInfosOfType(type)) {
      this.#list(`${path}[${checker.typeToString(keyType)}]`, valueType)
    }
    for (const kind of [SignatureKind.Call, SignatureKind.Construct]) {
      for (const signature of checker.getSignaturesOfType(type, kind)) {
        for (const [index, parameter] of signature.getParameters().entries()) {
          const node = parameter.valueDeclaration?.resolve() as ParameterDeclaration | undefined
          const position = `${node?.dotDotDotToken ? '...' : ''}${index}${node?.questionToken ? '?' : ''}`
          this.#listMember(`${path}(${position})`, parameter)
        }
        this.#list(`${path}()`, checker.getReturnTypeOfSignature(signature)!)
      }
    }
  }

  /** Every member gets a line, even if its type has no members of its own. */
  #listMember(path: string, member: TsSymbol): void {
    const type = this.#checker.getTypeOfSymbol(member)!
    const before = this.lines.size
    this.#list(path, type)
    if (this.lines.size === before && ![...this.lines].some(line => line.startsWith(path))) {
      this.lines.add(`${path}: object`)
    }
  }

  /** A member tagged `@internal` is private to the package. */
  #isPublic(member: TsSymbol): boolean {
    if (isForeign(member) || member.name.includes('#') || member.flags & SymbolFlags.Prototype) return false
    const node = member.valueDeclaration?.resolve() as PropertyDeclaration | undefined
    if ((node?.modifierFlags ?? 0) & ModifierFlags.NonPublicAccessibilityModifier) return false
    const tags = member.getJsDocTags(this.#checker).map(({ name }) => name)
    return !tags.includes('internal')
  }
}
