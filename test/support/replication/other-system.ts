// Makes node:fs follow the rules of macOS or Windows for the length of a test, and records syncs and renames.

import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { basename } from 'node:path'
import type { TestContext } from 'node:test'
import { diskThreads } from '../../../src/base/sys/disk-threads.js'

const EXCLUSIVE = { darwin: [0x20 | fs.constants.O_NONBLOCK, 'EAGAIN'], win32: [0x1000_0000, 'EBUSY'] } as const

export function systemError(code: string): Error {
  return Object.assign(new Error(code), { code })
}

/** Applies the test's mocks of built-in modules to their named imports. Disk threads would not see them. */
export function mockImports(t: TestContext): void {
  syncBuiltinESMExports()
  diskThreads.isEnabled = false
  t.after(() => {
    diskThreads.isEnabled = true
    t.mock.restoreAll()
    syncBuiltinESMExports()
  })
}

export function pretendPlatform(t: TestContext, value: NodeJS.Platform): void {
  const { platform } = process
  Object.defineProperty(process, 'platform', { value })
  t.after(() => Object.defineProperty(process, 'platform', { value: platform }))
}

export function pretendSystem(
  t: TestContext,
  platform: keyof typeof EXCLUSIVE,
): { calls: string[]; locked: Set<string> } {
  const calls: string[] = []
  const locked = new Set<string>()
  const [exclusive, busy] = EXCLUSIVE[platform]
  const { renameSync } = fs
  const { open } = fs.promises
  const sync = (fd: number): void => {
    const link = `/proc/self/fd/${fd}`
    if (platform === 'win32' && (fs.lstatSync(link).mode & fs.constants.S_IWUSR) === 0) throw systemError('EPERM')
    calls.push(`sync ${basename(fs.readlinkSync(link)).replace(/\.new-.*/, '.new')}`)
  }
  const rename = (from: string, to: string): void => {
    if (platform === 'win32' && fs.statSync(to, { throwIfNoEntry: false })?.isDirectory()) throw systemError('EPERM')
    renameSync(from, to)
    calls.push(`rename ${basename(to)}`)
  }
  t.mock.method(fs.promises, 'rename', async (from: string, to: string) => rename(from, to))
  t.mock.method(fs.promises, 'open', async (path: string, flags: string | number, mode?: number) => {
    const locks = typeof flags === 'number' && (flags & exclusive) === exclusive
    if (locks && locked.has(path)) throw systemError(busy)
    const handle = await open(path, locks ? flags & ~exclusive : flags, mode)
    const { close } = handle
    if (locks) {
      locked.add(path)
      handle.close = () => close().then(() => void locked.delete(path))
    }
    handle.sync = async () => sync(handle.fd)
    handle.datasync = handle.sync
    return handle
  })
  pretendPlatform(t, platform)
  mockImports(t)
  return { calls, locked }
}
