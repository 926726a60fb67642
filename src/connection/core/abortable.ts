// Ends a call when its `signal` aborts. In: the signal, and the call. Out: the call's result, or an error that says
// whether a write may have been applied.

import { ResultUnknownError } from './errors.js'

/** A signal has one listener for all its calls, because Node.js warns of a leak from the eleventh on. */
const reactions = new WeakMap<AbortSignal, Set<() => void>>()

function react({ target }: Event): void {
  for (const reaction of [...(reactions.get(target as AbortSignal) ?? [])]) reaction()
}

/** Returns a function that cancels the reaction. The signal must not have aborted yet. */
export function onAbort(signal: AbortSignal, reaction: () => void): () => void {
  const all = reactions.get(signal) ?? new Set()
  reactions.set(signal, all.add(reaction))
  if (all.size === 1) signal.addEventListener('abort', react)
  return () => {
    if (all.delete(reaction) && all.size === 0) signal.removeEventListener('abort', react)
  }
}

/** Does not start the call if the signal has aborted. If `errorOf` returns undefined, the call decides its own end. */
export function abortable<Value>(
  signal: AbortSignal | undefined,
  start: () => Promise<Value>,
  errorOf = (aborted: AbortSignal): unknown => aborted.reason,
): Promise<Value> {
  if (signal === undefined) return start()
  if (signal.aborted) return Promise.reject(errorOf(signal))
  return new Promise((resolve, reject) => {
    const cancel = onAbort(signal, () => {
      const error = errorOf(signal)
      if (error !== undefined) reject(error)
    })
    new Promise<Value>(started => started(start())).then(resolve, reject).finally(cancel)
  })
}

/** For a call whose result must be closed. One that arrives after the abort is closed at once. */
export function abortableOpen<Value extends { close(): Promise<unknown> }>(
  signal: AbortSignal | null | undefined,
  open: () => Promise<Value>,
): Promise<Value> {
  let opening: Promise<Value> | undefined
  const start = (): Promise<Value> => {
    opening = open()
    return opening
  }
  return abortable(signal ?? undefined, start, ({ reason }) => {
    opening?.then(value => value.close()).catch(() => {})
    return reason
  })
}

/** The write must call `sending` just before it can take effect. That throws if the signal has aborted. */
export function abortableWrite<Value>(
  signal: AbortSignal | undefined,
  write: (sending: () => void) => Promise<Value>,
): Promise<Value> {
  let isSent = false
  const sending = (): void => {
    signal?.throwIfAborted()
    isSent = true
  }
  return abortable(
    signal,
    () => write(sending),
    aborted => abortedWriteError(aborted, isSent),
  )
}

/** Ends only the wait for a release, which must happen in a `finally` block although the signal has aborted. */
export function abortableWait(signal: AbortSignal | undefined, release: Promise<void>): Promise<void> {
  if (signal?.aborted) release.catch(() => {})
  return abortable(
    signal,
    () => release,
    aborted => abortedWriteError(aborted, true),
  )
}

/** An unsent write gets a copy of the reason, which other calls with another fate may share. */
export function abortedWriteError({ reason: cause }: AbortSignal, isSent: boolean): Error {
  const isError = cause instanceof Error
  const { name, message } = isError ? cause : { name: 'AbortError', message: 'This operation was aborted' }
  if (isSent) return Object.assign(new ResultUnknownError('unknown', `the call was aborted (${message})`), { cause })
  const copy: Error =
    isError && !(cause instanceof DOMException)
      ? Object.setPrototypeOf(Object.assign(new Error(message), cause), Object.getPrototypeOf(cause))
      : new DOMException(message, name)
  return Object.assign(copy, { cause, applied: 'no' })
}
