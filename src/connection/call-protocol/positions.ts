// How far a client has seen each service's log (spec: sessions 6). The server adds positions to its replies, and the
// client asks its next server whether they still exist. Must not know what a position means.

export type Positions = Readonly<Record<string, string>>

/** With more connections in a row that end before they reply, the oldest positions go unchecked. */
const UNCHECKED_MAX = 16

/** The server's end, for one connection. */
export class SentPositions {
  readonly #sources: { readonly service: string; readonly read: () => string | undefined; sent?: string }[] = []

  /** The first source of a service stays: a client compares positions only between connections. */
  follow(service: string, read: () => string | undefined): void {
    if (!this.#sources.some(source => source.service === service)) this.#sources.push({ service, read })
  }

  /** The positions that have changed since the last call. */
  take(): Positions | undefined {
    let changed: Record<string, string> | undefined
    for (const source of this.#sources) {
      const position = source.read()
      if (position === undefined || position === source.sent) continue
      source.sent = position
      changed ??= {}
      changed[source.service] = position
    }
    return changed
  }
}

interface PositionConnection {
  onPositions: (positions: Positions) => void
  call<Result>(call: string, args: object): Promise<Result>
}

interface Seen {
  readonly connection: PositionConnection
  latest: string
  /** The last positions of earlier connections. */
  unchecked: readonly string[]
}

/** The client's end, across connections. */
export class SeenPositions {
  readonly #services = new Map<string, Seen>()

  follow(connection: PositionConnection, lost: (service: string, message: string) => void): void {
    connection.onPositions = positions => {
      for (const service in positions) {
        const latest = positions[service]!
        const before = this.#services.get(service)
        if (before?.connection === connection) {
          before.latest = latest
          continue
        }
        const earlier = new Set(before?.unchecked.concat(before.latest))
        const seen = { connection, latest, unchecked: [...earlier].slice(-UNCHECKED_MAX) }
        this.#services.set(service, seen)
        const message = `The service '${service}' has lost writes that this client has seen. A node may still have them: back it up before you discard its state.`
        isLost(service, seen).then(is => is && lost(service, message))
      }
    }
  }
}

async function isLost(service: string, seen: Seen): Promise<boolean> {
  const check = (position: string): Promise<{ readonly isLost: boolean }> =>
    seen.connection.call('service.checkPosition', { service, position })
  try {
    const replies = await Promise.all(seen.unchecked.map(check))
    seen.unchecked = []
    return replies.some(reply => reply.isLost)
  } catch {
    // The next connection asks again.
    return false
  }
}
