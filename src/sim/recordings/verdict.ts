// The result of checking recordings. For each property it lists what was checked, the violations, and what could not be
// checked for lack of a trace. A property without evidence is reported as not judged, never as passed.

export interface TraceViolation {
  readonly property: string
  /** The recording that shows the violation, such as "node 2" or "member 1:4711". */
  readonly where: string
  /** The time in ms since that recorder started. */
  readonly t: number
  readonly text: string
}

export interface PropertyVerdict {
  readonly property: string
  readonly title: string
  /** The number of items checked; `unit` says what they are. */
  readonly checked: number
  readonly unit: string
  readonly notChecked: readonly string[]
}

export interface Verdict {
  /** The heading of the report, which names the checked recordings. */
  readonly subject: string
  /** Notes on gaps, truncated traces and nodes without a trace. */
  readonly remarks: readonly string[]
  readonly properties: readonly PropertyVerdict[]
  readonly violations: readonly TraceViolation[]
}

export const TITLES: Readonly<Record<string, string>> = {
  B1: 'no invention',
  B2: 'no duplicates',
  B3: 'right configuration',
  B4: 'origin',
  B5: 'integrity',
  B6: 'FIFO',
  C1: 'self-inclusion',
  C2: 'agreement on members',
  C3: 'ring sequence grows',
  C4: 'shape of changes',
  C5: 'transitional agreement',
  C6: 'no half-joined',
  C7: 'before everything',
  D1: 'self-delivery',
  D2: 'virtual synchrony',
  D3: 'causality',
  D4: 'total order',
  D5: 'no holes in regular',
  D6: 'holes in transitional',
  D7: 'agreed order',
  S2: 'member lists',
}

/**
 * Builds the verdict on one property. `notChecked` lists counts and descriptions of unchecked items; zero counts are
 * omitted.
 */
export function verdictOn(
  property: string,
  checked: number,
  unit: string,
  notChecked: readonly (readonly [count: number, what: string])[] = [],
): PropertyVerdict {
  return {
    property,
    title: TITLES[property] ?? property,
    checked,
    unit,
    notChecked: notChecked.flatMap(([count, what]) => (count === 0 ? [] : [`${count} ${what}`])),
  }
}

/** Thrown for recordings that cannot be checked together. */
export class TraceError extends Error {}
