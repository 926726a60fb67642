// Memory layouts of kernel and C library structures. This is the only table that depends on the architecture. Both
// supported architectures are 64-bit and little endian, so they share almost all of it.

interface ArchitectureLayout {
  /** The size of struct epoll_event, which is packed only on x86-64. */
  readonly epollEventSize: number
  readonly epollEventData: number
  /** The system call number of rt_sigaction. */
  readonly sysRtSigaction: number
}

const ARCHITECTURES: Readonly<Record<string, ArchitectureLayout>> = {
  x64: { epollEventSize: 12, epollEventData: 4, sysRtSigaction: 13 },
  arm64: { epollEventSize: 16, epollEventData: 8, sysRtSigaction: 134 },
}

/** Whether the native binding supports this platform. Other platforms use the node:dgram driver. */
export function isSupportedPlatform(): boolean {
  return process.platform === 'linux' && ARCHITECTURES[process.arch] !== undefined
}

export const LAYOUT = {
  ...(ARCHITECTURES[process.arch] ?? ARCHITECTURES.arm64!),
  /** The size and field offsets of struct iovec. */
  iovec: { size: 16, base: 0, length: 8 },
  /** The size and field offsets of struct msghdr. */
  msghdr: {
    size: 56,
    name: 0,
    nameLength: 8,
    iov: 16,
    iovLength: 24,
    control: 32,
    controlLength: 40,
    flags: 48,
  },
  /** The size of struct mmsghdr, and the offset of the received length that follows its msghdr. */
  mmsghdr: { size: 64, length: 56 },
  /** struct cmsghdr; data follows the header and is padded to eight bytes. */
  cmsghdr: { length: 0, level: 8, type: 12, data: 16 },
  /** The buffer space (CMSG_SPACE) for a control message that holds one integer. */
  cmsgSpaceInt: 24,
  /** The size and field offsets of struct ucred. */
  ucred: { size: 12, pid: 0, uid: 4, gid: 8 },
  /** The size of struct sockaddr_un, and the offset and size of its path. */
  sockaddrUn: { size: 110, path: 2, pathSize: 108 },
  /** The size and field offsets of the kernel's struct sigaction, which differs from the C library's. */
  kernelSigaction: { size: 32, handler: 0, flags: 8, restorer: 16, mask: 24 },
  /** The size and field offsets of struct flock. */
  flock: { size: 32, type: 0, whence: 2, start: 8, length: 16, pid: 24 },
  /** The sizes and field offsets of struct sockaddr_in and struct sockaddr_in6. */
  sockaddrIn: { size: 16, port: 2, address: 4 },
  sockaddrIn6: { size: 28, port: 2, flow: 4, address: 8, scope: 24 },
  /** The field offsets of struct sock_extended_err, which comes first in each entry of a UDP socket's error queue. */
  sockExtendedErr: { errno: 0, origin: 4, info: 8, offender: 16 },
  /** The size of the SO_MEMINFO value (nine u32 counters), and the offsets of the counters that are used. */
  memInfo: { size: 36, received: 0, unsent: 8, drops: 32 },
  /** The size and field offsets of struct rlimit. */
  rlimit: { size: 16, current: 0, maximum: 8 },
} as const

export const Epoll = {
  IN: 0x1,
  OUT: 0x4,
  ERR: 0x8,
  HUP: 0x10,
  /** Edge-triggered: reports each change of state once. */
  EDGE: 0x80000000,
  ONESHOT: 0x40000000,
  CTL_ADD: 1,
  CTL_DEL: 2,
  CTL_MOD: 3,
  CLOEXEC: 0x80000,
} as const

export const Socket = {
  AF_UNIX: 1,
  AF_INET: 2,
  AF_INET6: 10,
  AF_NETLINK: 16,
  STREAM: 1,
  DGRAM: 2,
  RAW: 3,
  NONBLOCK: 0x800,
  CLOEXEC: 0x80000,
  MSG_TRUNC: 0x20,
  MSG_DONTWAIT: 0x40,
  MSG_ERRQUEUE: 0x2000,
  MSG_NOSIGNAL: 0x4000,
} as const

export const SocketOption = {
  SOL_SOCKET: 1,
  SO_REUSEADDR: 2,
  SO_BROADCAST: 6,
  SO_SNDBUF: 7,
  SO_RCVBUF: 8,
  SO_PRIORITY: 12,
  SO_PASSCRED: 16,
  SO_PEERCRED: 17,
  SO_PEERGROUPS: 59,
  SO_SNDBUFFORCE: 32,
  SO_RCVBUFFORCE: 33,
  SO_MEMINFO: 55,
  SOL_IP: 0,
  IP_TOS: 1,
  IP_MTU_DISCOVER: 10,
  IP_RECVERR: 11,
  IP_FREEBIND: 15,
  IP_MULTICAST_IF: 32,
  IP_MULTICAST_TTL: 33,
  IP_MULTICAST_LOOP: 34,
  IP_ADD_MEMBERSHIP: 35,
  IP_MULTICAST_ALL: 49,
  SOL_IPV6: 41,
  IPV6_MULTICAST_IF: 17,
  IPV6_MULTICAST_HOPS: 18,
  IPV6_MULTICAST_LOOP: 19,
  IPV6_JOIN_GROUP: 20,
  IPV6_MTU_DISCOVER: 23,
  IPV6_RECVERR: 25,
  IPV6_V6ONLY: 26,
  IPV6_MULTICAST_ALL: 29,
  IPV6_DONTFRAG: 62,
  IPV6_TCLASS: 67,
  IPV6_FREEBIND: 78,
  SOL_UDP: 17,
  UDP_SEGMENT: 103,
  UDP_GRO: 104,
  /** A value for both MTU_DISCOVER options: never fragment, regardless of the kernel's path MTU estimate. */
  PMTUDISC_PROBE: 3,
} as const
