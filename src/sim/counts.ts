// Counts named occurrences, so that a campaign can show what its runs exercised.

export class Counts {
  readonly totals: Record<string, number> = {}

  add(name: string, count = 1): void {
    this.totals[name] = (this.totals[name] ?? 0) + count
  }

  addAll(others: Readonly<Record<string, number>>): void {
    for (const [name, count] of Object.entries(others)) this.add(name, count)
  }
}
