// Loads a module at its first use. Node.js remembers a failed import for the life of the process, so an import without
// free descriptors would disable that feature until a restart.

import { closeSync, openSync } from 'node:fs'
import { devNull } from 'node:os'
import { isShortage } from './shortage.js'

/** The files of a module and its dependencies are read concurrently. */
const IMPORT_DESCRIPTORS = 16

/** While descriptors are short, the returned function rejects without calling `load`, and can be called again. */
export function lazyModule<Module>(load: () => Promise<Module>): () => Promise<Module> {
  let isLoaded = false
  return async () => {
    if (!isLoaded) checkDescriptors()
    const module = await load()
    isLoaded = true
    return module
  }
}

function checkDescriptors(): void {
  const opened: number[] = []
  try {
    while (opened.length < IMPORT_DESCRIPTORS) opened.push(openSync(devNull, 'r'))
  } catch (error) {
    if (isShortage(error)) throw error
  } finally {
    for (const fd of opened) closeSync(fd)
  }
}
