// Detects bundling: a bundled module no longer has the neighbouring files from which it starts worker threads. In: a
// module's URL and its path in the package. Out: whether the module is still at that path.

/** Appended to error messages about features that do not work in a bundle. */
export const BUNDLE_ADVICE =
  'this program is a bundle that contains corosync-ts but not the files of its threads. Keep the package outside the ' +
  'bundle (esbuild: --external:corosync-ts)'

/**
 * Whether a module is at its original path in the package. `url` is its `import.meta.url`, which CommonJS bundles lack.
 * `place` is its path below src/, without extension. Bundlers that include the worker files keep the original URL.
 */
export function isInPlace(url: string | undefined, place: string): boolean {
  return url !== undefined && new URL(url).pathname.replace(/\.[jt]s$/, '').endsWith(`/${place}`)
}
