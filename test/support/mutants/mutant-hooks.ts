// Module hooks that load a mutated module in place of a compiled file of src/. A worker process registers them with the
// result of `mutate` before it imports the code under test.

import type { LoadHook } from 'node:module'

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
