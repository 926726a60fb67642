// Whether the disk of the stopped node 3 may be set aside, by the replies of other nodes.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { diskVerdict, type StoppedDisk } from '../../../../src/node/membership/disk-standing.js'
import type { InquiryReply } from '../../../../src/node/membership/inquiries.js'
import { NO_TERM } from '../../../../src/replication/consensus/term.js'

const listId = (version: number, era = 0, clusterId = 'c') => ({ clusterId, configVersion: 0, era, version })
const term = (era: number) => ({ ...NO_TERM, era })
const OWN: StoppedDisk = {
  nodeId: 3,
  listId: listId(2),
  knowsOfRemoval: false,
  disk: 30,
  log: { origin: '5.1', term: term(0) },
}

function reply({
  disk = 30,
  origin = '5.1',
  era = 0,
  ...fields
}: Partial<InquiryReply & { disk: number; origin: string; era: number }> = {}): InquiryReply {
  const report = { origin, term: term(era), index: 1, disk: 10, recorded: [{ nodeId: 3, disk }] }
  return {
    kind: 'standing',
    request: '',
    nodeId: 1,
    keys: [],
    isCurrent: true,
    id: listId(2),
    isListed: true,
    report,
    ...fields,
  }
}

describe('the disk of a stopped node', () => {
  const removal = reply({ isListed: false, id: listId(4) })
  const cases: readonly (readonly [string, string, readonly InquiryReply[], Partial<StoppedDisk>?])[] = [
    ['unknown', 'no node replies', []],
    ['counted', 'the log records it', [reply()]],
    ['counted', 'its identity is unreadable', [reply({ disk: 31 })], { disk: undefined, log: undefined }],
    ['superseded', 'the log records another', [reply({ disk: 31 })]],
    ['removed', 'the committed list lacks the node', [removal]],
    ['removed', 'it has stored its removal, and no node replies', [], { knowsOfRemoval: true }],
    ['counted', 'it has stored its removal, but was added again', [reply({ id: listId(5) })], { knowsOfRemoval: true }],
    ['counted', 'only one of two equal lists lacks it', [reply({ isListed: false }), reply()]],
    [
      'unknown',
      "only the sender's setting lacks it",
      [reply({ isListed: false, id: listId(0) })],
      { listId: undefined },
    ],
    ['unknown', 'the sender has no majority', [{ ...removal, isCurrent: false }]],
    ['unknown', 'the sender has an older list', [reply({ isListed: false, id: listId(1) })]],
    [
      'unknown',
      'the sender has missed its forced recovery',
      [reply({ disk: 31 })],
      { log: { origin: '5.1', term: term(1) } },
    ],
    [
      'removed',
      'only abandoned nodes count it',
      [reply({ id: listId(9) }), reply({ isListed: false, id: listId(3, 1), era: 1 })],
    ],
    [
      'unknown',
      'the sender belongs to another cluster',
      [reply({ isListed: false, origin: '0.2', id: listId(9, 0, 'd') })],
    ],
    ['restored', 'the nodes serve a later restore', [reply({ origin: '6.2' })]],
    ['unknown', 'a restore runs beside a node with its state', [reply({ origin: '6.2' }), reply({ isCurrent: false })]],
  ]
  for (const [verdict, when, replies, own] of cases)
    it(`is ${verdict} if ${when}`, () => assert.equal(diskVerdict({ ...OWN, ...own }, replies), verdict))
})
