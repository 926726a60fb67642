import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { cgroupMemoryLimit } from '../../../../src/base/sys/cgroup-memory.js'

const NONE = Number.POSITIVE_INFINITY
const TOP = '/sys/fs/cgroup'
const v2 = (root = '/', point = TOP) => `30 20 0:26 ${root} ${point} rw shared:4 - cgroup2 cgroup2 rw\n`
const v1 = (root = '/') => `31 20 0:27 ${root} ${TOP}/memory rw - cgroup cgroup rw,cpu,memory\n`

/** Relative names are below /sys/fs/cgroup. */
function limitOf(cgroup: string, mounts: string | undefined, files: Record<string, string | number>) {
  return cgroupMemoryLimit(path => {
    if (path === '/proc/self/cgroup') return `${cgroup}\n`
    if (path === '/proc/self/mountinfo') return mounts
    const text = files[path.replace(`${TOP}/`, '')]
    return text === undefined ? undefined : `${text}\n`
  })
}

describe('the detected memory limit under cgroup v2', () => {
  it('is the lowest limit among the cgroup and its ancestors', () => {
    for (const lowest of ['', 'a/', 'a/b/', 'a/b/c:d/']) {
      const files = { 'a/memory.max': 900, 'a/b/memory.max': 'max', 'a/b/c:d/memory.max': 800, 'a/x/memory.max': 1 }
      assert.equal(limitOf('0::/a/b/c:d', v2(), { ...files, [`${lowest}memory.max`]: 500 }), 500)
    }
  })

  it('ignores soft limits, and missing or malformed files', () => {
    for (const odd of ['', 'max', '0', '-1', '1G', '1e3', '12 13']) {
      const files = { 'a/memory.max': 700, 'a/b/c/memory.max': odd, 'a/b/c/memory.high': 100 }
      assert.equal(limitOf('0::/a/b/c', v2(), files), 700)
    }
    assert.equal(limitOf('nonsense', 'nonsense', { 'memory.max': 5 }), NONE)
    assert.equal(
      cgroupMemoryLimit(() => undefined),
      undefined,
    )
  })

  it('is found wherever the hierarchy is mounted', () => {
    assert.equal(limitOf('0::/a', v2('/', '/my\\040groups'), { '/my groups/a/memory.max': 300 }), 300)
    assert.equal(limitOf('0::/a', undefined, { 'a/memory.max': 300 }), 300)
    const covered = `${v2('/', `${TOP}/unified`)}40 20 8:1 /copy ${TOP} rw - ext4 /dev/sda1 rw\n`
    assert.equal(limitOf('0::/a', covered, { 'a/memory.max': 300, 'unified/a/memory.max': 1 }), 300)
  })

  it('considers only the ancestors that are visible inside a cgroup namespace', () => {
    const files = { 'memory.max': 400, 'a/memory.max': 200 }
    assert.equal(limitOf('0::/', v2(), files), 400)
    assert.equal(limitOf('0::/../a', v2(), files), NONE)
    assert.equal(limitOf('0::/../a', v2('/..'), files), 200)
    assert.equal(limitOf('0::/a', v2('/../..'), files), 400)
    assert.equal(limitOf('0::/a', v2('/other'), files), NONE)
  })
})

describe('the detected memory limit under cgroup v1', () => {
  it('ignores a memory reservation, and the hierarchies of other controllers', () => {
    const files = {
      'memory/a/memory.limit_in_bytes': 600,
      'memory/a/b/memory.limit_in_bytes': '9223372036854771712',
      'memory/a/b/memory.soft_limit_in_bytes': 100,
      'memory/x/memory.limit_in_bytes': 1,
    }
    assert.equal(limitOf('5:pids:/x\n4:cpu,memory:/a/b\n0::/x', v1() + v2('/', `${TOP}/unified`), files), 600)
  })

  it("is read at a container's mount point, and includes limits of ancestors outside the container", () => {
    const files = { 'memory/memory.limit_in_bytes': 600, 'memory/docker/memory.limit_in_bytes': 1 }
    assert.equal(limitOf('4:memory:/docker/c1', v1('/docker/c1'), files), 600)
    const stat = { 'memory/memory.stat': 'rss 4\nhierarchical_memory_limit 500\nhierarchical_memsw_limit 900' }
    assert.equal(limitOf('4:memory:/docker/c1', v1('/docker/c1'), { ...files, ...stat }), 500)
  })

  it('ignores a parent cgroup without hierarchical accounting', () => {
    const files = { 'memory/a/memory.limit_in_bytes': 600, 'memory/a/memory.use_hierarchy': 0 }
    assert.equal(limitOf('4:memory:/a/b', v1(), files), NONE)
    assert.equal(limitOf('4:memory:/a', v1(), files), 600)
  })
})
