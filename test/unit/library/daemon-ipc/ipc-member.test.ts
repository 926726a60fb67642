// The join flags of a replica, against daemons that know only some of them.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../src/base/cs-errors.js'
import { JOIN_FLAGS } from '../../../../src/base/wire/cpg-ipc.js'
import { JOIN_EARLY_RECEIPTS, JOIN_SAFELY, JOIN_SAFETY_FLAGS } from '../../../../src/base/wire/cpg-safety-ipc.js'
import { JOIN_IN_SLOT } from '../../../../src/base/wire/cpg-slots-ipc.js'
import { readU32 } from '../../../../src/base/wire/cursor.js'
import { RESPONSE_HEADER_LENGTH, writeResponseHeader } from '../../../../src/base/wire/service.js'
import { CHANNEL_GROUP_PREFIX } from '../../../../src/engine/services/cpg/shared-groups.js'
import { IpcMemberConnection, type IpcMemberOptions } from '../../../../src/library/daemon-ipc/ipc-member.js'

/** The connection of a channel is injected, so it needs no socket. */
async function join(known: number) {
  const tried: number[] = []
  const request = async (head: Uint8Array) => {
    const flags = readU32(head, JOIN_FLAGS, true) & ~JOIN_IN_SLOT
    tried.push(flags)
    const answer = new Uint8Array(RESPONSE_HEADER_LENGTH)
    writeResponseHeader(answer, 0, 0, answer.length, (flags & ~known) === 0 ? CsError.OK : CsError.INVALID_PARAM, true)
    return answer
  }
  const options = { tellsSafety: async () => true, channelConnections: { open: async () => ({ request }) } }
  const member = new IpcMemberConnection(options as unknown as IpcMemberOptions, () => {})
  const code = await member.join(Buffer.from(`${CHANNEL_GROUP_PREFIX}g`), 1, JOIN_SAFETY_FLAGS)
  return { code, tried, isDirect: member.hasDirectReceipts }
}

describe('a replica that joins its CPG group through a daemon', () => {
  const early = JOIN_SAFELY | JOIN_EARLY_RECEIPTS

  it('acknowledges disk writes directly to its peers if the daemon accepts all of its CPG join flags', async () => {
    assert.deepEqual(await join(JOIN_SAFETY_FLAGS), { code: CsError.OK, tried: [JOIN_SAFETY_FLAGS], isDirect: true })
  })

  it('drops the join flags that an older daemon refuses, newest first', async () => {
    assert.deepEqual(await join(early), { code: CsError.OK, tried: [JOIN_SAFETY_FLAGS, early], isDirect: false })
    const tried = [JOIN_SAFETY_FLAGS, early, JOIN_SAFELY]
    assert.deepEqual(await join(JOIN_SAFELY), { code: CsError.OK, tried, isDirect: false })
    assert.deepEqual(await join(0), { code: CsError.INVALID_PARAM, tried, isDirect: false })
  })
})
