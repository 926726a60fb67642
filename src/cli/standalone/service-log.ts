// Makes the log of corosync-node state an event once, although each of the nine services reports it. In: log messages,
// which quote the group of their service. Out: one line for each event, with the services that it concerns.

import { traitsOf } from '../../base/service-traits.js'
import { servicesInWords } from '../../coordination/service/service-status.js'
import { SHARED_GROUP_PREFIX } from '../../engine/services/cpg/shared-groups.js'

/** The services report one event within this time. */
export const GATHER_MS = 500
/** Only after the words that introduce a group, so that a path with such a name stays as it is. */
const GROUP = new RegExp(`(?<=\\b(?:replicas?|of|group|state|to|join) )'${SHARED_GROUP_PREFIX}([a-z ]+)'`)
/** Reports of waiting and continuing, which mean nothing for a service without data. */
const PROGRESS = /^The replicas '[^']+' (wait\b|continue\.|continue from their directories)/

interface Gathered {
  readonly level: string
  readonly message: string
  readonly services: Set<string>
}

export class ServiceLog {
  readonly #print: (level: string, message: string) => void
  readonly #isUsed: (service: string) => boolean
  readonly #gathered = new Map<string, Gathered>()
  #timer: NodeJS.Timeout | undefined

  constructor(print: (level: string, message: string) => void, isUsed: (service: string) => boolean) {
    this.#print = print
    this.#isUsed = isUsed
  }

  write(level: string, message: string): void {
    const service = GROUP.exec(message)?.[1]
    if (service === undefined) {
      this.flush()
      this.#print(level, message)
      return
    }
    if (!traitsOf(service).hasSessions && PROGRESS.test(message) && !this.#isUsed(service)) return
    const key = `${level} ${message.replace(GROUP, '')}`
    if (!this.#gathered.has(key)) this.#gathered.set(key, { level, message, services: new Set() })
    this.#gathered.get(key)!.services.add(service)
    this.#timer ??= setTimeout(() => this.flush(), GATHER_MS)
  }

  /** Prints what has been gathered. Call it before the process exits. */
  flush(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    for (const { level, message, services } of this.#gathered.values())
      this.#print(level, message.replace(GROUP, `of ${servicesInWords([...services].sort())}`))
    this.#gathered.clear()
  }
}
