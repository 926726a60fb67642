// Invokes application callbacks, such as `onEvent`. An exception in a callback is reported as an uncaught exception,
// and the library continues.

export function invokeCallback(call: () => void): void {
  try {
    call()
  } catch (error) {
    reportUncaught(error)
  }
}

export function reportUncaught(error: unknown): void {
  queueMicrotask(() => {
    throw error
  })
}
