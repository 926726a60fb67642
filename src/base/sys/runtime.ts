// Which JavaScript runtime runs this code.

/** Deno and Bun also report a version of Node.js. */
export function isNodeJs(): boolean {
  return !('deno' in process.versions || 'bun' in process.versions)
}
