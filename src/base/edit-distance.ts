// Measures how far a mistyped name is from a known one, for "did you mean" in errors and warnings.

/** The number of letters to insert, delete or replace. A swap of two neighbors, the most common typo, counts as one. */
export function editDistance(a: string, b: string): number {
  const rows = [Array.from({ length: b.length + 1 }, (_, j) => j)]
  for (let i = 1; i <= a.length; i++) {
    const above = rows[i - 1]!
    const row = [i]
    for (let j = 1; j <= b.length; j++) {
      const edits = Math.min(above[j]! + 1, row[j - 1]! + 1, above[j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1))
      const isSwap = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1]
      row.push(isSwap ? Math.min(edits, rows[i - 2]![j - 2]! + 1) : edits)
    }
    rows.push(row)
  }
  return rows[a.length]![b.length]!
}
