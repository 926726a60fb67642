// Calls of application callbacks, such as `onEvent`. An exception there is reported like any other uncaught one, and
// the library continues.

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
