// Fixtures for tests of the single-ring state machine: a formed ring, and messages from members and non-members.

import assert from 'node:assert/strict'
import { createJoin, type Join } from '../../../src/base/wire/generation.js'
import { createGeneration3 } from '../../../src/base/wire/generation3.js'
import { notesLengthMax } from '../../../src/base/wire/join-notes.js'
import type { TotemParameters } from '../../../src/engine/totem/parameters.js'
import { FAST, type Member, RingNetwork } from './ring-network.js'

const wire = createGeneration3()

/** Nodes that have formed one ring; `members` are in the order of `ids`. */
export function form(ids: readonly number[], parameters: Partial<TotemParameters> = {}, firstSeq = 0) {
  const network = new RingNetwork({ parameters: { ...FAST, ...parameters }, firstSeq })
  const members = ids.map(id => network.start(id))
  network.run(2000)
  const sorted = [...ids].sort((a, b) => a - b)
  for (const member of members) assert.deepEqual(member.ring.members, sorted)
  return { network, members }
}

/** The messages that a member has delivered, without its configuration changes. */
export function messages(member: Member): string[] {
  return member.story.filter(line => line.includes(':'))
}

export function joinBytes(join: Partial<Join>): Uint8Array {
  const full = { ...createJoin(), ...join }
  if (full.nodeId === 0 && !full.leave) full.nodeId = full.systemFrom
  const procs = full.procList.length
  const bytes = new Uint8Array(wire.joinLength(procs, full.failedList.length) + notesLengthMax(procs))
  return bytes.slice(0, wire.writeJoin(full, bytes, 0))
}
