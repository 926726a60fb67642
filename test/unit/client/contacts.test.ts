// The history of a client over time. integration/client/histories has the table of single verdicts.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { parseServerAddress } from '../../../src/client/addresses.js'
import { Contacts } from '../../../src/client/contacts.js'
import { OWN_HISTORY_WAIT_MS } from '../../../src/client/own-history.js'

const nameOf = (nodeId: number) => `n${nodeId}:5410`
const directoryOf = (nodes: number[]) => ({
  ringSeq: 1,
  servers: nodes.map(id => ({ nodeId: id, address: nameOf(id) })),
})

/** The first of `holders` offers the history, whose ids are the characters of the text. */
function offer(contacts: Contacts, ids: string, holders: number[], { silent = [] as number[], waitedMs = 0 } = {}) {
  const history = { services: { maps: [...ids] }, voters: holders, holders }
  const name = nameOf(holders[0]!)
  const around = { seenAt: [name], silent: silent.map(nameOf), waitedMs }
  return contacts.judge(parseServerAddress(name), history, directoryOf(holders), around)
}

function clientOfThree(): Contacts {
  const servers = [1, 2, 3, 4].map(nameOf).map(parseServerAddress)
  const contacts = new Contacts({ servers, learned: directoryOf([1, 2, 3]) }, () => {})
  offer(contacts, '0', [1, 2, 3])
  return contacts
}

describe('a client that is offered a successor', () => {
  it('waits while one of its own servers may run, but not for ever', () => {
    assert.equal(offer(clientOfThree(), '01', [4], { silent: [1, 2] }), 'wait')
    assert.equal(offer(clientOfThree(), '01', [4], { silent: [1, 2, 3] }), 'follow')
    assert.equal(offer(clientOfThree(), '01', [4], { waitedMs: OWN_HISTORY_WAIT_MS }), 'follow')
  })

  it('takes it over from its lease thread, and ignores a thread that is behind', () => {
    const [main, thread] = [clientOfThree(), clientOfThree()]
    const outdated = thread.known
    offer(thread, '01', [1], { silent: [2, 3] })
    main.adopt(thread.known)
    main.adopt(outdated)
    assert.equal(offer(main, '0', [2, 3], { silent: [1], waitedMs: OWN_HISTORY_WAIT_MS }), 'superseded')
  })
})

describe('the first list of servers on a connection', () => {
  const listAfter = (meanwhile: (contacts: Contacts) => void) => {
    const contacts = new Contacts({ servers: [], learned: { ...directoryOf([1]), ringSeq: 9 } }, () => {})
    const client = { onServers(_: object) {} }
    contacts.follow(client as never)
    meanwhile(contacts)
    client.onServers(directoryOf([2]))
    return contacts.known.learned.servers.map(({ nodeId }) => nodeId)
  }

  it('replaces an earlier list of a higher ring', () =>
    assert.deepEqual(
      listAfter(() => {}),
      [2],
    ))

  it('does not replace a later list from the lease thread', () => {
    const learned = { ...directoryOf([3]), ringSeq: 10 }
    assert.deepEqual(
      listAfter(contacts => contacts.adopt({ learned })),
      [3],
    )
  })
})
