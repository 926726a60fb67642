// Calls of functions that a program has given to the library, such as `onEvent`. What they throw is the program's
// mistake: it is reported as any other that nobody catches, and the library goes on.

export function invokeCallback(call: () => void): void {
  try {
    call()
  } catch (error) {
    queueMicrotask(() => {
      throw error
    })
  }
}
