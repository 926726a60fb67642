// A checkpoint whose writes were pipelined, so that they share a command. It needs feature level 6, and the call
// protocol of a coordination server with `checkpoint.pipelining`.

import assert from 'node:assert/strict'
import { CallClient } from '../../../src/connection/call-protocol/client.js'
import { SA_AIS_OK, SA_CKPT_CHECKPOINT_CREATE, SA_CKPT_WR_ACTIVE_REPLICA, SA_TIME_END } from '../../../src/sa.js'

const TEXT = 'pipelined'
const READ_AND_WRITE = 3
const sectionId = new Uint8Array()

type Call = (name: string, args?: object) => Promise<Record<string, unknown>>

async function withCheckpoint(socket: string, creation: object, use: (call: Call) => Promise<void>): Promise<void> {
  const client = new CallClient(socket)
  const call: Call = async (name, args) => {
    const result = await client.call<Record<string, unknown>>(name, args)
    assert.equal(result.rc, SA_AIS_OK, name)
    return result
  }
  try {
    await client.call('sa.allowPipelinedWrites')
    const version = { releaseCode: 'B', majorVersion: 1, minorVersion: 1 }
    const { ckptHandle, pipelinesWrites } = await call('saCkptInitialize', { version })
    assert.ok(pipelinesWrites)
    const opening = { ckptHandle, checkpointName: TEXT, checkpointOpenFlags: READ_AND_WRITE, ...creation }
    const { checkpointHandle } = await call('saCkptCheckpointOpen', opening)
    await use((name, args) => call(name, { checkpointHandle, ...args }))
    await call('saCkptFinalize', { ckptHandle })
  } finally {
    client.close()
  }
}

export function writePipelined(socket: string): Promise<void> {
  const sizes = { checkpointSize: 100, maxSections: 1, maxSectionSize: 100, maxSectionIdSize: 1 }
  const creation = {
    checkpointCreationAttributes: {
      ...sizes,
      creationFlags: SA_CKPT_WR_ACTIVE_REPLICA,
      retentionDuration: SA_TIME_END,
    },
    checkpointOpenFlags: READ_AND_WRITE | SA_CKPT_CHECKPOINT_CREATE,
  }
  return withCheckpoint(socket, creation, async call => {
    const ioVectors = [...TEXT].map((letter, dataOffset) => [
      { sectionId, dataOffset, dataBuffer: Buffer.from(letter) },
    ])
    await Promise.all(ioVectors.map(ioVector => call('saCkptCheckpointWrite', { ioVector })))
  })
}

export function checkPipelined(socket: string): Promise<void> {
  return withCheckpoint(socket, {}, async call => {
    const { ioVector } = await call('saCkptCheckpointRead', { ioVector: [{ sectionId }] })
    assert.equal(`${Buffer.from((ioVector as { dataBuffer: Uint8Array }[])[0]!.dataBuffer)}`, TEXT)
  })
}
