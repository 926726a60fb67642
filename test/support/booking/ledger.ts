// What the customers of the booking service were told. In: replies, events and owners. Out: the violations.

export interface Request {
  readonly id: string
  readonly seat: string
  readonly user: string
}

export class Ledger {
  readonly violations: string[] = []
  /** The request that was acknowledged for each seat. */
  readonly booked = new Map<string, Request>()
  /** Every seat for which a request got its final reply. */
  readonly seats = new Set<string>()
  readonly #announced = new Map<string, string>()

  replied(request: Request, reply: string, allowed: readonly string[]): void {
    const { seat, user, id } = request
    this.seats.add(seat)
    if (!allowed.includes(reply))
      this.violations.push(`${user} got '${reply}' for ${seat}, not ${allowed.join(' or ')}`)
    if (reply !== 'booked') return
    const earlier = this.booked.get(seat) ?? request
    if (earlier.id !== id) this.violations.push(`${seat} was sold to ${earlier.user} and to ${user}`)
    this.booked.set(seat, earlier)
  }

  /** Returns the receiver for the events of one connection. */
  subscribe(): (seat: string, user: string) => void {
    const seen = new Set<string>()
    return (seat, user) => {
      if (seen.has(seat)) this.violations.push(`the booking of ${seat} was applied twice`)
      if ((this.#announced.get(seat) ?? user) !== user) this.violations.push(`${seat} was announced for two users`)
      seen.add(seat)
      this.#announced.set(seat, user)
    }
  }

  /** Call it while no request is in flight. `owner` is empty for a free seat. */
  read(seat: string, owner: string): void {
    const expected = this.booked.get(seat)?.user ?? ''
    if (owner !== expected)
      this.violations.push(`${seat} belongs to '${owner}', but was acknowledged for '${expected}'`)
    if ((this.#announced.get(seat) ?? owner) !== owner) this.violations.push(`${seat} was announced for another user`)
  }

  /** A restore has dropped this booking, which came after the backup. */
  forget(seat: string): void {
    this.booked.delete(seat)
    this.#announced.delete(seat)
  }
}
