// V8's compilers: whether Node.js runs with --jitless, as it must where memory cannot become executable
// (MemoryDenyWriteExecute), and how soon functions are optimised.

import { isNodeJs } from './runtime.js'

const FLAG = '--jitless'
/** The bytes of bytecode that a function runs between two checks for optimisation. V8's default is 67 584. */
const INTERRUPT_BUDGET = 8000
const MAGLEV_VERSIONS = /^2[4-6]\./
/** Maglev compiles quickly, and TurboFan slowly. V8's defaults are 400 and 500. */
const MAGLEV_FLAGS = ['--invocation-count-for-maglev=20', '--minimum-invocations-after-ic-update=20']
/** V8's default is 8. */
const FEEDBACK_FLAG = '--invocation-count-for-feedback-allocation=1'
/** After a deoptimisation, V8 waits for 600 further calls by default, which is a minute of a lightly loaded ring. */
const NO_DELAY_FLAG = '--invocation-count-for-maglev-with-delay=0'
/** A start that creates the services runs far more code, whose compilation would delay it. */
const START_FLAGS = {
  daemon: [...MAGLEV_FLAGS, NO_DELAY_FLAG],
  services: ['--invocation-count-for-maglev=150', '--minimum-invocations-after-ic-update=100'],
}
/** The calls of a function before TurboFan compiles it. V8's default is 3000. */
const TURBOFAN_CALLS = { daemon: 30_000, services: 10_000 }

export function isJitless(): boolean {
  return [...process.execArgv, ...(process.env.NODE_OPTIONS ?? '').split(/\s+/)].includes(FLAG)
}

/** Options for a Node.js child process. It inherits the restrictions of this one, and would abort without them. */
export function inheritedNodeFlags(): string[] {
  return isJitless() ? [FLAG] : []
}

/**
 * Makes Node.js 20 optimise a function after hundreds of calls instead of thousands. Later versions do not have the
 * flag. It applies to the whole process, so a library must not call this. Call it once all bundles are loaded, because
 * V8 rejects code caches that were made with other flags.
 */
export function optimiseSooner(): void {
  if (process.versions.node.startsWith('20.')) setV8Flags([`--interrupt-budget=${INTERRUPT_BUDGET}`])
}

/**
 * Makes Node.js 24 to 26 optimise rarely used code, and spend less time compiling when a burst begins. It has
 * the restrictions of `optimiseSooner`.
 */
export function preferQuickCompiler(program: keyof typeof TURBOFAN_CALLS): void {
  if (MAGLEV_VERSIONS.test(process.versions.node))
    setV8Flags([...MAGLEV_FLAGS, FEEDBACK_FLAG, `--invocation-count-for-turbofan=${TURBOFAN_CALLS[program]}`])
}

/**
 * Goes part of the way to `preferQuickCompiler`, which would slow the start more. Functions that run during the start
 * keep their first threshold until they have reached it, so a daemon's loop needs the lower one from its first turn.
 */
export function prepareQuickCompiler(program: keyof typeof START_FLAGS): void {
  if (MAGLEV_VERSIONS.test(process.versions.node)) setV8Flags(START_FLAGS[program])
}

export function setV8Flags(flags: readonly string[]): void {
  if (isJitless() || !isNodeJs()) return
  // Loaded here, so that the other users of this module start without it.
  const v8 = process.getBuiltinModule('node:v8')
  v8.setFlagsFromString(flags.join(' '))
}
