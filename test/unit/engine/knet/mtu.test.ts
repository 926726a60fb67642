import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { failsafeRoom, firstRoom, type Overheads, probeMtu, roomOfMtu } from '../../../../src/engine/knet/mtu.js'

const DIGESTS: Readonly<Record<string, number>> = { md5: 16, sha1: 20, sha256: 32, sha384: 48, sha512: 64 }

function overheads(cipher: boolean, hash: string): Overheads {
  if (hash === 'none') return undefined
  return { headroom: cipher ? 16 : 0, block: cipher ? 16 : 0, digest: DIGESTS[hash]! }
}

/** As running C daemons show them: IPv4 and IPv6 at 1500, IPv4 at 9000, unmeasured, and status of a link never up. */
const TABLE = `
  none none   1446 1426 8946 482 522 1206
  none md5    1430 1410 8930 466 506 1190
  none sha1   1426 1406 8926 462 502 1186
  none sha256 1414 1394 8914 450 490 1174
  none sha384 1398 1378 8898 434 474 1158
  none sha512 1382 1362 8882 418 458 1142
  aes  md5    1413 1381 8901 437 485 1173
  aes  sha1   1397 1381 8901 437 485 1157
  aes  sha256 1397 1365 8885 421 469 1157
  aes  sha384 1381 1349 8869 405 453 1141
  aes  sha512 1365 1333 8853 389 437 1125`

describe('the payload size of a knet fragment', () => {
  for (const line of TABLE.trim().split('\n')) {
    const [cipher, hash, ...numbers] = line.trim().split(/\s+/)
    it(`matches that of the C daemon with ${cipher === 'aes' ? 'AES' : 'no'} encryption and ${hash === 'none' ? 'no' : hash} authentication`, () => {
      const security = overheads(cipher === 'aes', hash!)
      assert.deepEqual(
        [
          roomOfMtu(1500, 4, security),
          roomOfMtu(1500, 6, security),
          roomOfMtu(9000, 4, security),
          failsafeRoom(security),
          firstRoom(4, security),
          firstRoom(6, security),
        ],
        numbers.map(Number),
      )
    })
  }
})

describe('a knet MTU probe', () => {
  it('has exactly the requested size if unencrypted, and is rounded down to a cipher block otherwise', () => {
    assert.equal(probeMtu(1500, 4, undefined), 1500)
    assert.equal(probeMtu(1500, 4, overheads(true, 'sha1')), 1488)
    assert.equal(probeMtu(1500, 4, overheads(true, 'sha256')), 1500)
  })
})
