// The inputs of a replica's process. Equal inputs are one object with a small id, so that a state of the cluster
// consists of numbers.

import { earlyKindOf } from '../../../../src/base/wire/cpg-safety-ipc.js'
import type { HostReport } from '../../../../src/base/wire/host-report.js'
import type { Member } from '../../../../src/connection/core/events.js'
import {
  decodeViewMessage,
  type RingId,
  ViewMessage,
} from '../../../../src/replication/consensus/confirmed/messages.js'
import type { StoredStateFacts } from '../../../../src/replication/consensus/context.js'
import { decodeGroupMessage, GroupMessage } from '../../../../src/replication/consensus/messages.js'
import type { Term } from '../../../../src/replication/consensus/term.js'

/** The settings with which a process starts, where they differ from those of its mode. */
export interface Launch {
  /** The highest feature level of its release, and the operator's hold. */
  readonly level?: number | undefined
  readonly hold?: number | undefined
  /** `none`: the process leaves the disk of its node alone. */
  readonly directory?: 'none' | 'unsynced' | undefined
  /** Its node list. */
  readonly nodes?: readonly number[]
  /** What the marker of its host says. */
  readonly marker?: StoredStateFacts
}

/** What may happen to the directory of a stopped replica; see disk.ts. */
export type DiskChange = 'swap' | 'replace' | 'damage batch' | 'damage files' | 'restore' | 'copy' | 'put back'

type Event =
  | { readonly kind: 'message'; readonly from: Member; readonly bytes: Uint8Array; readonly isRecord: boolean }
  | { readonly kind: 'members'; readonly members: readonly Member[] }
  | {
      readonly kind: 'ring'
      readonly members: readonly Member[]
      readonly ring: RingId
      readonly nodes: readonly number[]
    }
  | { readonly kind: 'uncertain'; readonly nodes: readonly number[] }
  | { readonly kind: 'quorum'; readonly ringSeq: number; readonly isQuorate: boolean }
  | { readonly kind: 'start'; readonly release: number; readonly launch?: Launch | undefined }
  | { readonly kind: 'disk change'; readonly change: DiskChange }
  | { readonly kind: 'stats'; readonly hosts: Readonly<Record<number, HostReport>> }
  | { readonly kind: 'write'; readonly command: string }
  | { readonly kind: 'voter'; readonly nodeId: number; readonly isVoter: boolean }
  | { readonly kind: 'torn' | 'send' | 'promise' | 'disk' | 'timeout' | 'report timeout' | 'tick' | 'read' }
  | { readonly kind: 'depart' | 'overflow' | 'recover' | 'kill' | 'disk error' | 'flush' | 'probe' }
  | {
      readonly kind: 'disk stall' | 'disk failure' | 'disk hang' | 'disk repair' | 'await flush' | 'finalize' | 'pause'
    }

export type Input = Event & { readonly id: number }
export type Message = Extract<Input, { kind: 'message' }>

const inputs = new Map<string, Input>()

function intern(key: string, make: () => Event): Input {
  let input = inputs.get(key)
  if (input === undefined) {
    input = { ...make(), id: inputs.size + 1 }
    inputs.set(key, input)
  }
  return input
}

export function inputOf(event: Exclude<Event, { kind: 'message' }>): Input {
  return intern(JSON.stringify(event), () => event)
}

export function messageOf(from: Member, bytes: Uint8Array): Message {
  const key = `${from.nodeId} ${from.pid} ${Buffer.from(bytes).toString('latin1')}`
  const isRecord = earlyKindOf(bytes, 0, bytes.length) === 'record'
  return intern(key, () => ({ kind: 'message', from, bytes: new Uint8Array(bytes), isRecord })) as Message
}

export const TORN = inputOf({ kind: 'torn' })
export const SEND = inputOf({ kind: 'send' })
export const PROMISE = inputOf({ kind: 'promise' })
export const DISK = inputOf({ kind: 'disk' })
export const TIMEOUT = inputOf({ kind: 'timeout' })
export const REPORT_TIMEOUT = inputOf({ kind: 'report timeout' })
export const TICK = inputOf({ kind: 'tick' })
export const READ = inputOf({ kind: 'read' })
export const DEPART = inputOf({ kind: 'depart' })
export const OVERFLOW = inputOf({ kind: 'overflow' })
export const RECOVER = inputOf({ kind: 'recover' })
export const KILL = inputOf({ kind: 'kill' })

const TYPE_NAMES = new Map<number | undefined, string>(
  Object.entries({ ...GroupMessage, ...ViewMessage }).map(([name, type]) => [type, name]),
)

export function typeOf({ bytes, isRecord }: Message): string {
  return isRecord ? 'COMMAND' : (TYPE_NAMES.get(bytes[3]) ?? `type ${bytes[3]}`)
}

/** The number of the Totem ring in which a term has opened. */
export function ringSeqOf({ seq }: Term): number {
  return Math.floor(seq / 2 ** 20)
}

export function termText(term: Term): string {
  const { era, seq, nodeId, round } = term
  return `${era}/${ringSeqOf(term)}.${seq % 2 ** 20}/${nodeId}/${round}`
}

function describeMessage(message: Message): string {
  const view = decodeViewMessage(message.bytes)
  const nodesOf = (members: readonly Member[]) => members.map(({ nodeId }) => nodeId).join(' ')
  if (view?.type === ViewMessage.VIEW)
    return `VIEW(${view.number}, ${view.extended.number === 0 ? 'new' : 'extended'}: ${nodesOf(view.members)})`
  const decoded = decodeGroupMessage(message.bytes)
  if (decoded === undefined) return typeOf(message)
  const details = [termText(decoded.term)]
  if ('point' in decoded) details.push(`log ${decoded.point.length}`)
  if (decoded.type === GroupMessage.OPEN) details.push(`holders ${nodesOf(decoded.holders)}`)
  if ('length' in decoded) details.push(`${decoded.length}`)
  if (decoded.type === GroupMessage.STATUS)
    details.push(...Object.entries(decoded).flatMap(([name, value]) => (value === true ? [name] : [])))
  return `${typeOf(message)}(${details.join(', ')})`
}

export function describeInput(input: Input): string {
  if (input.kind === 'message') return describeMessage(input)
  const { id: _, kind, ...fields } = input
  return Object.keys(fields).length === 0 ? kind : `${kind} ${JSON.stringify(fields).replaceAll('"', '')}`
}
