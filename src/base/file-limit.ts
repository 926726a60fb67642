// The size limit of configuration, key and credential files, and the error for a file above it. sys/limited-file.ts
// enforces it.

/** Far above real use: a nodelist of 100 nodes has 10 KiB, and the bundle of all public certificate authorities 250. */
export const FILE_BYTES_MAX = 16 * 2 ** 20
export const FILE_LIMIT_TEXT = `the limit of ${FILE_BYTES_MAX >> 20} MiB`

/** It has the fields of a system error, because callers treat it as any other file that cannot be read. */
export class FileTooLargeError extends Error {
  override readonly name = 'FileTooLargeError'
  readonly code = 'EFBIG'
  readonly syscall = 'read'

  constructor(file: string) {
    super(`${file} is larger than ${FILE_LIMIT_TEXT}`)
  }
}
