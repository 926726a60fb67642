// The join flags of a replica, against daemons that know only some of them.
import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { CsError } from '../../../../src/base/cs-errors.js'
import { JOIN_FLAGS } from '../../../../src/base/wire/cpg-ipc.js'
import { JOIN_EARLY_RECEIPTS, JOIN_SAFELY, JOIN_SAFETY_FLAGS } from '../../../../src/base/wire/cpg-safety-ipc.js'
import { JOIN_IN_SLOT } from '../../../../src/base/wire/cpg-slots-ipc.js'
import { readU32 } from '../../../../src/base/wire/cursor.js'
import { RESPONSE_HEADER_LENGTH, writeResponseHeader } from '../../../../src/base/wire/service.js'
import { IpcMemberConnection, type IpcMemberOptions } from '../../../../src/connection/daemon-ipc/ipc-member.js'
import { CHANNEL_GROUP_PREFIX } from '../../../../src/engine/services/cpg/shared-groups.js'

/** The connection of a channel is injected, so it needs no socket. */
async function join(known: number) {
  const tried: number[] = []
  const request = async (head: Uint8Array) => {
    const flags = readU32(head, JOIN_FLAGS, true) & ~JOIN_IN_SLOT
    if (flags !== 0) tried.push(flags)
    const answer = new Uint8Array(RESPONSE_HEADER_LENGTH)
    writeResponseHeader(answer, 0, 0, answer.length, (flags & ~known) === 0 ? CsError.OK : CsError.INVALID_PARAM, true)
    return answer
  }
  const options = { tellsSafety: async () => true, channelConnections: { open: async () => ({ request, close() {} }) } }
  const member = new IpcMemberConnection(options as unknown as IpcMemberOptions, () => {})
  const code = await member.join(Buffer.from(`${CHANNEL_GROUP_PREFIX}g`), 1, JOIN_SAFETY_FLAGS)
  return { code, tried, isDirect: member.hasDirectReceipts, lostBy: member.lostBy }
}

describe('a replica that joins its CPG group through a daemon', () => {
  const early = JOIN_SAFELY | JOIN_EARLY_RECEIPTS

  it('acknowledges disk writes directly to its peers if the daemon accepts all of its CPG join flags', async () => {
    const expected = { code: CsError.OK, tried: [JOIN_SAFETY_FLAGS], isDirect: true, lostBy: undefined }
    assert.deepEqual(await join(JOIN_SAFETY_FLAGS), expected)
  })

  it('fails, and names the release, if the daemon refuses one of them', async () => {
    const { code, tried, lostBy } = await join(early)
    assert.deepEqual([code, tried], [CsError.INVALID_PARAM, [JOIN_SAFETY_FLAGS]])
    assert.match(`${lostBy}`, /the daemon runs a release before 0\.5\.0; upgrade and restart it/)
  })
})
