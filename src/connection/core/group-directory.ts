// Lists the process groups of the cluster and their members, as known to the local node (spec: services 2.4, 2.9). In:
// queries. Out: a snapshot of group names or members.

import { CsError } from '../../base/cs-errors.js'
import {
  CpgRequest,
  iterationHandleRequest,
  iterationRequest,
  membershipRequest,
  readIterationEntry,
  readIterationHandle,
  readMembership,
} from '../../base/wire/cpg-ipc.js'
import { readText, textBytes } from '../../base/wire/text.js'
import { ITERATIONS_MAX } from '../../engine/services/cpg/library.js'
import { CPG_MAX_NAME_LENGTH } from '../../engine/services/cpg/types.js'
import { ClusterError, callError } from './errors.js'
import type { GroupMember, Member } from './events.js'
import { toMember } from './events.js'
import { type ServiceAccess, ServiceClient } from './service-client.js'
import { checkText } from './validation/arguments.js'

/** The iteration types of the CPG service: group names only, or all members. */
const Iteration = { NAMES: 1, ALL: 3 } as const

const ITERATIONS_LIMIT = { [CsError.NO_RESOURCES]: `this client has reached its limit of ${ITERATIONS_MAX} iterations` }

export class GroupDirectory {
  readonly #client: ServiceClient

  constructor(access: ServiceAccess) {
    this.#client = new ServiceClient('cpg', access)
  }

  /** Connects now instead of at the first call. Rejects with ConnectionError. */
  connect(): Promise<void> {
    return this.#client.open()
  }

  async groups(): Promise<readonly string[]> {
    return (await this.#iterate(Iteration.NAMES)).map(({ group }) => group)
  }

  processes(): Promise<readonly GroupMember[]> {
    return this.#iterate(Iteration.ALL)
  }

  async members(group: string): Promise<readonly Member[]> {
    checkText('name', group)
    const name = textBytes(group)
    if (name.length > CPG_MAX_NAME_LENGTH) {
      const limit = `a group name may have at most ${CPG_MAX_NAME_LENGTH} bytes, not ${name.length}`
      throw callError(CsError.NAME_TOO_LONG, `the members of '${group}'`, limit)
    }
    return readMembership(await this.#client.call(`the members of '${group}'`, membershipRequest(name))).map(toMember)
  }

  close(error?: ClusterError): void {
    this.#client.close(error)
  }

  async #iterate(type: number): Promise<GroupMember[]> {
    const what = 'iterating over groups'
    const request = iterationRequest(new Uint8Array(0), type)
    const call = this.#client.pinned()
    const handle = readIterationHandle(await call(what, request, ITERATIONS_LIMIT))
    const found: GroupMember[] = []
    try {
      const next = iterationHandleRequest(CpgRequest.iterationNext, handle)
      for (;;) {
        const entry = readIterationEntry(await call(what, next))
        if (entry === undefined) throw callError(CsError.MESSAGE_ERROR, what)
        const { group, nodeId, pid } = entry
        found.push({ group: readText(group, 0, group.length), nodeId, pid })
      }
    } catch (error) {
      if (!(error instanceof ClusterError) || error.number !== CsError.NO_SECTIONS) throw error
    } finally {
      await call(what, iterationHandleRequest(CpgRequest.iterationFinalize, handle)).catch(() => {})
    }
    return found
  }
}
