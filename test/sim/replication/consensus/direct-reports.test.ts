import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { loadCode } from '../../../support/replication/search/code.js'
import { DIRECT_REPORT_HISTORIES } from '../../../support/replication/search/direct-report-histories.js'
import { MODES, type Mode } from '../../../support/replication/search/modes.js'
import { Script } from '../../../support/replication/search/script.js'

const code = await loadCode()

describe('when replicas acknowledge disk writes directly to each other instead of through the Totem ring,', () => {
  for (const [name, play] of Object.entries(DIRECT_REPORT_HISTORIES)) it(name, () => void play(code))
})

describe('a replicated write, when no disk acknowledgement between the replicas is lost,', () => {
  const maps = MODES['direct-maps']
  const four = { ...maps, nodes: [1, 2, 3, 4], nonVoter: 4 }
  const cases: readonly (readonly [string, Mode, readonly string[]])[] = [
    ['in a healthy cluster', maps, []],
    ['if one member has no state directory', { ...four, diskless: 4 }, []],
    ['if one member is frozen', four, ['stall 4']],
    ['if one node runs the C daemon', { ...four, agreed: [4] }, []],
    ['after a C daemon has left', { ...four, agreed: [4] }, ['kill 4']],
  ]
  for (const [name, mode, moves] of cases) {
    it(`commits without waiting for a timer ${name}, whichever replicas have restarted`, () => {
      for (const restarted of [[1], [3], [2, 3]]) {
        const script = new Script([code], mode, 'running').run(...moves).wait(2)
        for (const node of restarted) script.run(`kill ${node}`).wait(2).run(`start ${node}`).wait(10)
        for (const node of [1, 2, 3]) script.run(`write ${node}`)
        for (const slot of [0, 1, 2]) assert.equal(script.appliedOn(slot), 'a b c d ', `after ${restarted}`)
      }
    })
  }
})
