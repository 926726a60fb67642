// The program of the lease thread, as text. scripts/bundle.mjs replaces this module with one that contains
// lease-thread-program.ts and all its imports.

export const LEASE_THREAD_TEXT: string = `import(${JSON.stringify(import.meta.resolve('./lease-thread-program.js'))})`
