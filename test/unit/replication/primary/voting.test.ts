// The processes of one node in the voting. test/sim/primary-component.test.ts has those of several.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { emptyRecord, type PrimaryMessage } from '../../../../src/replication/primary/records.js'
import { PrimaryVoting } from '../../../../src/replication/primary/voting.js'

describe('a process that withdraws from the vote on the primary component', () => {
  it('keeps its whole node out of the vote until a new process starts there or 10 s have passed', () => {
    for (const isRestarted of [false, true]) {
      const [server, agent] = [
        { nodeId: 1, pid: 1 },
        { nodeId: 1, pid: 2 },
      ]
      const source = {
        record: emptyRecord(1),
        isDurable: false,
        hasDirectory: true,
        mayHaveRecord: false,
        hasOtherFolder: false,
      }
      const sent: PrimaryMessage[] = []
      let round = 0
      const voting = new PrimaryVoting(server, source, {
        send: each => sent.push(each),
        store() {},
        changed() {},
        newRound: () => ++round,
      })
      const lastReport = () => {
        for (const message of sent) voting.receive(server, message)
        return sent.splice(0).findLast(message => message.kind === 'report')!.report
      }
      voting.membersChanged([server, agent])
      voting.receive(agent, { kind: 'report', round, report: { ...lastReport(), isLeaving: true } })
      voting.membersChanged([server])
      assert.equal(lastReport().isLeaving, true)
      if (isRestarted) voting.membersChanged([server, { nodeId: 1, pid: 3 }])
      else for (let tick = 0; tick < 40; tick++) voting.tick()
      assert.equal(lastReport().isLeaving, false)
    }
  })
})
