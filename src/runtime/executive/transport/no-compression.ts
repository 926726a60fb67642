// knet's compression on the portable engine, which cannot load the compression libraries. Out: one error for this
// node's setting, and one for the packets of peers.

import type { LogSink } from '../../../base/log-types.js'
import type { PacketCompression } from '../../../engine/knet/types.js'

export function noCompression(log: LogSink, model = 'none'): PacketCompression {
  if (model !== 'none') {
    log('error', 'KNET', `compress: ${model} needs the native engine on Linux; packets are sent uncompressed`)
  }
  let isReported = false
  return {
    outgoing: undefined,
    readsZstd: false,
    result: new Uint8Array(0),
    compress: () => 0,
    decompress(): number {
      const problem = 'another node compresses its packets, which the portable engine cannot read'
      if (!isReported) log('error', 'KNET', `compress: ${problem}. Remove totem.knet_compression_model on every node.`)
      isReported = true
      return -1
    },
  }
}
