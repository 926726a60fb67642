// The list of nodes that run SA Forum services of openais (spec: legacy 8.4), in its two encodings: text for cmap and
// the state directory, and the messages that corosync-ts nodes exchange. Does not decide who is on the list.

import { readU32, writeU32 } from './cursor.js'
import { messageId, SERVICE_HEADER_LENGTH, writeServiceHeader } from './service.js'

/** The list as text. These keys exist only on rings of 1.4. */
export const OPENAIS_NODES_KEY = 'runtime.openais.nodes'
/** 1 while the list may lack members of the new ring. */
export const OPENAIS_SYNCHRONISING_KEY = 'runtime.openais.synchronising'
export const OPENAIS_FORGET_KEY = 'runtime.openais.forget'

/** The services that have cluster-wide state. Each bit's position is the service's number on the wire. */
export const OpenaisService = { ckpt: 1 << 3, evt: 1 << 4, lck: 1 << 5, msg: 1 << 6 } as const
export type OpenaisServiceName = keyof typeof OpenaisService
const NAMES = Object.keys(OpenaisService) as OpenaisServiceName[]
export const ALL_OPENAIS_SERVICES = bitsOf(NAMES)

/** The OpenaisService bits of each node id. */
export type OpenaisNodes = Map<number, number>

/** C daemons have no service of this number, and drop its messages silently. */
const SERVICE = 62
export const OpenaisNodesMessage = { known: messageId(SERVICE, 0), forget: messageId(SERVICE, 1) } as const
// Both messages:  0 header of 1.4 | 16 entries: node id u32, services u32
const ENTRY_LENGTH = 8

function bitsOf(names: readonly OpenaisServiceName[]): number {
  return names.reduce((bits, name) => bits | OpenaisService[name], 0)
}

export function openaisServicesText(services: number): string {
  return NAMES.filter(name => services & OpenaisService[name]).join(',')
}

export function openaisForgetCommand(nodeId: number | string): string {
  return `corosync-cmapctl -s ${OPENAIS_FORGET_KEY} u32 ${nodeId}`
}

/** Example: `2:ckpt,lck 3:ckpt`, or `none`. */
export function openaisNodesText(nodes: OpenaisNodes): string {
  const sorted = [...nodes].sort(([a], [b]) => a - b)
  return sorted.map(([nodeId, services]) => `${nodeId}:${openaisServicesText(services)}`).join(' ') || 'none'
}

/** Throws if the text is malformed. */
export function parseOpenaisNodes(text: string): OpenaisNodes {
  const nodes: OpenaisNodes = new Map()
  for (const [, nodeId, names = ''] of text.matchAll(/(\d+):(\S+)/g))
    nodes.set(Number(nodeId) >>> 0, bitsOf(names.split(',') as OpenaisServiceName[]))
  if (openaisNodesText(nodes) !== text) throw new Error('the list is malformed')
  return nodes
}

export function writeOpenaisNodes(id: number, nodes: OpenaisNodes, little: boolean): Uint8Array {
  const buf = new Uint8Array(SERVICE_HEADER_LENGTH + nodes.size * ENTRY_LENGTH)
  writeServiceHeader(buf, 0, buf.length, id, little)
  for (const [i, word] of [...nodes].flat().entries()) writeU32(buf, SERVICE_HEADER_LENGTH + 4 * i, word, little)
  return buf
}

export function readOpenaisNodes(buf: Uint8Array, off: number, len: number, little: boolean): OpenaisNodes {
  const nodes: OpenaisNodes = new Map()
  for (let at = off + SERVICE_HEADER_LENGTH; at + ENTRY_LENGTH <= off + len; at += ENTRY_LENGTH)
    nodes.set(readU32(buf, at, little), readU32(buf, at + 4, little) & ALL_OPENAIS_SERVICES)
  return nodes
}
