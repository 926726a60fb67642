// The shipped manager, agent and guard on simulated hosts. `npm run campaign amf-hosts story CASE` prints a history.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runCase } from '../../../support/availability/hosts/history.js'
import { NAMED_CASES } from '../../../support/availability/hosts/named-cases.js'
import { ShippedCode } from '../../../support/availability/hosts/shipped-code.js'

describe('on simulated hosts', () => {
  const code = new ShippedCode()
  for (const { title, name, notes } of Object.values(NAMED_CASES)) {
    it(`${title} (${name})`, async () => assert.deepEqual(await runCase(code, name), new Set(notes)))
  }

  it('a history does not depend on earlier ones', async () => {
    const [first, second]: [string[], string[]] = [[], []]
    await runCase(new ShippedCode(), NAMED_CASES.hungCopy.name, line => first.push(line))
    await runCase(code, NAMED_CASES.hungCopy.name, line => second.push(line))
    assert.deepEqual(second, first)
  })

  it('a case with an unknown event is refused', async () => {
    await assert.rejects(runCase(code, 'daemon/none/flood'), /'flood' is not one of: crash-n1 /)
  })
})
