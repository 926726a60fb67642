// Adapts messages of the library and the engine for users of corosync-node, who have neither calls nor a corosync.conf.
// In: a message. Out: the same, with the names of options and shell commands.

const SERVICES = 'corosync-services'
const SET_ASIDE = "run 'corosync-node --set-aside'"
/** For a disk that its cluster still counts, or about which no node can give evidence. */
const FORCE_ASIDE = "run 'corosync-node --set-aside --force'"
const AS_NEW_NODE = `as a new node with '${SERVICES} node add', which prints its settings`

/** Each phrase of the library, and its replacement. A test checks that the sources still have the phrases. */
export const OPTION_PHRASES: readonly (readonly [phrase: string, replacement: string])[] = [
  ['a release with joinCluster', 'a release with --join'],
  [' A higher totem.config_version would override it.', ` '${SERVICES} node' shows and changes it.`],
  ['as a new node with joinCluster, without an id', AS_NEW_NODE],
  ['as a new node with joinCluster', AS_NEW_NODE],
  ['again, move that folder away', `again, ${SET_ASIDE}`],
  ['stop the node and move that folder away first', `to give that state up, ${FORCE_ASIDE} first`],
  ['move the old directories away', `stop each such node, and ${FORCE_ASIDE} on its host`],
  ['move their directories away', `${FORCE_ASIDE} on their hosts`],
  ['move the state of every node away', `${FORCE_ASIDE} on every host`],
  ['either move the directory away', `either ${FORCE_ASIDE}`],
  ['alone and call forceRecovery', `alone and run '${SERVICES} --force-recovery' on it`],
  ['setNodeAddress changes', `'${SERVICES} node set-address' changes`],
  ['a member must call addNode first', `run '${SERVICES} node add' first`],
  ['Check its address and its state directory', 'Check its address and its --state-dir'],
  ['Give a node the clusterName of its peers only if it is a real member, because it then gets their data. ', ''],
  ['To rename a cluster, stop all its nodes first', 'Check --nodes and --ring-port'],
  ['pass nodeId, or give each node its own directory', 'pass --node-id, or give each node its own --state-dir'],
  ['pass another stateDir', 'pass another --state-dir'],
  ["stateDir '", "--state-dir '"],
  ['encryption.nextKey or nextKeyFile', '--next-key-file'],
  ['use listen.address', 'use --listen'],
  [', or cluster.forceRecovery()', ''],
  [', or cluster.finalizeUpgrade()', ''],
  ['compare the key files and totem.crypto_* on', 'compare ring.key in --secrets-dir on'],
  [' (totem.remove_dead_daemons)', ''],
  ['; totem.ip_version decides how names are resolved', ''],
  ['set in the file', 'set by corosync-node'],
  [' (maxLeaseMs)', ' (--max-lease)'],
  [
    'To join an unencrypted ring, set "secauth: off" on this node; otherwise encrypt on that one',
    'Check that corosync-node runs on both nodes',
  ],
  ['Compare totem.secauth, totem.crypto_* and totem.transport on', 'Check that corosync-node runs on'],
  ['set "secauth: off" on this node, or encrypt on', 'check that corosync-node runs on'],
  ['compare totem.wire, transport, secauth and crypto_*', 'check that corosync-node runs there'],
  ['; raise totem.token', '; use a faster network'],
  [' (corosync-cmapctl -C schedmiss then clears its record)', ''],
  ['it was started from a corosync.conf, or ', ''],
  ['out of the nodelist', 'out of --nodes'],
  ['a node list without', '--nodes without'],
  ['compare ringX_addr on', `compare --nodes and '${SERVICES} node list' on`],
  ['compare the nodelist on', `compare --nodes and '${SERVICES} node list' on`],
]

/** Phrases that the library composes. */
const OPTION_PATTERNS: readonly (readonly [pattern: RegExp, replacement: string])[] = [
  [/\b(?:system\.)?status_(token|cert|key)_file\b/g, '--status-$1-file'],
  [/\bcall removeNode\((\d+)\) on a member/g, `run '${SERVICES} node remove $1'`],
  [/\bcall setNodeAddress\((\d+), '([^']+)'\)(?: on a member)?/g, `run '${SERVICES} node set-address $1 $2'`],
  [/\bmove its state away/g, FORCE_ASIDE],
  [/\bMove the directory away:/g, `Stop this node, ${FORCE_ASIDE}, and start it:`],
  [
    /its state directory belongs to another cluster$/g,
    `$&. Check --join and --state-dir. If that cluster no longer needs this disk, ${FORCE_ASIDE}`,
  ],
  // A new host that drops the other nodes from its list would start a second cluster.
  [
    /, or take (it|them) out of --nodes/g,
    `. If this host is to join an existing cluster, run '${SERVICES} node add' first, and use the settings that it ` +
      'prints. Only for a new cluster, take $1 out of --nodes',
  ],
  [/\bencryption\.nextKeyFile\b/g, '--next-key-file'],
  [/\bencryption\.keyFile\b/g, 'the ring key of --secrets-dir'],
  [/, or give (?:it|them) shared_state: no(?:\. Beside a daemon, .*? built-in services)?/g, ''],
  [/the coordination server \(corosync-services serve\) or the application there/g, 'corosync-node there'],
  [
    /\btotem\.remove_slow_nodes has no effect, because it is not set or/g,
    'Slow nodes are not removed, because that is',
  ],
  // corosync-node has no options for timers and packet sizes.
  [/\n +(?:warning: .*\n +)*bounds of the token timeout:(?:\n .*)*/g, ''],
  [/(?:, or set|:) totem \{ token: \d+ \}/g, ''],
  [/\btotem\.token \((\d+)\) \+ totem\.token_coefficient \((\d+)\)/g, '$1 + $2'],
  [/, or set totem\.(?:netmtu|knet_mtu) to \d+ on all nodes.*/g, '.'],
  [/No value of totem\.(?:netmtu|knet_mtu) is small enough: repair/g, 'Repair'],
  [/; see totem\.(?:netmtu|knet_mtu)/g, ''],
  [/\btotem\.(?:netmtu|knet_mtu)\b/g, 'the size of the packets'],
  [/\n +\(description\):.*/g, ''],
  [/\bnodelist\b(?![./])/g, 'node list'],
]

export function withOptionNames(message: string): string {
  const replacements = [...OPTION_PHRASES, ...OPTION_PATTERNS]
  return replacements.reduce((text, [found, replacement]) => text.replaceAll(found, replacement), message)
}
