// The program of the lease thread, as text. scripts/build.mjs replaces the compiled module with one that contains
// lease-thread-program.ts and all its imports.

export const LEASE_THREAD_TEXT: string = `import(${JSON.stringify(import.meta.resolve('./lease-thread-program.js'))})`
