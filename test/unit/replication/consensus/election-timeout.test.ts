import { describe, it } from 'node:test'
import { loadCode } from '../../../support/replication/search/code.js'
import { LEADER_HISTORIES } from '../../../support/replication/search/leader-histories.js'

const code = await loadCode()

describe('in leader elections with a frozen replica,', () => {
  for (const [name, play] of Object.entries(LEADER_HISTORIES)) it(name, () => void play(code))
})
