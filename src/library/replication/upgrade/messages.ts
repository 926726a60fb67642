// Messages that replicas exchange while older replicas are in their group, or have just left. Older replicas ignore
// them, like all messages of version 2 (../consensus/messages.ts, ../consensus/confirmed/messages.ts). Little-endian.
//
//   +0 'R' 'M' | +2 version | +3 type | +4 incarnation u32
//
//   PRESENT   96  flags u32 (1 log)
//   HAND_OVER 97  flags u32 (1 order), members (count u32, then node and process, u32 each)

import { FieldReader, FieldWriter } from '../../codecs/fields.js'
import type { Member } from '../../core/events.js'
import { ViewMessage } from '../consensus/confirmed/messages.js'
import { decodeGroupMessage, GroupMessage, MESSAGE_PREFIX } from '../consensus/messages.js'

const MEMBER_BYTES = 8

export const UpgradeMessage = { PRESENT: 96, HAND_OVER: 97 } as const

/** The sender supports version 2. It runs the optimistic algorithm, unless it has a log. */
export interface PresentMessage {
  readonly type: typeof UpgradeMessage.PRESENT
  readonly incarnation: number
  readonly hasLog: boolean
}

/** All replicas switch at this position in the order, if the members are still these. */
export interface HandOverMessage {
  readonly type: typeof UpgradeMessage.HAND_OVER
  readonly incarnation: number
  /** Forced by an administrator, even if nodes are missing. */
  readonly isRecoveryForced: boolean
  readonly members: readonly Member[]
}

export function encodeUpgradeMessage(message: PresentMessage | HandOverMessage): Uint8Array {
  const fields = new FieldWriter()
  fields.u32(MESSAGE_PREFIX | (message.type << 24))
  fields.u32(message.incarnation)
  if (message.type === UpgradeMessage.PRESENT) fields.u32(message.hasLog ? 1 : 0)
  else {
    fields.u32(message.isRecoveryForced ? 1 : 0)
    fields.list(message.members, ({ nodeId, pid }) => {
      fields.u32(nodeId)
      fields.u32(pid)
    })
  }
  return fields.finish()
}

/** Decodes a HAND_OVER message. Returns undefined for anything else. */
export function decodeHandOver(bytes: Uint8Array): HandOverMessage | undefined {
  const fields = new FieldReader(bytes)
  if (fields.u32() !== (MESSAGE_PREFIX | (UpgradeMessage.HAND_OVER << 24))) return undefined
  const message = {
    type: UpgradeMessage.HAND_OVER,
    incarnation: fields.u32(),
    isRecoveryForced: fields.u32() !== 0,
    members: fields.list(MEMBER_BYTES, () => ({ nodeId: fields.u32(), pid: fields.u32() })),
  }
  return fields.isWhole ? message : undefined
}

/** The protocol version of a replica message; 0 for any other message. */
export function versionOf(bytes: Uint8Array): number {
  return bytes.length >= 8 && bytes[0] === 0x52 && bytes[1] === 0x4d ? bytes[2]! : 0
}

/**
 * True if the message may reveal its sender's protocol version to the upgrade logic; false for ordinary log traffic.
 */
export function concernsUpgrade(bytes: Uint8Array): boolean {
  if (versionOf(bytes) !== 2) return true
  const type = bytes[3]!
  return type >= UpgradeMessage.PRESENT || type === GroupMessage.STATUS || type === ViewMessage.HELLO
}

export function isStateChunk(bytes: Uint8Array): boolean {
  return bytes[3] === GroupMessage.CHUNK && versionOf(bytes) === 2
}

/** True if the sender of this message has a log, or has seen one start. */
export function showsLog(bytes: Uint8Array): boolean {
  if (bytes[3] === UpgradeMessage.PRESENT) return bytes[8] === 1
  const message = decodeGroupMessage(bytes)
  if (message?.type === GroupMessage.RELEASE || message?.type === GroupMessage.DISK) return false
  if (message?.type !== GroupMessage.STATUS) return message !== undefined && message.type !== GroupMessage.LEAVE
  return message.remembers || message.sawBeginning || message.point.length > 0
}
