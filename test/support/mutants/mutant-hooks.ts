// Module hooks that load a mutated module in place of a compiled file of src/. A worker process passes the result of
// `mutate` to `installMutation` before it imports the code under test.

import nodeModule, { type LoadHook } from 'node:module'

export interface MutatedModule {
  readonly url: string
  readonly source: string
}

let mutated: MutatedModule | undefined

export function initialize(data: MutatedModule): void {
  mutated = data
}

export const load: LoadHook = (url, context, next) =>
  url === mutated?.url ? { format: 'module', source: mutated.source, shortCircuit: true } : next(url, context)

/** Node.js 20 lacks `registerHooks`. Its `register` starts a thread, through which every import must pass. */
export function installMutation(mutation: MutatedModule): void {
  const { registerHooks } = nodeModule as { registerHooks?: (hooks: { load: LoadHook }) => void }
  initialize(mutation)
  if (registerHooks === undefined) nodeModule.register(import.meta.url, { data: mutation })
  else registerHooks({ load })
}
