// Loads the compiled modules of src/ for simulated processes, with the operating system and the log replaced. A module
// with state is evaluated once for each process. All others are shared, so they are optimised once for all cases.

import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { compileFunction } from 'node:vm'
import { transformSync } from 'esbuild'
import type { MutatedModule } from '../../mutants/mutant-hooks.js'
import type { Scheduler } from '../../simulation/scheduler.js'
import type { HostProcess } from './kernel.js'
import { LOG_MODULES } from './ordered-log.js'
import { systemGlobals, systemModules } from './system-modules.js'

type Exports = Record<string, unknown>

const COMPILED = fileURLToPath(new URL('../../../../src/', import.meta.url))
const PURE_BUILT_INS = ['node:path', 'node:util', 'node:util/types', 'node:url', 'node:events', 'node:buffer']
/** A variable, an object, or the identity of the host, at the top level of a module. */
const STATE = /^(export )?(let |const \w+ = \[?new (?!FeatureKey)|const BOOT_ID)/m
const EXPORT = /^export (?:async )?\S+ (\w+)/gm
/** By source text, because mutants differ in one module. */
const converted = new Map<string, string>()

export class ShippedCode {
  /** That of the case in progress. */
  scheduler: Scheduler | undefined
  readonly #current = (): HostProcess => this.scheduler!.current as HostProcess
  readonly #globals = systemGlobals(this.#current)
  readonly #shared = new Map(Object.entries({ ...systemModules(this.#current), ...LOG_MODULES }))
  readonly #factories = new Map<string, (module: { exports: Exports }) => void>()
  readonly #mutation: MutatedModule | undefined
  readonly #folder: string

  constructor(mutation?: MutatedModule, folder = COMPILED) {
    this.#mutation = mutation
    this.#folder = folder
    for (const name of PURE_BUILT_INS) this.#shared.set(name, createRequire(import.meta.url)(name))
  }

  /** `path` is relative to src/. Only a simulated process may call this. */
  import<Module>(path: string): Module {
    if (!this.#shared.has(path)) {
      if (path.startsWith('node:') || path.startsWith('base/sys/')) throw new Error(`${path} is not simulated`)
      const hasState = path.includes('/agent/') && STATE.test(this.#sourceOf(path))
      this.#shared.set(path, hasState ? this.#perProcess(path) : { ...this.evaluate(path) })
    }
    return this.#shared.get(path) as Module
  }

  /** Returns the current process's instance of the module. For a program, that runs it. */
  evaluate(path: string): Exports {
    const { modules } = this.#current()
    let exports = modules.get(path)
    if (exports === undefined) {
      const module = { exports: {} }
      if (!this.#factories.has(path)) this.#compile(path)
      this.#factories.get(path)!(module)
      exports = module.exports
      modules.set(path, exports)
    }
    return exports
  }

  #perProcess(path: string): Exports {
    const names = Array.from(this.#sourceOf(path).matchAll(EXPORT), match => match[1]!)
    const getters = names.map(name => [name, { get: () => this.evaluate(path)[name] }])
    return Object.defineProperties({}, Object.fromEntries(getters))
  }

  #sourceOf(path: string): string {
    const url = pathToFileURL(join(this.#folder, path))
    return url.href === this.#mutation?.url ? this.#mutation.source : readFileSync(url, 'utf8')
  }

  #compile(path: string): void {
    const source = this.#sourceOf(path)
    const define = { 'import.meta.url': JSON.stringify(`file:///${path}`) }
    const code = converted.get(source) ?? transformSync(source, { format: 'cjs', define, banner: '"use strict";' }).code
    converted.set(source, code)
    const factory = compileFunction(code, ['module', 'require', ...Object.keys(this.#globals)], { filename: path })
    const imports: Exports = {}
    const require = (name: string): unknown => {
      imports[name] ??= this.import(name.startsWith('.') ? join(dirname(path), name) : name)
      return imports[name]
    }
    this.#factories.set(path, module => factory(module, require, ...Object.values(this.#globals)))
  }
}
