import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CLEAN_STOP_HISTORIES } from '../../../support/replication/search/clean-stop-histories.js'
import { Setup } from '../../../support/replication/search/cluster.js'
import { loadCode } from '../../../support/replication/search/code.js'
import { MODES } from '../../../support/replication/search/modes.js'
import { search } from '../../../support/replication/search/systematic.js'

const code = await loadCode()

describe('when the replicas of the locks start again,', () => {
  for (const [name, play] of Object.entries(CLEAN_STOP_HISTORIES)) it(name, () => void play(code))
})

describe('the systematic search finds no complete recovery that lacks a command', () => {
  for (const [words, faults, bounds] of [
    ['with a crash before or after the close of all', /^close all|^kill 1/, { idleFaults: 2 }],
    ['for every order of the starts, with one write', /^close all/, { idleFaults: 1, calls: 1 }],
  ] as const) {
    it(words, () => {
      const setup = new Setup({ ...MODES['closing-locks'], faults }, [code], true)
      let recoveries = 0
      setup.onFact = ({ kind }) => {
        if (kind === 'complete') recoveries++
      }
      const { violation, isComplete } = search(setup, 'running', bounds)
      assert.equal(violation, undefined)
      assert.ok(isComplete && recoveries > 0)
    })
  }
})
