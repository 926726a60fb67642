// A section iteration on the coordination server, for both ends. Each call needs a linearizable read, so the client
// fetches descriptors in batches. As in ckpt/session.ts, only calls in one turn of the event loop share a read.

import type { CallMessage } from '../../connection/call-protocol/messages.js'
import { SECTION_ITERATIONS, type SectionIteration, sectionDescriptorOf } from '../ckpt/session.js'
import type { SaCkptSectionDescriptorT, SaCkptSectionIdT } from '../ckpt/types.js'
import { SA_AIS_ERR_NO_SECTIONS, SA_AIS_OK } from '../common/ais.js'
import { resultOf, SaError } from '../common/session.js'
import type { SaReply } from '../server-functions/connection.js'

/** Bounds a reply, and the time for which the server is busy with it. */
const BATCH_MAX = 1024
const BATCH_ID_BYTES_MAX = 1 << 20
/** A batch is this many times as large as the used part of the previous one. */
const GROWTH = 8

interface ListedSection {
  readonly sectionDescriptor: SaCkptSectionDescriptorT
  /** Where the iteration continues after this section. */
  readonly position: number
}

const IDS = new WeakMap<SectionIteration, readonly SaCkptSectionIdT[]>()

/** The server's end. Returns at least one section, or an error. */
export function listSections(handle: bigint, from: number, limit: number): Promise<SaReply> {
  return resultOf(async () => {
    const iteration = SECTION_ITERATIONS.get(handle)
    const { opened } = iteration
    const ids = IDS.get(iteration) ?? [...{ [Symbol.iterator]: () => iteration.sections }]
    IDS.set(iteration, ids)
    const recent = await opened.recent()
    const turn = opened.session.client?.turnFor(BATCH_ID_BYTES_MAX)
    const checkpoint = turn === undefined ? recent : await turn.then(() => opened.known())
    const sections: ListedSection[] = []
    let bytes = 0
    for (let position = from; ids[position] !== undefined; ) {
      const section = checkpoint.sections.find(ids[position++]!)
      if (section === undefined) continue
      sections.push({ sectionDescriptor: sectionDescriptorOf(section), position })
      bytes += section.id.length
      if (sections.length >= Math.min(limit, BATCH_MAX) || bytes >= BATCH_ID_BYTES_MAX) break
    }
    if (sections.length === 0) throw new SaError(SA_AIS_ERR_NO_SECTIONS)
    return { sections }
  })
}

export class RemoteIteration {
  readonly checkpointHandle: unknown
  readonly #list: (args: CallMessage) => Promise<SaReply>
  #batch: ListedSection[] = []
  #used = 1
  #position = 0
  #fetching: Promise<number> | undefined

  constructor(checkpointHandle: unknown, list: (args: CallMessage) => Promise<SaReply>) {
    this.checkpointHandle = checkpointHandle
    this.#list = list
  }

  async next(): Promise<SaReply> {
    while (this.#batch.length === 0) {
      this.#fetching ??= this.#fetch()
      const rc = await this.#fetching
      if (rc !== SA_AIS_OK) return { rc }
    }
    const { sectionDescriptor, position } = this.#batch.shift()!
    this.#position = position
    this.#used++
    return { rc: SA_AIS_OK, sectionDescriptor }
  }

  async #fetch(): Promise<number> {
    const { rc, sections = [] } = await this.#list({ position: this.#position, limit: this.#used * GROWTH })
    this.#fetching = undefined
    this.#used = 0
    this.#batch = sections as ListedSection[]
    setImmediate(() => this.#batch.splice(0))
    return rc
  }
}
