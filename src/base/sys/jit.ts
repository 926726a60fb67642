// Whether Node.js runs with --jitless, as it must where memory cannot become executable (MemoryDenyWriteExecute).

const FLAG = '--jitless'

export function isJitless(): boolean {
  return [...process.execArgv, ...(process.env.NODE_OPTIONS ?? '').split(/\s+/)].includes(FLAG)
}

/** Options for a Node.js child process. It inherits the restrictions of this one, and would abort without them. */
export function inheritedNodeFlags(): string[] {
  return isJitless() ? [FLAG] : []
}
