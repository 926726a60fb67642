// A program that finalizes the message service and initializes it again, for tests. It ends by itself.
import * as sa from '../../../src/sa.js'

const VERSION = { releaseCode: 'B', majorVersion: 3, minorVersion: 1 }
const QUEUE = { creationFlags: sa.SA_MSG_QUEUE_PERSISTENT, size: [9, 9, 9, 9], retentionTime: 0n }

for (const attributes of [QUEUE, undefined]) {
  const { msgHandle } = await sa.saMsgInitialize({}, VERSION)
  const flags = attributes === undefined ? 0 : sa.SA_MSG_QUEUE_CREATE
  const { rc } = await sa.saMsgQueueOpen(msgHandle!, 'queue', attributes, flags)
  process.stdout.write(`open ${rc}, finalize ${(await sa.saMsgFinalize(msgHandle!)).rc}\n`)
}
