// Checks recordings. It separates engine recordings from those of group members, checks each kind and formats the
// report. Input: parsed recordings, one per process lifetime ("life"). Output: verdicts and their text.

import type { EngineLife, Life, MemberLife } from '../../runtime/recorder/reader.js'
import { checkEngines } from './engine.js'
import { checkMembers } from './member.js'
import type { TraceViolation, Verdict } from './verdict.js'

/** The maximum number of violations printed. A single bug can cause thousands. */
const SHOWN_MAX = 20

/** Checks the recordings. Throws TraceError if they cannot be checked together. */
export function verify(lives: readonly Life[]): Verdict[] {
  const engines = lives.filter((life): life is EngineLife => life.header.recorder === 'engine')
  const members = lives.filter((life): life is MemberLife => life.header.recorder === 'member')
  const groups = new Set(members.map(({ header }) => header.group))
  return [
    ...(engines.length > 0 ? [checkEngines(engines)] : []),
    ...[...groups].map(group =>
      checkMembers(
        group,
        members.filter(({ header }) => header.group === group),
      ),
    ),
  ]
}

export function violationsOf(verdicts: readonly Verdict[]): readonly TraceViolation[] {
  return verdicts.flatMap(({ violations }) => violations)
}

/** The report, line by line; the last one is the summary. */
export function report(verdicts: readonly Verdict[]): string[] {
  const lines: string[] = []
  for (const verdict of verdicts) {
    lines.push(verdict.subject, ...verdict.remarks.map(remark => `  note: ${remark}`))
    for (const { property, title, checked, unit, notChecked } of verdict.properties) {
      const found = verdict.violations.filter(violation => violation.property === property).length
      const outcome = found > 0 ? `${found} violation${found > 1 ? 's' : ''}` : checked > 0 ? 'kept' : 'not judged'
      const looked = checked > 0 ? [`${checked} ${unit}`] : notChecked.length > 0 ? [] : [`no ${unit}`]
      const rest =
        notChecked.length > 0 && outcome !== 'not judged' ? [`not judged: ${notChecked.join(', ')}`] : notChecked
      lines.push(`  ${property}  ${title.padEnd(23)} ${outcome.padEnd(13)} ${[...looked, ...rest].join('; ')}`)
    }
    const { violations } = verdict
    for (const { property, where, t, text } of violations.slice(0, SHOWN_MAX)) {
      lines.push(`  violation of ${property} at ${where}, ${(t / 1000).toFixed(6)} s: ${text}`)
    }
    if (violations.length > SHOWN_MAX) lines.push(`  ... and ${violations.length - SHOWN_MAX} more violations`)
  }
  const violations = violationsOf(verdicts)
  const properties = [...new Set(violations.map(({ property }) => property))].sort()
  const untouched = verdicts.flatMap(({ properties }) => properties.filter(({ checked }) => checked === 0)).length
  lines.push(
    violations.length === 0
      ? `no violations${untouched > 0 ? `; ${untouched} properties were not judged` : ''}`
      : `${violations.length} violations of ${properties.join(', ')}`,
  )
  return lines
}
