// The table of configuration keys: every key of the 1.x, 2.x and 3.x generations and of this project. The parser, the
// validator, the mapping to cmap keys, the read-only and reload rules and the documentation use it (spec: config 3 to 9
// and 13). `key` below explains the columns.

import type { MapType } from './map.js'

export type SchemaType = Extract<MapType, 'u8' | 'u16' | 'u32' | 'i32' | 'u64' | 'str'>

/** The releases that support a key: 1.x, 2.x, 3.1.7, later 3.1 releases, or corosync-ts only. */
export type KeyGeneration = '1' | '2' | '3' | 'later' | 'project'

/**
 * The effect of changing a key at run time. `live`: applied immediately. `refused`: the old value is kept and a notice
 * is logged. `start`: stored for the next start. `links`: applied to new links only. `crypto`: applied by a reload,
 * together with all crypto keys. `none`: no effect.
 */
export type ReloadRule = 'live' | 'refused' | 'start' | 'links' | 'crypto' | 'none'

/**
 * How corosync-ts handles a key. `honour`: implemented. `map`: translated to another key. `warn`: ignored with one
 * warning. `silent`: ignored silently. `error`: rejected. `later`: validated and stored, but not used.
 */
export type KeyUse = 'honour' | 'map' | 'warn' | 'silent' | 'error' | 'later'

/** The startup stage that validates an enumerated value. With `warned`, an unknown value selects the default. */
export type WordCheck = 'parser' | 'logging' | 'validation' | 'warned'

export interface WordRule {
  readonly words: readonly string[]
  /** Additional values that are allowed with `totem.wire: 2.4`. */
  readonly oldWords?: readonly string[]
  /** Additional values that the parser accepts, and that select the default. */
  readonly ignoredWords?: readonly string[]
  /** Additional values for embedded nodes. The daemon refuses them. */
  readonly embeddedWords?: readonly string[]
  readonly check: WordCheck
  /** The C daemon's error message for an invalid value; empty if it silently uses the default. */
  readonly reason: string
  readonly ignoreCase?: boolean
}

export interface TimerRule {
  /** The minimum value, in ms. */
  readonly min: number
  /** The timer's name in the error message `The <name> parameter (<n> ms) may not be less than (<min> ms).` */
  readonly name: string
}

export interface KeySchema {
  /**
   * Path in the file: section names and key, joined by dots. `*` stands for any text without a dot, `**` for any text.
   */
  readonly path: string
  /**
   * The key's path in the configuration map, if it differs from `path`. The placeholders <link>, <node>, <name>,
   * <subsys> and <number> are filled in from the enclosing section.
   */
  readonly cmap?: string
  readonly type: SchemaType
  /** The defaults in 1.4, 2.4 and 3.1. `-` is an unknown key, '' is no default, and parentheses mean computed. */
  readonly defaults: readonly [string, string, string]
  readonly generations: readonly KeyGeneration[]
  readonly reload: ReloadRule
  readonly readOnly: boolean
  readonly use: KeyUse
  /** The key's meaning, in Markdown. Text after a line break appears only in corosync.conf(5). */
  readonly doc: string
  readonly words?: WordRule
  readonly timer?: TimerRule
  /** True if the value 0 selects the default. */
  readonly zeroIsDefault: boolean
}

interface Extra {
  cmap?: string
  words?: WordRule
  timer?: TimerRule
  zero?: 'default'
  ro?: true
}

/** Builds one table row. `defaults` is '1.x|2.x|3.x', or one value for all generations that support the key. */
function key(
  path: string,
  type: SchemaType,
  generations: string,
  defaults: string,
  reload: ReloadRule,
  use: KeyUse,
  doc: string,
  extra: Extra = {},
): KeySchema {
  const known = generations.split(' ') as KeyGeneration[]
  const columns = defaults.split('|').map(text => text.trim())
  const one = columns[0] ?? ''
  const at = (generation: KeyGeneration) => (known.includes(generation) ? one : '-')
  const three: [string, string, string] =
    columns.length === 3 ? [one, columns[1] ?? '', columns[2] ?? ''] : [at('1'), at('2'), at('3')]
  if (columns.length !== 3 && (known.includes('later') || known.includes('project'))) three[2] = one
  return {
    path,
    type,
    defaults: three,
    generations: known,
    reload,
    readOnly: extra.ro ?? false,
    use,
    doc,
    zeroIsDefault: extra.zero === 'default',
    ...(extra.cmap !== undefined ? { cmap: extra.cmap } : {}),
    ...(extra.words !== undefined ? { words: extra.words } : {}),
    ...(extra.timer !== undefined ? { timer: extra.timer } : {}),
  }
}

function parserWords(reason: string, ...words: string[]): WordRule {
  return { words, check: 'parser', reason }
}
function loggingWords(reason: string, ...words: string[]): WordRule {
  return { words, check: 'logging', reason }
}
function validatedWords(reason: string, ...words: string[]): WordRule {
  return { words, check: 'validation', reason }
}
const YES_NO: WordRule = { words: ['yes', 'no'], check: 'warned', reason: '' }
function atLeast(min: number, name: string): Extra {
  return { timer: { min, name }, zero: 'default' }
}

const RO: Extra = { ro: true }
const ZERO: Extra = { zero: 'default' }
const LINK = 'totem.interface.<link>.'
const NODE = 'nodelist.node.<node>.'

/** The other ciphers that libknet lists. */
const KNET_CIPHERS = [256, 192, 128].flatMap(bits => [`aes-${bits}-cbc`, `aes-${bits}-ctr`, `aes${bits}-ctr`])

const FACILITIES =
  'daemon local0 local1 local2 local3 local4 local5 local6 local7 auth authpriv cron ftp kern lpr mail news syslog user uucp'.split(
    ' ',
  )
const PRIORITIES = 'alert crit debug emerg err error info notice warning'.split(' ')
const switchWords = (name: string) => loggingWords(`unknown value for ${name}`, 'on', 'off')
const targetWords = (name: string) => loggingWords(`unknown value for ${name}`, 'yes', 'on', 'no', 'off')
const priorityWords = (name: string): WordRule => ({
  words: PRIORITIES,
  check: 'logging',
  reason: `unknown ${name} specified`,
  ignoreCase: true,
})

