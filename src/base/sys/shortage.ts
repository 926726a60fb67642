// Recognises the errors of a process or host that lacks descriptors, memory or processes. They say nothing about the
// object of the call, and a later attempt may succeed.

const SHORTAGE_CODES: readonly unknown[] = ['EAGAIN', 'EMFILE', 'ENFILE', 'ENOBUFS', 'ENOMEM']

export function isShortage(error: unknown): boolean {
  return SHORTAGE_CODES.includes((error as NodeJS.ErrnoException | undefined)?.code)
}
