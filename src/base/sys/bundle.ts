// What bundlers change: a module that was joined with others no longer has the files beside it that it starts threads
// from. In: a module's own address and its place in the package. Out: whether it is still there.

/** Ends a sentence that says what does not work. */
export const BUNDLE_ADVICE =
  'this program is a bundle that contains corosync-ts but not the files of its threads. Keep the package outside the ' +
  'bundle (esbuild: --external:corosync-ts)'

/**
 * Whether a module lies where the package has it. `url` is its `import.meta.url`, which bundles in CommonJS lack.
 * `place` is its path below src/, without extension. Bundlers that take the threads' files along keep the original
 * address.
 */
export function isInPlace(url: string | undefined, place: string): boolean {
  return url !== undefined && new URL(url).pathname.replace(/\.[jt]s$/, '').endsWith(`/${place}`)
}
