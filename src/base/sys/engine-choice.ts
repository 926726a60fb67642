// Whether this process runs without native code: on systems other than Linux, or with COROSYNC_ENGINE=portable.
// Threads and child processes inherit the choice. A binding that fails to load on Linux does not change it.

/** koffi also loads on other systems, but the constants and layouts of this folder are those of Linux. */
const IS_LINUX = process.platform === 'linux'

let isPortable: boolean | undefined

export function isPortableEngine(): boolean {
  isPortable ??= !IS_LINUX || process.env.COROSYNC_ENGINE === 'portable'
  return isPortable
}

/** Applies to the calling thread only. */
export function choosePortableEngine(): void {
  isPortable = true
}

export function whyPortableEngine(): string {
  return IS_LINUX ? 'COROSYNC_ENGINE is portable' : `this system is ${process.platform}, not Linux`
}
