import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { codeMappings } from '../../../src/base/sys/code-mappings.js'
import { bindFunctions } from '../../../src/base/sys/native.js'
import { CodeLock, LIBRARY_POLL_MS } from '../../../src/daemon/code-lock.js'
import { unless } from '../../support/requirements.js'

/** Whether the largest mapping of the file is locked, and resident as a whole. */
function isLocked(name: string): boolean {
  const kilobytes = (entry: string, field: string) => Number(new RegExp(`^${field}: +(\\d+)`, 'm').exec(entry)![1])
  const [largest] = readFileSync('/proc/self/smaps', 'utf8')
    .split(/^(?=[\da-f]+-)/m)
    .filter(entry => entry.includes(name) && !entry.includes('---p'))
    .sort((a, b) => kilobytes(b, 'Size') - kilobytes(a, 'Size'))
  return /^VmFlags:.* lo /m.test(largest!) && kilobytes(largest!, 'Rss') === kilobytes(largest!, 'Size')
}

describe("locking the daemon's code in memory", () => {
  it("skips V8's heap, V8's second mapping of the executable, inaccessible pages and data files", () => {
    const maps = [
      '1000-2000 r-xp 00002000 fe:00 7     /my bin/node (deleted)',
      '2000-3000 rwxp 00000000 00:00 0 ',
      '3000-4000 r--p 00000000 fe:00 7     /my bin/node (deleted)',
      '4000-8000 r-xp 00001000 fe:00 7     /my bin/node (deleted)',
      '8000-9000 ---p 00005000 fe:00 7     /my bin/node (deleted)',
      '9000-a000 rw-p 00004000 fe:00 7     /my bin/node (deleted)',
      'a000-b000 rw-s 00000000 00:19 8     /dev/shm/qb-data',
      'b000-c000 r--p 00000000 fe:00 9     /usr/lib/locale/locale-archive',
      'c000-d000 r-xp 00000000 00:00 0     [vdso]',
    ]
    assert.deepEqual(
      codeMappings(maps.join('\n')).map(({ address }) => address),
      [0x3000, 0x4000, 0x9000],
    )
  })

  it('covers pages that have not been touched yet, and libraries that are loaded later', {
    skip: unless('locked memory', 'libbz2'),
  }, t => {
    t.mock.timers.enable({ apis: ['setInterval'] })
    const levels: string[] = []
    new CodeLock(level => levels.push(level)).start()
    assert.ok(isLocked(process.execPath) && isLocked('koffi.node'))
    const library = bindFunctions<{ BZ2_bzlibVersion(): string }>('libbz2.so.1.0', { BZ2_bzlibVersion: ['str', []] })
    assert.ok(!isLocked('libbz2'))
    t.mock.timers.tick(LIBRARY_POLL_MS)
    assert.ok(isLocked('libbz2'), library.BZ2_bzlibVersion())
    assert.deepEqual(levels, ['info'])
  })

  it('warns once with a remedy if the memlock limit is too low, and leaves nothing locked', {
    skip: unless('binding'),
  }, () => {
    const script = `
      import { readFileSync } from 'node:fs'
      import { CodeLock } from '${import.meta.resolve('../../../src/daemon/code-lock.js')}'
      import { native } from '${import.meta.resolve('../../../src/base/sys/native.js')}'
      native()
      if (process.getuid() === 0) process.setuid(65534)
      const lock = new CodeLock(console.log)
      lock.start()
      lock.update()
      console.log(/VmLck.*/.exec(readFileSync('/proc/self/status', 'utf8'))[0])`
    const command = 'ulimit -l 64; unset NODE_V8_COVERAGE; exec "$0" --input-type=module -e "$1" 2>&1'
    const { stdout } = spawnSync('sh', ['-c', command, process.execPath, script], { encoding: 'utf8' })
    assert.match(stdout, /^warning MAIN Could not lock the executable .*LimitMEMLOCK.* size_mb=\d+\nVmLck:\s+0 kB\n$/)
  })
})
