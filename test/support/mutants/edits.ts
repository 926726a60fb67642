// The operations that a mutation applies to switch points. A switch point is a comment in src/ that names a rule:
// `// rule: NAME` marks the next statement or property, and `/* rule: NAME */` marks the next operand or argument.
//
// The *value* of a point is the operand itself, the condition of an `if`, or the initialized, assigned or returned
// value. Replacement code can use these placeholders, so that it rarely has to name a variable:
//
//   $it      the code that is replaced
//   $1, $2   its operands, its arguments, or the condition and the branches of an `if` statement
//   $0       the object of a property access or method call
//   $(NAME)  the code at another switch point of the same file

export interface Edit {
  readonly rule: string
  /** `condition` differs from `value` only where the value is a conditional expression. */
  readonly part: 'whole' | 'value' | 'condition'
  readonly code: string
}

/** The edits of one mutation. All are in the same file. */
export type Change = readonly Edit[]

/** Replaces the marked statement. */
export function rewrite(rule: string, code: string): Change {
  return [{ rule, part: 'whole', code }]
}

/** Removes the marked statement or call. */
export function skip(rule: string): Change {
  return rewrite(rule, 'undefined')
}

/** Runs the marked statement after the one at `other`. */
export function moveAfter(rule: string, other: string): Change {
  return [...skip(rule), ...rewrite(other, `$it $(${rule})`)]
}

/** Makes a condition constant: that of an `if` or of a conditional expression, or a boolean value. */
export function force(rule: string, result: boolean): Change {
  return [{ rule, part: 'condition', code: String(result) }]
}

/** Replaces the value. */
export function set(rule: string, code: string): Change {
  return [{ rule, part: 'value', code }]
}

/** Replaces the value `list.filter(...)` by `list`. */
export function unfiltered(rule: string): Change {
  return set(rule, '$0')
}
