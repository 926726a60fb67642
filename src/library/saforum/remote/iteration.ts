// A section iteration on the coordination server, for both ends. Each call needs a linearizable read, so the client
// fetches descriptors in batches. As in ckpt/session.ts, only calls in one turn of the event loop share a read.

import type { CallMessage } from '../../calls/messages.js'
import type { SaReply } from '../calls/connection.js'
import { saCkptSectionIterationNext } from '../ckpt/api.js'
import { SECTION_ITERATIONS, type SectionIteration } from '../ckpt/session.js'
import type { SaCkptSectionDescriptorT, SaCkptSectionIdT } from '../ckpt/types.js'
import { SA_AIS_ERR_BAD_HANDLE, SA_AIS_OK } from '../common/ais.js'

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
export async function listSections(handle: bigint, from: number, limit: number): Promise<SaReply> {
  const iteration = SECTION_ITERATIONS.find(handle)
  if (iteration === undefined) return { rc: SA_AIS_ERR_BAD_HANDLE }
  const ids = IDS.get(iteration) ?? [...{ [Symbol.iterator]: () => iteration.sections }]
  IDS.set(iteration, ids)
  let position = from
  function* rest(): Generator<SaCkptSectionIdT> {
    while (ids[position] !== undefined) yield ids[position++]!
  }
  const cursor = SECTION_ITERATIONS.add({ ...iteration, sections: rest() })
  const sections: ListedSection[] = []
  let bytes = 0
  try {
    do {
      const { rc, sectionDescriptor } = await saCkptSectionIterationNext(cursor)
      if (sectionDescriptor === undefined) return { rc: sections.length > 0 ? SA_AIS_OK : rc, sections }
      sections.push({ sectionDescriptor, position })
      bytes += sectionDescriptor.sectionId.length
    } while (sections.length < Math.min(limit, BATCH_MAX) && bytes < BATCH_ID_BYTES_MAX)
    return { rc: SA_AIS_OK, sections }
  } finally {
    SECTION_ITERATIONS.delete(cursor)
  }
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
