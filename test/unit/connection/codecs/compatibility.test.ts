// Nodes of different versions share services, so the bytes of commands, snapshots and frames must never change. The
// stored bytes were produced by commit 24441aa5 from the values in service-samples.ts.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { MESSAGES, owner, SERVICES } from './service-samples.js'

const STORED: Readonly<Record<string, string>> = JSON.parse(
  readFileSync(new URL('../../../../../test/data/codecs/service-bytes.json', import.meta.url), 'utf8'),
)

const stored = (name: string) => Uint8Array.from(Buffer.from(STORED[name]!, 'hex'))
const assertStored = (name: string, bytes: Uint8Array) =>
  assert.equal(Buffer.from(bytes).toString('hex'), STORED[name], name)

describe('the encodings recorded from an earlier version', () => {
  for (const [service, { create, commands }] of Object.entries(SERVICES)) {
    it(`match today's commands and snapshot of the ${service} service`, () => {
      const machine = create()
      for (const [kind, bytes] of Object.entries(commands)) {
        assertStored(`${service}.${kind}`, bytes)
        machine.apply(bytes, owner)
      }
      assertStored(`${service}.snapshot`, machine.snapshot())
      const restored = create()
      restored.restore(stored(`${service}.snapshot`))
      assertStored(`${service}.snapshot`, restored.snapshot())
    })
  }

  it("match today's frames and group messages", () => {
    for (const [name, { value, bytes, decode }] of Object.entries(MESSAGES)) {
      assertStored(name, bytes)
      assert.deepEqual(decode(stored(name)), value, name)
      assert.equal(decode(stored(name).subarray(0, 7)), undefined, name)
    }
  })
})
