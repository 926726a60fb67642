// Aligns rows of text in columns, for the output of commands.

import { escapeControls } from './printable.js'

/** A cell that is longer than `widthMax` shifts the rest of its own row, instead of widening the column. */
export function tableLines(rows: readonly (readonly string[])[], widthMax = Infinity): readonly string[] {
  const cells = rows.map(row => row.map(escapeControls))
  const widths = (cells[0] ?? []).map((_, i) => cells.reduce((width, row) => Math.max(width, row[i]!.length), 0))
  return cells.map(row =>
    row
      .map((cell, i) => cell.padEnd(Math.min(widths[i]!, widthMax)))
      .join('  ')
      .trimEnd(),
  )
}
