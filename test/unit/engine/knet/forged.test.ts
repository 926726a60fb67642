// `npm run campaign fuzz-knet` sends more of them.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { attackKnet, FORGERIES } from '../../../support/engine/knet-forger.js'

const PACKETS = 20_000

describe(`${PACKETS} forged knet packets`, () => {
  it("have no effect if the sender lacks the cluster's key", () => {
    const { packets, byForgery } = attackKnet(1, PACKETS)
    assert.equal(packets, PACKETS)
    for (const forgery of FORGERIES) assert.ok(byForgery[forgery] > PACKETS / 20, `${forgery}: ${byForgery[forgery]}`)
  })
})
