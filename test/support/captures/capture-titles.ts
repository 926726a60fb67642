// What each packet capture contains, for test titles.

/** By the name of the capture, without its version and its number of nodes. */
const CONTENTS: Readonly<Record<string, string>> = {
  'udpu-join-leave': 'nodes that join and leave over udpu',
  'udpu-kill-rejoin': 'a node that is killed and rejoins',
  'udpu-partition-merge': 'a partition and a merge over udpu',
  'udpu-cpg-loss': 'CPG traffic under packet loss',
  'udpu-recovery-encap': 'message recovery after a node failure',
  'udpu-ipv6': 'udpu over IPv6',
  'udp-join-load': 'joins and CPG traffic over IP multicast',
  'udp-partition-leave': 'a partition and a leave over IP multicast',
  'udp-broadcast': 'a ring that uses broadcast',
  'udp-ipv6': 'a ring that uses IPv6 multicast',
  'exec-messages': 'cmap, cfg, CPG and votequorum messages',
  ykd: 'a ring with dynamic linear voting (YKD)',
  'knet-aes256-sha256': 'encrypted knet traffic',
  'knet-none': 'unencrypted knet traffic',
  broadcast: 'a ring that uses broadcast',
  'compat-mixed': 'nodes with different compatibility settings',
  'compat-none': 'a ring without openais compatibility',
  'evs-cfg-pload': 'messages of the EVS, cfg and pload services',
  'ipv6-udp': 'a ring that uses IPv6 multicast',
  'nodeid-order': 'nodes whose ids and addresses sort differently',
  'recovery-encap': 'message recovery after a node failure',
  'rrp-active-cut': 'a link failure with active redundant rings',
  'rrp-passive-cut': 'a link failure with passive redundant rings',
  'rrp-passive-reenable': 'a faulty redundant ring that is re-enabled',
  'udp-plain': 'unencrypted multicast traffic',
  'udpu-member': 'udpu with a member list',
  'udpu-members': 'udpu with a member list',
  votequorum: 'votequorum traffic',
  'votequorum-udpu': 'votequorum traffic over udpu',
  'crypto-aes256-sha1': 'traffic encrypted with AES-256',
  'crypto-none-sha384': 'unencrypted traffic signed with SHA-384',
  'secauth-sober128': 'traffic encrypted with SOBER-128',
  'secauth-nss': 'traffic encrypted with NSS',
}

/** For example, "a corosync 1.4 capture of votequorum traffic" for `legacy14-votequorum-3n`. */
export function captureTitle(name: string): string {
  const [, major, minor, key = name] = /^(?:legacy(\d)(\d)-)?(.*?)(?:-\dn)?$/.exec(name) ?? []
  return `a corosync ${major ? `${major}.${minor}` : '3'} capture of ${CONTENTS[key] ?? key}`
}
