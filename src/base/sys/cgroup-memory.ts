// Finds the lowest hard memory limit of the cgroups that enclose this process, in cgroup v1 and v2. In: a function that
// reads the kernel's files. Out: bytes. `process.constrainedMemory()` reads only the innermost cgroup, and takes a soft
// limit for a hard one.

/** Returns undefined for a file that is missing or unreadable. */
export type ReadText = (path: string) => string | undefined

interface Mount {
  /** The cgroup that appears at `point`. */
  readonly root: string
  readonly point: string
  readonly type: string
  readonly options: readonly string[]
}

interface Version {
  hasController(controllers: string): boolean
  isMountedBy(mount: Mount): boolean
  /** Used if the list of mounts is unreadable, or does not show the hierarchy. */
  readonly usualPoint: string
  limitsIn(directory: string, isOwn: boolean, read: ReadText): readonly (string | undefined)[]
}

const VERSIONS: readonly Version[] = [
  {
    hasController: controllers => controllers.split(',').includes('memory'),
    isMountedBy: ({ type, options }) => type === 'cgroup' && options.includes('memory'),
    usualPoint: '/sys/fs/cgroup/memory',
    limitsIn(directory, isOwn, read) {
      if (!isOwn && read(`${directory}/memory.use_hierarchy`)?.trim() === '0') return []
      // This figure also covers the ancestors that a container cannot see.
      const inherited = /^hierarchical_memory_limit (.*)$/m.exec(read(`${directory}/memory.stat`) ?? '')?.[1]
      return [read(`${directory}/memory.limit_in_bytes`), inherited]
    },
  },
  {
    hasController: controllers => controllers === '',
    isMountedBy: ({ type }) => type === 'cgroup2',
    usualPoint: '/sys/fs/cgroup',
    limitsIn: (directory, _isOwn, read) => [read(`${directory}/memory.max`)],
  },
]

/** Infinity if there is no limit; undefined if the cgroups of this process are unknown. */
export function cgroupMemoryLimit(read: ReadText): number | undefined {
  const memberships = read('/proc/self/cgroup')
  if (memberships === undefined) return undefined
  const mounts = visibleMounts(read('/proc/self/mountinfo') ?? '')
  const limits = [...memberships.matchAll(/^\d+:([^:\n]*):(\/.*)$/gm)].flatMap(([, controllers = '', path = '']) => {
    const version = VERSIONS.find(each => each.hasController(controllers))
    if (version === undefined) return []
    const listed = mounts.filter(version.isMountedBy)
    return (listed.length > 0 ? listed : [{ root: '/', point: version.usualPoint }]).flatMap(({ root, point }) =>
      enclosing(path, root, point).flatMap((directory, level) => version.limitsIn(directory, level === 0, read)),
    )
  })
  return Math.min(...limits.map(bytesOf))
}

/** The directories of the cgroup `path` and of its ancestors in one mount, innermost first. */
function enclosing(path: string, root: string, point: string): string[] {
  const [names, rootNames] = [namesOf(path), namesOf(root)]
  // In a cgroup namespace, `..` leads out of its root. The names on the way back are not shown.
  const isAbove = rootNames.every(name => name === '..') && rootNames.length > names.lastIndexOf('..') + 1
  if (isAbove) return [point]
  const below = names.slice(rootNames.length)
  if (rootNames.some((name, i) => name !== names[i]) || below.includes('..')) return []
  return [...below.map((_, up) => [point, ...below.slice(0, below.length - up)].join('/')), point]
}

function namesOf(path: string): string[] {
  return path.split('/').filter(name => name !== '')
}

/** Parses mountinfo (proc(5)), and omits the mounts that a later one covers. */
function visibleMounts(text: string): Mount[] {
  const mounts = [...text.matchAll(/^\S+ \S+ \S+ (\S+) (\S+) .*? - (\S+) \S* (\S+)$/gm)].map(
    ([, root = '', point = '', type = '', options = '']) => ({
      root: unescaped(root),
      point: unescaped(point),
      type,
      options: options.split(','),
    }),
  )
  return mounts.filter(
    ({ type, point }, i) =>
      type.startsWith('cgroup') && !mounts.slice(i + 1).some(later => `${point}/`.startsWith(`${later.point}/`)),
  )
}

function unescaped(field: string): string {
  return field.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)))
}

/** `max`, -1 and anything else that is not a size mean no limit. No process runs under a limit of 0. */
function bytesOf(text = ''): number {
  return /^[1-9]\d*$/.test(text.trim()) ? Number(text) : Number.POSITIVE_INFINITY
}
