// A worker process that runs one case on simulated hosts with a mutant, and reports the error if the case fails.

import { installMutation, type MutatedModule } from './mutant-hooks.js'

export interface CaseMutantTask {
  readonly mutation: MutatedModule
  readonly name: string
}

process.once('message', async ({ mutation, name }: CaseMutantTask) => {
  installMutation(mutation)
  const { runCase } = await import('../availability/hosts/history.js')
  const answer = await runCase(name).then(
    () => ({}),
    ({ message }: Error) => ({ error: message }),
  )
  process.send?.(answer, () => process.exit())
})
