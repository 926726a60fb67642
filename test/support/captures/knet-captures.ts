// The captures of knet in test/data/captures that are sealed, and the keys to them. See the README there.
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { loadCapture } from './captures.js'

export function testKey(bytes: 128 | 200): Uint8Array {
  const path = new URL(`../../../../test/data/captures/knet-testkey-${bytes}.authkey`, import.meta.url)
  return new Uint8Array(readFileSync(fileURLToPath(path)))
}

export interface SealedCapture {
  readonly name: string
  readonly cipher: string
  readonly hash: string
  readonly key: Uint8Array
  readonly packets: readonly { readonly frame: number; readonly bytes: Uint8Array }[]
}

const CLEAR = [288, 289, 291, 404, 405]
const CLEAR_RUN = [294, 401] as const

/** While keys change, which key seals a packet. */
function keyOfRekeying(frame: number): 128 | 200 | undefined {
  if (CLEAR.includes(frame) || (frame >= CLEAR_RUN[0] && frame <= CLEAR_RUN[1])) return undefined
  return frame <= 178 || frame === 180 || frame === 181 ? 128 : 200
}

/** The encrypted captures, each with the packets that its key protects. */
export function sealedCaptures(): SealedCapture[] {
  const packets = (name: string, wanted: (frame: number) => boolean = () => true) =>
    loadCapture(name)
      .datagrams.filter(({ frame }) => wanted(frame))
      .map(({ frame, payload }) => ({ frame, bytes: new Uint8Array(payload) }))
  const aes256 = { cipher: 'aes256', hash: 'sha256' }
  return [
    { name: 'aes256 with sha256', ...aes256, key: testKey(128), packets: packets('knet-aes256-sha256-2n') },
    {
      name: 'aes192 with sha512, from different crypto libraries',
      cipher: 'aes192',
      hash: 'sha512',
      key: testKey(200),
      packets: packets('knet-aes192-sha512-mixed-models-2n'),
    },
    ...([128, 200] as const).map(bytes => ({
      name: `with a ${bytes}-byte key during a key rotation`,
      ...aes256,
      key: testKey(bytes),
      packets: packets('knet-rekey-2n', frame => keyOfRekeying(frame) === bytes),
    })),
  ]
}
