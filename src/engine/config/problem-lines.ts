// The text of one problem of a configuration.

import type { ConfigProblem, Place } from './types.js'

/** Formats a problem: the C daemon's message, followed by indented lines with the position and the fix. */
export function problemLines(problem: ConfigProblem): string[] {
  const where = position(problem)
  const advice = [...(problem.note === undefined ? [] : [`    note: ${problem.note}`]), `    help: ${problem.help}`]
  if (problem.stage === 'parser') {
    return [where === '' ? problem.message : `parser error: ${where}: ${problem.message}`, ...advice]
  }
  const subject = [where, problem.key ?? ''].filter(text => text !== '').join(': ')
  return subject === '' ? [problem.message, ...advice] : [problem.message, `    ${subject}`, ...advice]
}

/** Formats a position as `file:line:column`, or '' for a problem with the whole file. */
function position(place: Place): string {
  return place.line > 0 ? `${place.file}:${place.line}:${place.column}` : ''
}
