// The messages that embedded nodes exchange outside the ring (docs/internals/replication/node-list.md). A node needs
// them because it cannot enter a ring without knowing all its members.

import {
  type Decoded,
  FLAG,
  listOf,
  optional,
  recordOf,
  TEXT,
  U32,
  U53,
  variantOf,
} from '../../connection/codecs/codecs.js'
import { REPORT } from './disks.js'
import { LIST_ID, LIST_RECORD } from './node-list.js'

const SENDER = {
  clusterName: TEXT,
  nodeId: U32,
  /** The id of the sender's list. */
  id: LIST_ID,
}

export const MEMBERSHIP_MESSAGE = variantOf({
  hello: [
    1,
    recordOf({
      ...SENDER,
      isReply: FLAG,
      /** The numeric addresses of the sender, and of the nodes that it is in contact with. See also disks.ts. */
      addresses: listOf(recordOf({ nodeId: U32, address: TEXT })),
      /** Present if the receiver is known to have an older list. */
      list: optional(LIST_RECORD),
    }),
  ],
  /** The reply of a node with a majority to a node that is not in its list. */
  excluded: [2, recordOf({ ...SENDER, target: U32, wasRemoved: FLAG })],
  join: [
    3,
    recordOf({
      /** Random; the reply repeats it. It ends in `WITH_STATE` if the node has a stored state, or never has one. */
      request: TEXT,
      clusterId: TEXT,
      /** 0 if the cluster is to choose one. */
      nodeId: U32,
      address: TEXT,
      name: optional(TEXT),
      sharedState: FLAG,
      rejoin: FLAG,
      /** The version from the last `wait`. A request changes only that list, so a replayed one has no effect. */
      version: optional(U53),
    }),
  ],
  /** `settings` is the description of the cluster without its nodes, as JSON. */
  welcome: [4, recordOf({ request: TEXT, nodeId: U32, settings: TEXT, list: LIST_RECORD })],
  wait: [5, recordOf({ request: TEXT, version: optional(U53), reason: TEXT })],
  refused: [6, recordOf({ request: TEXT, wasRemoved: FLAG, nodeId: U32, reason: TEXT })],
  /** The reply to an empty disk at an address that is retired for its id. Releases up to 0.4.0 drop it. */
  retired: [
    7,
    recordOf({
      ...SENDER,
      target: U32,
      address: TEXT,
      /** The disk (0 if none) and the list version of the greeting, so that a late reply stops no other disk. */
      disk: U53,
      version: U53,
    }),
  ],
  /** `subject` is the node whose disk is in question, or 0 to ask only for the keys. See inquiries.ts. */
  inquiry: [16, recordOf({ request: TEXT, subject: U32 })],
  standing: [
    17,
    recordOf({
      request: TEXT,
      nodeId: U32,
      /** The fingerprints of the sender's ring keys. */
      keys: listOf(TEXT),
      /** True if a majority has confirmed the other fields after the inquiry arrived. */
      isCurrent: FLAG,
      id: LIST_ID,
      isListed: FLAG,
      report: optional(REPORT),
    }),
  ],
})

/** A disk has no cluster id until the list changes, so an empty `clusterId` does not show that it is empty. */
export const WITH_STATE = '+state'

export type MembershipMessage = Decoded<typeof MEMBERSHIP_MESSAGE>
export type MessageOfKind<Kind extends MembershipMessage['kind']> = Extract<MembershipMessage, { kind: Kind }>
