import assert from 'node:assert/strict'
import { it } from 'node:test'
import { SIDE_MAGIC } from '../../../../src/base/wire/side-datagram.js'
import { STOP_SECRET_LENGTH, writeStopNotice } from '../../../../src/base/wire/stop-notice.js'
import { isForListener, type PeerListener } from '../../../../src/runtime/net/peer-transport.js'

it('a daemon with fixed peers takes stop notices of the exact length, and no other side datagram', () => {
  const all: PeerListener = { checksSenders: false, sideDatagram() {}, unknownSender() {} }
  const notice = writeStopNotice(new Uint8Array(STOP_SECRET_LENGTH))
  const other = Uint8Array.of(...SIDE_MAGIC, ...new Uint8Array(notice.length - SIDE_MAGIC.length))
  const taken = (listener: PeerListener | undefined) =>
    [notice, notice.subarray(0, -1), Uint8Array.of(...notice, 0), other].map(bytes =>
      isForListener(listener, Uint8Array.of(0, ...bytes, 0), 1, bytes.length),
    )
  assert.deepEqual(taken({ ...all, takesOnlyNotices: true }), [true, false, false, false])
  assert.deepEqual(taken(all), [true, true, true, true])
  assert.deepEqual(taken(undefined), [false, false, false, false])
})
