// Suggestions for a mistyped name, ranked by the pairs of letters that two names have in common.

function pairs(text) {
  return new Set(Array.from({ length: text.length - 1 }, (_, i) => text.slice(i, i + 2)))
}

/** At most `count` of the `known` names, the most similar first. Names with nothing in common are left out. */
export function similarNames(name, known, count) {
  const wanted = pairs(name)
  const likeness = candidate => {
    const own = pairs(candidate)
    return [...wanted].filter(pair => own.has(pair)).length / (wanted.size + own.size)
  }
  return known
    .map(candidate => [likeness(candidate), candidate])
    .filter(([score]) => score > 0)
    .sort(([a], [b]) => b - a)
    .slice(0, count)
    .map(([, candidate]) => candidate)
}
