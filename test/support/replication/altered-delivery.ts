// Makes real replicas diverge, by changing what the consensus cores of one node receive.

import type { TestContext } from 'node:test'
import { ConsensusCore } from '../../../src/replication/consensus/core.js'

/** `alter` gets a copy of each message, and returns false to drop it. The result ends the change. */
export function alterDelivery(t: TestContext, nodeId: number, alter: (bytes: Buffer) => boolean): () => void {
  const { prototype } = ConsensusCore
  const { deliver } = prototype
  const restore = () => {
    prototype.deliver = deliver
  }
  prototype.deliver = function (from, bytes) {
    const copy = Buffer.from(bytes)
    if (this.options.self.nodeId !== nodeId || alter(copy)) deliver.call(this, from, new Uint8Array(copy))
  }
  t.after(restore)
  return restore
}

/** Changes the text 'agreed' to 'unique'. */
export function changeValue(bytes: Buffer): boolean {
  if (bytes.includes('agreed')) bytes.write('unique', bytes.indexOf('agreed'))
  return true
}
