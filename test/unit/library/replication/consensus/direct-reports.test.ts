import { describe, it } from 'node:test'
import { loadCode } from '../../../../support/replication/search/code.js'
import { DIRECT_REPORT_HISTORIES } from '../../../../support/replication/search/direct-report-histories.js'

const code = await loadCode()

describe('with direct reports', () => {
  for (const [name, play] of Object.entries(DIRECT_REPORT_HISTORIES)) it(name, () => void play(code))
})
