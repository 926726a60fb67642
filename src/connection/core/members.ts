// Helpers for comparing group members. Two members are equal if their node ids and process ids are equal.

import type { Member } from './events.js'

/** A string that identifies the member, for use as a key in maps and sets. */
export function keyOf({ nodeId, pid }: Member): string {
  return `${nodeId}:${pid}`
}

export function sameMember(a: Member, b: Member): boolean {
  return a.nodeId === b.nodeId && a.pid === b.pid
}

export function sameMemberList(a: readonly Member[], b: readonly Member[]): boolean {
  return a.length === b.length && a.every((member, i) => sameMember(member, b[i]!))
}

export function includesMember(members: readonly Member[], wanted: Member): boolean {
  return members.some(member => sameMember(member, wanted))
}

/** Formats node ids for a message: `node 1`, or `nodes 1 2`. */
export function nodesInWords(nodes: readonly number[]): string {
  return `node${nodes.length === 1 ? '' : 's'} ${nodes.join(' ')}`
}
