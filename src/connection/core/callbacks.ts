// Invokes application callbacks, such as `onEvent`. An exception in a callback is reported as an uncaught exception,
// and the library continues.

export function invokeCallback(call: () => void): void {
  try {
    call()
  } catch (error) {
    reportUncaught(error)
  }
}

/** Like `queueMicrotask`, which is slower because it creates an async resource for each call. */
export function invokeSoon(call: () => void): void {
  Promise.resolve(call).then(invokeCallback)
}

export function reportUncaught(error: unknown): void {
  queueMicrotask(() => {
    throw error
  })
}
