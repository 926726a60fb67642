// Decides from a greeting whether its sender belongs to this node's cluster, as far as their names tell. In: greetings
// and this node's disk report. Out: a verdict, and the listed nodes whose addresses another cluster has taken.
//
// If only one of two nodes has a name, neither may have another disk than the other's log records. Otherwise a test
// node without a name could become the recorded disk of 3, and the real one would be refused.

import { escapeControls } from '../../base/printable.js'
import { type DiskReport, NO_NODE, recordedDisk, reportIn } from './disks.js'
import type { MessageOfKind } from './messages.js'

type Hello = MessageOfKind<'hello'>
/** They are not digits of base64, which tells these entries of a greeting from the report of the disk. */
const JOINED = '='
const RUN = '#'

/** `guest`: one of the two nodes has no name, and they may share a ring. `unknown`: the greeting cannot tell. */
export type NameVerdict = 'same' | 'guest' | 'other' | 'unknown'

export class ClusterNames {
  readonly #nodeId: number
  readonly #own: string
  readonly #run: string
  /** The name of the first ring that this node has joined without one. It stays, so that it links no two clusters. */
  #joined = ''

  constructor(nodeId: number, clusterName: string, run = '') {
    this.#nodeId = nodeId
    this.#own = clusterName
    this.#run = run
  }

  /** The entries that this node adds to the `addresses` of its greetings. Older releases skip them. */
  get entries(): Hello['addresses'] {
    const entry = (mark: string, text: string): Hello['addresses'] =>
      text === '' ? [] : [{ nodeId: NO_NODE, address: `${mark}${text}` }]
    return [...entry(RUN, this.#run), ...entry(JOINED, this.#joined)]
  }

  /** `own` is 'opening' while this node reads its disk. */
  verdictOn(hello: Hello, own: DiskReport | 'opening' | undefined): NameVerdict {
    const [ours, theirs] = [this.#own || this.#joined, nameIn(hello)]
    if (ours !== '' && theirs !== '' && ours !== theirs) return 'other'
    if (hello.clusterName === this.#own) return 'same'
    // A node announces its own address only when it has read its disk.
    if (own === 'opening' || !hello.addresses.some(({ nodeId }) => nodeId === hello.nodeId)) return 'unknown'
    const other = reportIn(hello)
    // A member without a name accepts a new disk of the cluster that it has joined. Its own disk is always checked.
    const areTheyNew = (this.#own !== '' || ours === '') && replaces(hello.nodeId, other, own)
    const areWeNew = (this.#own === '' || theirs === '') && replaces(this.#nodeId, own, other)
    return areTheyNew || areWeNew ? 'other' : 'guest'
  }

  /** Call this for a listed sender with the verdict `guest`. */
  shareRingWith({ clusterName }: Hello): void {
    if (this.#own === '') this.#joined = clusterName
  }

  /** Completes "node 2 ...", for a sender with the verdict `other`. */
  difference(hello: Hello): string {
    const [ours, theirs] = [this.#own || this.#joined, nameIn(hello)]
    const text = (name: string): string =>
      name === '' ? 'no clusterName' : `the clusterName '${escapeControls(name)}'`
    if (ours !== '' && theirs !== '' && ours !== theirs) return `has ${text(theirs)}, but this node has ${text(ours)}`
    return `has ${text(hello.clusterName)}, but this node has ${text(this.#own)} and another state`
  }
}

/** Undefined for releases up to 0.5.0, which do not stop because of a name. */
export function runIn(hello: Hello): string | undefined {
  return entryIn(hello, RUN)
}

function nameIn(hello: Hello): string {
  return hello.clusterName || (entryIn(hello, JOINED) ?? '')
}

function entryIn({ addresses }: Hello, mark: string): string | undefined {
  return addresses.find(({ nodeId, address }) => nodeId === NO_NODE && address.startsWith(mark))?.address.slice(1)
}

/** True if the log of another node records a disk for this node, and the node does not have that one. */
function replaces(nodeId: number, report: DiskReport | undefined, log: DiskReport | undefined): boolean {
  const recorded = recordedDisk(log, nodeId)
  return recorded !== undefined && recorded !== report?.disk
}