// biome-ignore format: a table is read line by line
export const SCHEMA: readonly KeySchema[] = [
  // --- totem: identity and transport
  key('totem.version', 'u32', '1 2 3', '', 'refused', 'honour', 'Version of the file format; must be 2.', RO),
  key('totem.cluster_name', 'str', '2 3', '', 'refused', 'honour', 'Name of the cluster.\nIf no multicast address is set, it is generated from this name.', RO),
  key('totem.config_version', 'u64', '2 3', '0', 'live', 'honour', 'Version of this file. A node exits when it joins nodes that have a newer version.'),
  key('totem.wire', 'str', 'project', '(1.4 in files without a nodelist)|(1.4 in files without a nodelist)|3', 'refused', 'honour', 'Version of the wire protocol, which must match the corosync release on the other nodes and be the same on every node.\n2.4 must be set explicitly; a warning is logged if the file has settings of 1.x or 2.x and lacks this key.', { words: parserWords('Invalid totem.wire. Should be 3, 2.4 or 1.4', '3', '2.4', '1.4') }),
  key('totem.nodeid', 'u32', '1 2 3', '(from address)|(from address)|', 'refused', 'honour', 'Node id of this node, in files without a nodelist; otherwise ignored with a warning.', { ro: true, zero: 'default' }),
  key('totem.clear_node_high_bit', 'str', '1 2 3', 'no', 'refused', 'honour', '`yes` clears the top bit of generated node ids.', { ro: true, words: YES_NO }),
  key('totem.transport', 'str', '1 2 3', 'udp|udp|knet', 'refused', 'honour', 'Transport of the packets. knet supports several links, encryption and path MTU discovery; udp and udpu use one unencrypted link, or the rings of 1.x and 2.x. With totem.wire 1.4 or 2.4, iba uses InfiniBand or RoCE, without any security.', { ro: true, words: validatedWords('Invalid transport type. Should be udpu, udp or knet', 'udpu', 'udp', 'knet') }),
  key('totem.ip_version', 'str', '2 3', '-|ipv4|(ipv6-4; udp: ipv4)', 'refused', 'honour', 'Address families to which names may resolve, the preferred one first.', { ro: true, words: parserWords('Invalid ip_version type', 'ipv4', 'ipv6', 'ipv4-6', 'ipv6-4') }),
  key('totem.ip_dscp', 'u8', 'later', '0', 'refused', 'honour', 'DSCP of sent packets: 0 to 63 (decimal, 0x or 0 octal) or a name (cs0..cs7, af11..af43, ef).', RO),
  key('totem.netmtu', 'u32', '1 2 3', '1500|1500|(1500; knet: 65536)', 'refused', 'honour', 'Largest packet handed to the transport, in bytes, from 576 to 65536.\nOver `udp` and `udpu` on loopback addresses, where all nodes are on one host, the default is 8982.', { ro: true, zero: 'default' }),
  key('totem.name_lookup', 'str', 'project', 'once', 'refused', 'honour', 'When host names in the nodelist are looked up. `once`: when the file is read, and every name must resolve. `live`: also at run time; a node whose name does not resolve counts as down, and may return under a new address (knet, udpu). Embedded nodes default to `live`.', { ro: true, words: parserWords('Invalid totem.name_lookup. Should be once or live', 'once', 'live') }),
  key('totem.block_unlisted_ips', 'str', '2 3', '-|yes|yes', 'live', 'honour', '`yes` drops packets from addresses that are not in the nodelist (knet, udpu).\nWith `no`, knet still drops them, unless they are authenticated pings or probes.', { words: YES_NO }),
  key('totem.link_mode', 'str', '3', 'passive', 'start', 'honour', 'How data is spread over several links: passive uses the working link with the highest priority, active uses all links at once, rr uses them in turn.\nactive suits lossy networks, and rr gives more throughput.', { words: validatedWords('The Knet link mode "<value>" specified is invalid.  It must be active, passive or rr.', 'active', 'passive', 'rr') }),
  key('totem.rrp_mode', 'str', '1 2 3', 'none|none|', 'refused', 'honour', 'How data is spread over two rings: active uses both at once, passive uses them in turn.', { ro: true, words: validatedWords('The RRP mode "<value>" specified is invalid.  It must be none, active, or passive.', 'none', 'active', 'passive') }),
  // --- totem: security
  key('totem.secauth', 'str', '1 2 3', 'on|on|on', 'crypto', 'honour', '`on` encrypts and authenticates packets, with aes256 and sha256 unless crypto_cipher and crypto_hash are set. `off`, `no`, `false` and `0` turn it off.\nIn 3.x, `on` is the default only with knet, and only if neither of these keys is none. A value that seems to mean on, such as `yes`, is an error if packets would be unencrypted; so is `on` with both keys none. With 1.x and 2.x, any word but `off` means on, and different ciphers are used.', RO),
  key('totem.crypto_cipher', 'str', '2 3', '-|aes256|aes256', 'crypto', 'honour', 'Cipher that encrypts packets; none by default if secauth is off. Only with knet, and with 2.4, which also has 3des.\nAs in corosync 3.2.0, the other names of libknet, such as `aes-128-cbc` and `aes256-ctr`, select aes256. They cause a warning, or an error if secauth is off.', { ro: true, words: { ...parserWords('Invalid cipher type. Should be none, aes256, aes192 or aes128', 'none', 'aes256', 'aes192', 'aes128'), oldWords: ['3des'], ignoredWords: KNET_CIPHERS } }),
  key('totem.crypto_hash', 'str', '2 3', '-|sha1|sha256', 'crypto', 'honour', 'Hash that authenticates packets; none by default if secauth is off. A cipher needs one. Only with knet and 2.4. To authenticate without encrypting, also set `crypto_cipher: none`.', { ro: true, words: parserWords('Invalid hash type. Should be none, md5, sha1, sha256, sha384 or sha512', 'none', 'md5', 'sha1', 'sha256', 'sha384', 'sha512') }),
  key('totem.crypto_model', 'str', '3', 'nss', 'crypto', 'honour', '`openssl` encrypts with the OpenSSL library of the host, under its policy, including FIPS mode; `nss` with the one in Node.js. Both produce the same packets.', { ro: true, words: parserWords('Invalid crypto model. Should be nss or openssl', 'nss', 'openssl') }),
  key('totem.crypto_type', 'str', '1 2', 'sober|aes256|-', 'none', 'honour', 'Cipher of sent packets in 1.4: sober, or nss if crypto_accept is new. In 2.4, an older name of crypto_cipher.\nIgnored with a warning in 3.x.'),
  key('totem.crypto_accept', 'str', '1', 'old', 'none', 'honour', 'Received packets in 1.4: old rejects those encrypted with nss, new accepts all.\nIgnored with a warning in 3.x.'),
  key('totem.keyfile', 'str', '1 2 3', '/etc/corosync/authkey', 'crypto', 'honour', 'File with the shared key: at least 128 bytes, of which the first 4096 are used; the first 128 with 1.x and 2.x.\nIf unset, the environment variable COROSYNC_TOTEM_AUTHKEY_FILE is used. If the default file does not exist, /etc/ais/authkey is used.', RO),
  key('totem.key', 'str', '1 2 3', '', 'crypto', 'honour', 'The shared key itself; used if keyfile is not set.', RO),
  // --- totem: timers and flow control
  key('totem.token', 'u32', '1 2 3', '1000|1000|3000', 'live', 'honour', 'Time after which the token counts as lost, in ms, before token_coefficient is added.', atLeast(30, 'token timeout')),
  key('totem.token_coefficient', 'u32', '2 3', '0|650|650', 'live', 'honour', 'Added to the token timeout for each listed node beyond the second, in ms; 0 disables it.'),
  key('totem.token_warning', 'u32', '3', '75', 'live', 'honour', 'Percentage of the token timeout after which a late token is logged; 0 disables it.'),
  key('totem.token_retransmits_before_loss_const', 'u32', '1 2 3', '4', 'live', 'honour', 'Number of token retransmissions before the token counts as lost; token_retransmit and hold are derived from it.', ZERO),
  key('totem.token_retransmit', 'u32', '1 2 3', '(token / (retransmits + 0.2))', 'live', 'honour', 'Longest time before the last token is sent again, in ms; on the 3.x wire, a measured timeout usually comes first. Best left at its default.', atLeast(30, 'token retransmit timeout')),
  key('totem.hold', 'u32', '1 2 3', '(0.8 token_retransmit - 10)', 'live', 'honour', 'Time for which the representative holds the token of an idle ring, in ms. Best left at its default.', atLeast(14, 'token hold timeout')),
  key('totem.join', 'u32', '1 2 3', '50', 'live', 'honour', 'Time between join messages while a membership forms, in ms.', atLeast(30, 'join timeout')),
  key('totem.send_join', 'u32', '1 2 3', '0', 'live', 'honour', 'Maximum of the random delay before a join message, in ms.'),
  key('totem.consensus', 'u32', '1 2 3', '(1.2 token)', 'live', 'honour', 'Time to wait for consensus before a new round of membership formation, in ms.', atLeast(30, 'consensus timeout')),
  key('totem.merge', 'u32', '1 2 3', '200', 'live', 'honour', 'Time between checks for another ring to merge with, in ms.', atLeast(30, 'merge timeout')),
  key('totem.downcheck', 'u32', '1 2 3', '1000', 'live', 'honour', 'Time between checks of a network interface that is down, in ms.', atLeast(30, 'downcheck timeout')),
  key('totem.fail_recv_const', 'u32', '1 2 3', '2500', 'live', 'honour', 'Token rotations without receiving any expected message before a new membership is formed.', ZERO),
  key('totem.seqno_unchanged_const', 'u32', '1 2 3', '30', 'live', 'honour', 'Token rotations without traffic before the token is held, unless `token_parking` stops it sooner.', ZERO),
  key('totem.token_parking', 'str', 'project', 'auto', 'live', 'honour', 'Whether the token of a healthy ring is held three to four rotations after the last message. `auto`: as `yes`, unless `seqno_unchanged_const` is set above 4.\nIt starts with the first ring in which all nodes allow it.', { words: parserWords('Invalid totem.token_parking. Should be auto, yes or no', 'auto', 'yes', 'no') }),
  key('totem.fast_path', 'str', 'project', 'no', 'live', 'honour', 'Whether a lightly loaded ring orders and acknowledges messages without waiting for the token to rotate. It needs `token_parking`, and is on only while all members allow it. Embedded nodes and `corosync-node` default to `yes`.\nNot with `totem.wire` 1.4 or 2.4.', { words: parserWords('Invalid totem.fast_path. Should be yes or no', 'yes', 'no') }),
  key('totem.heartbeat_failures_allowed', 'u32', '1 2 3', '0', 'start', 'honour', 'Number of missed heartbeats after which the token counts as lost; 0 disables heartbeats.'),
  key('totem.max_network_delay', 'u32', '1 2 3', '50', 'start', 'honour', 'Maximum network delay, in ms; used by heartbeats only.', atLeast(30, 'max_network_delay')),
  key('totem.window_size', 'u32', '1 2 3', '50', 'live', 'honour', 'Maximum number of messages that all nodes send during one token rotation.\nIf neither this nor `max_messages` is set, a ring without C nodes negotiates a larger window over `udp` and `udpu`.', ZERO),
  key('totem.max_messages', 'u32', '1 2 3', '17', 'live', 'honour', 'Maximum number of messages that one node sends per token visit.', ZERO),
  key('totem.ring_forwarding', 'str', 'project', 'no', 'live', 'honour', 'Whether bulk data travels from node to node along the ring, where that is measured to be faster than sending it to each node. A member whose uplink then becomes much slower can be removed. `auto`: as `yes`, unless `window_size` or `max_messages` is set.\nIt needs `knet` or `udpu`, and starts with the first ring in which all nodes allow it. Not with `totem.wire` 1.4 or 2.4.', { words: parserWords('Invalid totem.ring_forwarding. Should be auto, yes or no', 'auto', 'yes', 'no') }),
  key('totem.miss_count_const', 'u32', '1 2 3', '5', 'live', 'honour', 'Maximum number of token visits before a missing message is requested.', ZERO),
  key('totem.cancel_token_hold_on_retransmit', 'str', '2 3', '-|no|no', 'live', 'honour', '`yes` releases a held token when a retransmission is requested.', { words: YES_NO }),
  key('totem.remove_dead_daemons', 'str', 'project', 'auto', 'live', 'honour', 'When a node whose daemon has died is removed before the timeouts. `auto`: on a death notice from its host. `yes`: on ICMP port unreachable too. A firewall can imitate that, and the removed node may keep its quorum until its own timeouts, so fencing by watchdog has to wait longer. `no`: never.\nNot with `totem.wire` 1.4 or 2.4.', { words: { ...YES_NO, words: ['auto', 'yes', 'no'] } }),
  key('totem.remove_silent_hosts', 'str', 'project', 'no', 'live', 'honour', 'Whether a node whose host does not respond is removed within 1.5 s. That node may keep its old membership and quorum until its own timeouts, so fencing by watchdog has to wait longer.\nNot with `totem.wire` 1.4 or 2.4.', { words: YES_NO }),
  key('totem.remove_slow_nodes', 'str', 'project', 'no', 'live', 'honour', 'Whether a majority removes a node that stalls the ring for a fraction of a second. All members must set it. The removed node may still be running. Do not use it with Pacemaker, DLM, sbd or Proxmox, which would fence a host for a short pause.\nNot with `totem.wire` 1.4 or 2.4.', { words: { ...YES_NO, embeddedWords: ['auto'] } }),
  key('totem.threads', 'u32', '1 2 3', '0', 'refused', 'honour', 'The number of threads that share the encryption of bulk data with the ring thread.\nAt most one fewer than the CPU cores are started, and none without encryption. Nodes may use different values. Each takes about 11 MB. With `totem.wire` 1.4 or 2.4, they help only with a `max_messages` above the default.', RO),
  key('totem.vsftype', 'str', '1', '(ykd for the SA Forum data services)', 'start', 'honour', 'With `ykd`, the SA Forum services and the availability manager serve only in the primary component, in a file without a nodelist, member list or quorum provider. With `none`, the SA Forum services on two nodes or without a list of nodes follow the quorum even if both sides of a partition have it, and the writes of one side are lost. Use the same value on all nodes.'),
  // --- totem: knet
  key('totem.knet_pmtud_interval', 'u32', '3', '30', 'live', 'honour', 'Seconds between measurements of the path MTU, up to 86400.', ZERO),
  key('totem.knet_mtu', 'u32', '3', '0', 'live', 'honour', 'Size of the largest IP packet, in bytes, up to 65535; 0 measures it on each link.'),
  key('totem.knet_compression_model', 'str', '3', 'none', 'live', 'honour', 'Compression model for sent packets; the default is none.\nReceived packets may use any model.', { words: parserWords('Invalid compression model. Should be zlib, lz4, lz4hc, lzo2, lzma, bzip2 or zstd', 'zlib', 'lz4', 'lz4hc', 'lzo2', 'lzma', 'bzip2', 'zstd') }),
  key('totem.knet_compression_threshold', 'u32', '3', '0', 'live', 'honour', 'Packets up to this size, in bytes, are not compressed; at most 65536. 0 means 100.'),
  key('totem.knet_compression_level', 'i32', '3', '0', 'live', 'honour', 'Compression level; its meaning depends on the model.'),
  // --- totem: redundant rings of 1.x and 2.x
  key('totem.rrp_problem_count_timeout', 'u32', '1 2 3', '2000|2000|', 'start', 'honour', 'Time after which the problem counter of a ring falls by one, in ms.', ZERO),
  key('totem.rrp_problem_count_threshold', 'u32', '1 2 3', '10|10|', 'start', 'honour', 'Number of token problems after which a ring counts as faulty.', ZERO),
  key('totem.rrp_problem_count_mcast_threshold', 'u32', '1 2 3', '(10 rrp_problem_count_threshold)|(10 rrp_problem_count_threshold)|', 'start', 'honour', 'Number of multicast problems after which a ring counts as faulty; passive only.', ZERO),
  key('totem.rrp_token_expired_timeout', 'u32', '1 2 3', '(token_retransmit)|(token_retransmit)|', 'start', 'honour', 'Time after which a token counts as missing on the other ring, in ms; active only.', ZERO),
  key('totem.rrp_autorecovery_check_timeout', 'u32', '1 2 3', '1000|1000|', 'start', 'honour', 'Time between attempts to recover a faulty ring, in ms.', ZERO),
  // --- totem.interface
  key('totem.interface.linknumber', 'u8', '3', '0', 'none', 'honour', 'Number of the link that this section describes, 0 to 7.', { cmap: '' }),
  key('totem.interface.ringnumber', 'str', '1 2', '0', 'none', 'map', 'Number of the ring, in files without a nodelist and with `totem.wire` 1.4 or 2.4; otherwise ignored.'),
  key('totem.interface.bindnetaddr', 'str', '1 2 3', '(required)|(from nodelist)|(from nodelist)', 'start', 'honour', 'Address or network of the interface to use on this host, in files without a nodelist, and for a multicast ring of 1.4 or 2.4 that has no addresses in the nodelist; otherwise ignored.\nThe daemon waits for a late address, and follows a changed one.', { cmap: `${LINK}bindnetaddr` }),
  key('totem.interface.mcastaddr', 'str', '1 2 3', '(required)|(from cluster_name)|(from cluster_name)', 'start', 'honour', 'Multicast group (udp).', { cmap: `${LINK}mcastaddr` }),
  key('totem.interface.mcastport', 'u16', '1 2 3', '(5405 + link; from a link with broadcast on: + 2 link)', 'links', 'honour', 'UDP port. The transport udp also uses the next lower port.', { cmap: `${LINK}mcastport`, zero: 'default' }),
  key('totem.interface.broadcast', 'str', '1 2 3', 'no', 'start', 'honour', '`yes` sends to 255.255.255.255 instead of a group (udp).', { cmap: `${LINK}broadcast`, words: YES_NO }),
  key('totem.interface.ttl', 'u8', '1 2 3', '1', 'start', 'honour', 'Time to live of multicast packets; values other than 1 are allowed with udp only.', { cmap: `${LINK}ttl` }),
  key('totem.interface.knet_link_priority', 'u8', '3', '1', 'live', 'honour', 'Priority of the link. In passive mode, the working link with the highest priority carries the data.', { cmap: `${LINK}knet_link_priority`, zero: 'default' }),
  key('totem.interface.knet_ping_interval', 'u32', '3', '(token / (2 knet_pong_count))', 'live', 'honour', 'Time between pings on the link, in ms.', { cmap: `${LINK}knet_ping_interval`, zero: 'default' }),
  key('totem.interface.knet_ping_timeout', 'u32', '3', '(token / knet_pong_count)', 'live', 'honour', 'Time without a reply after which the link is down, in ms.\nC nodes since 3.1.8 do not start with less than 200.', { cmap: `${LINK}knet_ping_timeout`, zero: 'default' }),
  key('totem.interface.knet_ping_precision', 'u32', '3', '2048', 'live', 'honour', 'Maximum number of measurements that the average latency is computed from.', { cmap: `${LINK}knet_ping_precision`, zero: 'default' }),
  key('totem.interface.knet_pong_count', 'u32', '3', '2', 'live', 'honour', 'The link is up after this number of replies plus one; at most 255.', { cmap: `${LINK}knet_pong_count`, zero: 'default' }),
  key('totem.interface.knet_transport', 'str', '3', 'udp', 'links', 'honour', 'Protocol of the link. sctp is not supported: such a link is ignored with a warning.', { cmap: `${LINK}knet_transport`, words: validatedWords("Unrecognised knet_transport. expected 'udp' or 'sctp'", 'udp', 'sctp') }),
  key('totem.interface.member.memberaddr', 'str', '1 2 3', '', 'start', 'honour', 'Address of a node (udpu without a nodelist); the only key allowed in a member section.', { cmap: `${LINK}member.<number>` }),
  // --- nodelist
  key('nodelist.local_node_pos', 'str', '2 3', '(found)', 'none', 'silent', 'Written by the daemon (u32): position of this node. A value in the file is overwritten.', RO),
  key('nodelist.node.ring*_addr', 'str', '2 3', '', 'live', 'honour', 'Address or name of the node on link 0 to 7.', { cmap: `${NODE}ring*_addr`, ro: true }),
  key('nodelist.node.nodeid', 'u32', '2 3', '(IPv4 of ring0_addr; knet: required)', 'live', 'honour', 'Node id. With knet it is required and must be below 65536.', { cmap: `${NODE}nodeid`, ro: true, zero: 'default' }),
  key('nodelist.node.name', 'str', '2 3', '', 'live', 'honour', 'Name of the node. It is compared with the host name to find this node, and is required with several links.', { cmap: `${NODE}name`, ro: true }),
  key('nodelist.node.quorum_votes', 'u32', '2 3', '1', 'live', 'honour', 'Votes of the node.', { cmap: `${NODE}quorum_votes`, ro: true }),
  key('nodelist.node.shared_state', 'str', 'project', 'yes', 'live', 'honour', 'Whether the node is a voter for the coordination services (locks, maps, queues, ...). With `no`, it does not count towards the majority that commits writes, but its clients can still use all services.', { cmap: `${NODE}shared_state`, ro: true, words: YES_NO }),
  key('nodelist.node.**', 'str', '2 3', '', 'live', 'silent', 'Any other key of a node is stored for other programs.', { cmap: `${NODE}**`, ro: true }),
  // --- quorum
  key('quorum.provider', 'str', '1 2 3', '', 'refused', 'honour', 'Quorum algorithm: corosync_votequorum counts votes; corosync_ykd gives quorum to the partition that has at least half of the nodes of the last quorate partition; corosync_quorum_ykd is its name in 1.x.', { words: validatedWords('Invalid quorum provider', 'corosync_votequorum', 'corosync_ykd', 'corosync_quorum_ykd') }),
  key('quorum.shared_state', 'str', 'project', 'auto', 'refused', 'honour', "When replicated services commit a write. `majority`: when a majority of the voters has it. `follow`: when the cluster has quorum, so one of two nodes can continue; if both sides of a partition are quorate, both can grant a lock, and the writes of one are lost. `auto`: `majority`, except that SA Forum services on two nodes or without a nodelist follow a quorum that cannot split; see `totem.vsftype`. Use the same value on all nodes.", { ro: true, words: parserWords('Invalid quorum.shared_state value', 'auto', 'majority', 'follow') }),
  key('quorum.max_feature_level', 'u32', 'project', '', 'live', 'honour', 'Holds the coordination services at this feature level until the upgrade is finalized, so that nodes can return to the previous release. Set it to 8 on all nodes.\nA lower hold counts as 8, but stops services whose stored state is still below 8. Removing it takes effect when the coordination server restarts.'),
  key('quorum.expected_votes', 'u32', '2 3', '(from nodelist)', 'live', 'honour', 'Number of votes in the whole cluster; required without a nodelist.'),
  key('quorum.votes', 'u32', '1 2 3', '1', 'live', 'honour', 'Number of votes of this node, in files without a nodelist.'),
  key('quorum.two_node', 'u8', '2 3', '0', 'live', 'honour', '1: a cluster of two nodes stays quorate when one is lost. Enables wait_for_all unless that is set.'),
  key('quorum.wait_for_all', 'u8', '2 3', '0', 'start', 'honour', '1: the cluster becomes quorate for the first time only when all nodes are present.\nWith `totem.wire` 1.4, two_node does not enable it, except in files that name the service pacemaker.'),
  key('quorum.cancel_wait_for_all', 'str', '3', '', 'live', 'honour', 'Set it to 1 (u8) through cmap at run time to stop waiting for all nodes.'),
  key('quorum.last_man_standing', 'u8', '2 3', '0', 'start', 'honour', '1: the expected votes are recalculated as nodes leave.'),
  key('quorum.last_man_standing_window', 'u32', '2 3', '10000', 'start', 'honour', 'Delay before that recalculation, in ms.'),
  key('quorum.auto_tie_breaker', 'u8', '2 3', '0', 'start', 'honour', '1: half of the votes are enough for the partition that has the tie-breaker node.'),
  key('quorum.auto_tie_breaker_node', 'str', '2 3', 'lowest', 'start', 'honour', 'The tie-breaker node: lowest, highest, or a list of node ids.'),
  key('quorum.allow_downscale', 'u8', '2 3', '0', 'start', 'honour', '1: the expected votes decrease when nodes leave cleanly.'),
  key('quorum.expected_votes_tracking', 'u8', '2 3', '0', 'start', 'honour', '1: the highest expected votes seen are stored on disk.'),
  key('quorum.leaving_timeout', 'u32', '2 3', '', 'none', 'silent', 'The C daemon reads it, but never uses it.'),
  key('quorum.disallowed', 'str', '1', '', 'none', 'silent', 'Used by votequorum of 1.x.'),
  key('quorum.quorumdev_poll', 'str', '1', '', 'none', 'silent', 'Used by votequorum of 1.x.'),
  key('quorum.device.model', 'str', '2 3', '', 'live', 'honour', 'Model of the quorum device: net.'),
  key('quorum.device.votes', 'u32', '2 3', '(nodes - 1)', 'live', 'honour', 'Number of votes of the device. The algorithm ffsplit requires `votes: 1`.'),
  key('quorum.device.timeout', 'u32', '2 3', '10000', 'live', 'honour', 'Time without a poll after which the device loses its vote, in ms.'),
  key('quorum.device.sync_timeout', 'u32', '2 3', '30000', 'live', 'honour', 'The same timeout while the membership changes, in ms.'),
  key('quorum.device.master_wins', 'u8', '2 3', '0', 'live', 'honour', '1: the partition with the device is quorate.'),
  key('quorum.device.net.host', 'str', '2 3', '', 'live', 'honour', 'Host of the quorum server.'),
  key('quorum.device.net.port', 'str', '2 3', '5403', 'live', 'honour', 'TCP port of the quorum server.'),
  key('quorum.device.net.tls', 'str', '2 3', 'on', 'live', 'honour', 'on, off or required.'),
  key('quorum.device.net.algorithm', 'str', '2 3', 'ffsplit', 'live', 'honour', 'ffsplit or lms.\n2nodelms and test are meant for developers.'),
  key('quorum.device.net.tie_breaker', 'str', '2 3', 'lowest', 'live', 'honour', 'lowest, highest or a node id.'),
  key('quorum.device.net.connect_timeout', 'str', '2 3', '(0.8 timeout)', 'live', 'honour', 'Timeout for connecting to the server, in ms.'),
  key('quorum.device.net.force_ip_version', 'str', '2 3', '0', 'live', 'honour', '0, 4 or 6.'),
  key('quorum.device.net.keep_active_partition_tie_breaker', 'str', '3', 'on', 'live', 'honour', 'on or off. With on, ffsplit prefers the partition that was quorate before a tie.'),
  key('quorum.device.heuristics.mode', 'str', '2 3', 'off', 'live', 'honour', 'off, on or sync.'),
  key('quorum.device.heuristics.timeout', 'str', '2 3', '(0.5 timeout)', 'live', 'honour', 'Maximum run time of the commands, in ms.'),
  key('quorum.device.heuristics.sync_timeout', 'str', '2 3', '(0.5 sync_timeout)', 'live', 'honour', 'The same timeout while the membership changes, in ms.'),
  key('quorum.device.heuristics.interval', 'str', '2 3', '(3 timeout)', 'live', 'honour', 'Time between runs, in ms.'),
  key('quorum.device.heuristics.exec_*', 'str', '2 3', '', 'live', 'honour', 'A command to run.'),
  // --- logging, in the order in which it is read
  key('logging.fileline', 'str', '1 2 3', 'off', 'live', 'honour', 'Include the source file and line in log lines.', { words: switchWords('fileline') }),
  key('logging.function_name', 'str', '1 2 3', 'off', 'live', 'honour', 'Include the function name in log lines.', { words: switchWords('function_name') }),
  key('logging.timestamp', 'str', '1 2 3', 'off|off|hires', 'live', 'honour', 'Include the time in log lines; hires adds milliseconds.', { words: loggingWords('unknown value for timestamp', 'on', 'off', 'hires') }),
  key('logging.blackbox', 'str', '2 3', 'on', 'live', 'honour', 'Keep the latest log records, including debug ones, in a file for corosync-blackbox.', { words: switchWords('blackbox') }),
  key('logging.to_stderr', 'str', '1 2 3', 'yes', 'live', 'honour', 'Log to standard error.', { words: targetWords('to_stderr') }),
  key('logging.to_syslog', 'str', '1 2 3', 'yes', 'live', 'honour', 'Log to syslog.', { words: targetWords('to_syslog') }),
  key('logging.syslog_facility', 'str', '1 2 3', 'daemon', 'live', 'honour', 'Syslog facility.\nA logger_subsys section without this key resets it to daemon.', { words: loggingWords('unknown syslog facility specified', ...FACILITIES) }),
  key('logging.syslog_level', 'str', '1 2 3', '', 'live', 'map', 'Deprecated name of syslog_priority.', { words: priorityWords('syslog level') }),
  key('logging.syslog_priority', 'str', '1 2 3', 'info', 'live', 'honour', 'Least severe level that goes to syslog.', { words: priorityWords('syslog priority') }),
  key('logging.logfile', 'str', '1 2 3', '', 'live', 'honour', 'Path of the log file.\nThe file is created even if to_logfile is no.'),
  key('logging.to_file', 'str', '1 2 3', '', 'live', 'map', 'Deprecated name of to_logfile.', { words: targetWords('to_file') }),
  key('logging.to_logfile', 'str', '1 2 3', 'no', 'live', 'honour', 'Log to the file named by logfile.', { words: targetWords('to_logfile') }),
  key('logging.logfile_priority', 'str', '1 2 3', 'info', 'live', 'honour', 'Least severe level that goes to the file, and to standard error.', { words: priorityWords('logfile priority') }),
  key('logging.debug', 'str', '1 2 3', 'off', 'live', 'honour', 'on also logs debug messages, trace also trace messages.', { words: loggingWords('unknown value for debug', 'on', 'off', 'trace') }),
  key('logging.tags', 'str', '1 2 3', '', 'live', 'honour', 'What is traced while debug is on, separated by |: enter and leave (requests of clients), trace1 (messages delivered to a service), trace2 (tokens), trace3 (packets), trace4 (safe and released packets).\ntrace5 to trace8 select nothing. A logger_subsys section inherits the tags, but not debug. Trace lines hold no payload, and are dropped first if the log cannot keep up.'),
  key('logging.logger_subsys.subsys', 'str', '1 2 3', '(required)', 'live', 'honour', 'Name of the subsystem that this section configures, at most 63 characters. The SA Forum services and EVS are AMF, CKPT, CLM, EVS, EVT, LCK, MSG and TMR.', { cmap: 'logging.logger_subsys.<subsys>.subsys' }),
  key('logging.logger_subsys.*', 'str', '1 2 3', '(as above)', 'live', 'honour', 'Levels, log file, debug setting and tags of one subsystem, as above. to_stderr and to_syslog have no effect here.', { cmap: 'logging.logger_subsys.<subsys>.*' }),
  key('logging.logging_daemon.name', 'str', '3', '(required)', 'live', 'later', 'Name of the program that this section configures: qdevice, or corosync for this daemon.', { cmap: 'logging.logging_daemon.<name>.name' }),
  key('logging.logging_daemon.*', 'str', '3', '(as above)', 'live', 'later', 'Logging settings of that program; with subsys, of one of its subsystems.', { cmap: 'logging.logging_daemon.<name>.*' }),
  // --- access control
  key('uidgid.uid', 'str', '1 2 3', '', 'live', 'honour', 'Name or number of a user whose processes may connect. May be repeated.', { cmap: 'uidgid.config.uid.<number>', ro: true }),
  key('uidgid.gid', 'str', '1 2 3', '', 'live', 'honour', 'Name or number of a group whose processes may connect. May be repeated.', { cmap: 'uidgid.config.gid.<number>', ro: true }),
  // --- system
  key('system.qb_ipc_type', 'str', '3', 'native', 'refused', 'honour', 'IPC type for client programs: shared memory (shm) or sockets (socket). native means shm.\nPacemaker does not accept socket.', { ro: true, words: parserWords('Invalid system.qb_ipc_type', 'native', 'shm', 'socket') }),
  key('system.ipc_prefix', 'str', 'project', '', 'refused', 'honour', 'Prefix of the IPC names of the services (cmap, cpg, ...). It lets several daemons run on one host or in one network namespace.\nIf unset, the environment variable COROSYNC_IPC_PREFIX is used. The libraries of C corosync do not support it.', RO),
  key('system.ipc_group', 'str', 'project', '', 'refused', 'honour', 'Name or number of a group whose members may connect to a daemon on the portable engine, where uidgid does not apply. They get full control of the cluster.', RO),
  key('system.sched_rr', 'str', '3', 'yes', 'refused', 'honour', 'Run the ring thread with realtime scheduling.', { ro: true, words: parserWords('Invalid system.sched_rr value', 'yes', 'no') }),
  key('system.priority', 'str', '3', '0', 'refused', 'honour', 'Nice value if realtime scheduling is off: a number, max or min.', RO),
  key('system.move_to_root_cgroup', 'str', '3', 'auto', 'refused', 'honour', 'Move the daemon to the root control group, which may allow realtime scheduling.', { ro: true, words: parserWords('Invalid system.move_to_root_cgroup', 'yes', 'no', 'auto') }),
  key('system.allow_knet_handle_fallback', 'str', '3', 'no', 'refused', 'silent', 'The C daemon needs this to start knet without privileges. This daemon does not.', { ro: true, words: parserWords('Invalid system.allow_knet_handle_fallback', 'yes', 'no') }),
  key('system.state_dir', 'str', '3', '/var/lib/corosync', 'refused', 'honour', 'Directory for the ring id and other state; also the working directory of the daemon.', RO),
  key('system.udp_offload', 'str', 'project', 'yes', 'refused', 'honour', 'Pass several packets to the kernel in one call; the kernel or network card splits them (UDP segmentation offload).', { ro: true, words: parserWords('Invalid system.udp_offload', 'yes', 'no') }),
  key('system.status_listen', 'str', 'project', '', 'refused', 'honour', 'Address and port of the status server, such as 127.0.0.1:9644.\nIt serves a status page (/), /livez, /readyz, metrics for Prometheus (/metrics), /explain and /status.json. An address that is not loopback needs status_token_file or status_client_ca_file.', RO),
  key('system.status_show_names', 'str', 'project', 'no', 'refused', 'honour', 'Show the names of locks, elections, queues, maps, channels and clients on the status page, and label metrics by queue.', { ro: true, words: parserWords('Invalid system.status_show_names', 'yes', 'no') }),
  key('system.status_token_file', 'str', 'project', '', 'refused', 'honour', 'File with a token of at least 16 characters, which clients of the status server must send as a bearer token or as a password.', RO),
  key('system.status_cert_file', 'str', 'project', '', 'refused', 'honour', 'PEM file with the certificate chain of the status server, which then uses HTTPS. Needs status_key_file.', RO),
  key('system.status_key_file', 'str', 'project', '', 'refused', 'honour', 'PEM file with the private key for status_cert_file.', RO),
  key('system.status_client_ca_file', 'str', 'project', '', 'refused', 'honour', 'PEM file with certificate authorities. Clients of the status server must present a certificate that one of them has signed. Needs status_cert_file.', RO),
  key('qb.ipc_type', 'str', '2', 'native', 'refused', 'map', 'Deprecated name of system.qb_ipc_type.', { words: parserWords('Invalid qb ipc_type', 'native', 'shm', 'socket') }),
  // --- resources, nozzle, pload, cfg
  key('resources.watchdog_timeout', 'u32', '2 3', '6', 'live', 'later', 'Watchdog timeout, 2 to 120 s.'),
  key('resources.watchdog_device', 'str', '2 3', 'off', 'live', 'later', 'Watchdog device.'),
  key('resources.system.poll_period', 'u64', '2 3', '', 'none', 'silent', 'Has no effect.'),
  key('resources.system.**.poll_period', 'u64', '2 3', '3000', 'none', 'silent', 'Time between samples, in ms. The C daemon replaces a value from the file with 3000.'),
  key('resources.system.*.max', 'str', '2 3', '', 'live', 'honour', 'Highest allowed value of memory_used (percent) or load_15min.'),
  key('resources.system.*.recovery', 'str', '2 3', '', 'live', 'later', 'Action when the value exceeds max: none, watchdog, quit, reboot or shutdown.'),
  key('resources.process.poll_period', 'u64', '2 3', '', 'none', 'silent', 'Has no effect.'),
  key('resources.process.**.poll_period', 'u64', '2 3', '6000', 'none', 'silent', 'Time between checks of a process, in ms; written by the supervisor of the process.'),
  key('nozzle.name', 'str', '3', '', 'live', 'later', 'Name of the virtual network device.'),
  key('nozzle.ipaddr', 'str', '3', '', 'live', 'later', 'Network address of the device, to which the node id is added.'),
  key('nozzle.ipprefix', 'str', '3', '', 'live', 'later', 'Prefix length of the device.'),
  key('nozzle.macaddr', 'str', '3', '54:54:01:00:00:00', 'live', 'later', 'Hardware address; the node id replaces the last two bytes.'),
  key('pload.count', 'str', '1 2 3', '', 'none', 'silent', 'Load generator; a value from the file has no effect.'),
  key('pload.size', 'str', '1 2 3', '', 'none', 'silent', 'Load generator; a value from the file has no effect.'),
  key('cfg.shutdown_timeout', 'str', '3', '5000', 'none', 'silent', 'Takes effect only if set through cmap, as u32.'),
  // --- 1.x only
  key('compatibility', 'str', '1', 'whitetank', 'none', 'honour', 'How the services of 1.4 synchronise; must be the same on every node. Ignored with the protocols of 2.4 and 3.', { words: validatedWords("Invalid compatibility option '<value>' specified, must be none or whitetank.", 'whitetank', 'none') }),
  key('service.name', 'str', '1', '', 'none', 'map', 'Plug-in of 1.x; ignored in files with a nodelist. Built-in services are always loaded. pacemaker is started as a separate program, see ver.\nThe openais services are provided by corosync-services, and share no state with openais nodes. Other names are ignored with a warning.'),
  key('service.ver', 'str', '1', '0', 'none', 'honour', 'For pacemaker: 0 starts and stops pacemakerd together with this daemon, 1 leaves that to the service manager of the host.'),
  key('aisexec.user', 'str', '1', '', 'none', 'silent', 'Unused since 1.0.'),
  key('aisexec.group', 'str', '1', '', 'none', 'silent', 'Unused since 1.0.'),
  key('aisexec.defaultservices', 'str', '1', 'yes', 'none', 'warn', '`no` disabled the built-in services in 1.x; ignored.'),
  key('amf.mode', 'str', '1 project', 'disabled', 'start', 'honour', '`enabled` starts the agent of the availability manager with the daemon. Without `totem.secauth`, any host that can reach the ring can then lock or move services, and read their passwords.', { words: { words: ['enabled', 'disabled'], check: 'warned', reason: '' } }),
  key('lock.orphan_on_close', 'str', 'project', 'no', 'live', 'honour', 'Whether `saLckResourceClose` and `saLckFinalize` leave a lock with `SA_LCK_LOCK_ORPHAN` as an orphan, as in openais, instead of releasing it.\nEach `saLckInitialize` reads the key.', { words: YES_NO }),
  key('checkpoint.pipelining', 'str', 'project', 'no', 'live', 'honour', 'Whether `saCkptCheckpointWrite` and `saCkptSectionOverwrite` of the C library may return before the commit, for checkpoints with `SA_CKPT_WR_ACTIVE_REPLICA` or `SA_CKPT_WR_ACTIVE_REPLICA_WEAK`.\nEach `saCkptInitialize` reads the key.', { words: YES_NO }),
  key('event.pipelining', 'str', 'project', 'no', 'live', 'honour', 'Whether `saEvtEventPublish` of the C library may return before an event without retention is committed, as in openais, and callbacks are delivered in batches.\nEach `saEvtInitialize` reads the key.', { words: YES_NO }),
  key('event.delivery_queue_size', 'str', '1 project', '1000', 'live', 'honour', 'Unread events that a client of the SA Forum event service may have before it loses some.\nRead by saEvtInitialize.'),
  key('event.delivery_queue_resume', 'str', '1 project', '(half of the size)', 'live', 'honour', 'A full queue of events accepts more when its length drops below this.'),
]

/** Key prefixes that are read-only for clients, in addition to the keys marked in the table (spec: config 13.3). */
export const READ_ONLY_PREFIXES: readonly string[] = [
  'internal_configuration.',
  'runtime.services.',
  'runtime.config.',
  'runtime.totem.',
  'uidgid.config.',
  'system.',
  'nodelist.',
]

/** Read-only keys that exist only at run time, not in the configuration file. */
export const READ_ONLY_KEYS: readonly string[] = ['config.reload_in_progress', 'config.totemconfig_reload_in_progress']
