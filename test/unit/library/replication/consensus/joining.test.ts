import { describe, it } from 'node:test'
import { loadCode } from '../../../../support/replication/search/code.js'
import { JOINING_HISTORIES } from '../../../../support/replication/search/histories.js'

const code = await loadCode()

describe('with replicas that join a view', () => {
  for (const [name, play] of Object.entries(JOINING_HISTORIES)) it(name, () => play(code))
})
