// The side datagram with which a guard reports that all components of its agent have stopped
// (spec: ring-extensions 1). It is never encrypted: the secret in it is its proof. In: a secret, or bytes.
//
//   0            8            16         32
//   | SIDE_MAGIC | "STOPNOTE" | secret |

import { SIDE_MAGIC } from './side-datagram.js'

const PREFIX = Uint8Array.of(...SIDE_MAGIC, ...Uint8Array.from('STOPNOTE', letter => letter.charCodeAt(0)))
export const STOP_SECRET_LENGTH = 16

export function writeStopNotice(secret: Uint8Array): Uint8Array {
  return Uint8Array.of(...PREFIX, ...secret)
}

export function isStopNotice(bytes: Uint8Array): boolean {
  return bytes.length === PREFIX.length + STOP_SECRET_LENGTH && PREFIX.every((byte, i) => byte === bytes[i])
}
