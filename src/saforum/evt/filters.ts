// Which events a subscription of the event service gets (spec: ais 5.3). In: filters, the patterns of an event. Out:
// whether they match. All are bytes, compared over their whole length. Must not know: channels, subscriptions.

/** Filter type: the pattern starts with the filter. */
export const SA_EVT_PREFIX_FILTER = 1
/** Filter type: the pattern ends with the filter. */
export const SA_EVT_SUFFIX_FILTER = 2
/** Filter type: the pattern equals the filter. */
export const SA_EVT_EXACT_FILTER = 3
/** Filter type: every pattern matches. */
export const SA_EVT_PASS_ALL_FILTER = 4

/** How a filter is compared with a pattern, such as `SA_EVT_PREFIX_FILTER`. */
export type SaEvtEventFilterTypeT =
  | typeof SA_EVT_PREFIX_FILTER
  | typeof SA_EVT_SUFFIX_FILTER
  | typeof SA_EVT_EXACT_FILTER
  | typeof SA_EVT_PASS_ALL_FILTER

/** A condition on one pattern of an event. */
export interface SaEvtEventFilterT {
  readonly filterType: SaEvtEventFilterTypeT
  readonly filter: Uint8Array
}

const EMPTY = new Uint8Array()

/** Each filter is matched against the pattern at the same index, or against an empty one if there is none. */
export function filtersMatch(filters: readonly SaEvtEventFilterT[], patterns: readonly Uint8Array[]): boolean {
  return filters.every((filter, place) => filterMatches(filter, patterns[place] ?? EMPTY))
}

function filterMatches({ filterType, filter }: SaEvtEventFilterT, pattern: Uint8Array): boolean {
  switch (filterType) {
    case SA_EVT_PREFIX_FILTER:
      return hasAt(pattern, filter, 0)
    case SA_EVT_SUFFIX_FILTER:
      return hasAt(pattern, filter, pattern.length - filter.length)
    case SA_EVT_EXACT_FILTER:
      return pattern.length === filter.length && hasAt(pattern, filter, 0)
    case SA_EVT_PASS_ALL_FILTER:
      return true
  }
}

function hasAt(pattern: Uint8Array, part: Uint8Array, at: number): boolean {
  return at >= 0 && at + part.length <= pattern.length && part.every((byte, place) => pattern[at + place] === byte)
}
