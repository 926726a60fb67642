// Descriptions of the recorded configuration files (test/data/config, test/data/captures/legacy-configs.txt), for test
// titles. Each completes the phrase "a file with ...".

import assert from 'node:assert/strict'

/** By directory name, without the prefix "ok-". */
const SAMPLES: Readonly<Record<string, string>> = {
  'all-timers': 'explicit values for the Totem timers',
  'five-nodes-coefficient': 'five nodes and a token_coefficient',
  resources: 'a resources section',
  'minimal-knet': 'a minimal knet setup',
  'two-nodes-quorum': 'two nodes and votequorum',
  crlf: 'CRLF line endings',
  'no-spaces-around': 'no spaces around braces and colons',
  comments: 'comments',
  'dup-key-last-wins': 'a key that is set twice',
  'unknown-keys-sections': 'unknown keys and sections',
  'udpu-auto-nodeid': 'the udpu transport and no node ids',
  'udp-cluster-name': 'a multicast address that is derived from the cluster name',
  'udp-broadcast': 'UDP broadcast',
  'warn-bindnetaddr': 'both bindnetaddr and a nodelist',
  'warn-totem-nodeid': 'a deprecated nodeid in the totem section',
  'two-links': 'two knet links',
  'secauth-inline-key': 'secauth and an inline encryption key',
  'line-510': 'a line of the maximum length (510 bytes)',
  'logging-full': 'a fully specified logging section',
  'value-with-hash-colon-closebrace': 'a value that contains "#", ":" and "}"',
  'token-126': 'a token timeout of only 126 ms',
  'legacy-sections-ignored': 'obsolete corosync 1.x sections',
  uidgid: 'uidgid sections',
  'bad-brace-next-line': 'an opening brace on a line of its own',
  'bad-one-line-section': 'a whole section on one line',
  'bad-missing-close': 'a missing closing brace',
  'bad-text-after-close': 'text after a closing brace',
  'bad-brace-in-value': 'an opening brace in a value',
  'bad-line-511': 'a line that is one byte too long',
  'bad-key-chars': 'a space in a key name',
  'bad-path-too-long': 'a key path that is too long',
  'bad-int-text': 'a unit after an integer',
  'bad-int-range-u16': 'a port number above 65535',
  'bad-config-version-text': 'a config_version that is not a number',
  'bad-cipher': 'an unsupported cipher',
  'bad-member-key': 'an unknown key in a member section',
  'bad-logger-no-subsys': 'a logger_subsys section that names no subsystem',
  'bad-uidgid-user': 'an unknown user in a uidgid section',
  'bad-system-sched': 'an invalid value of system.sched_rr',
  'bad-log-timestamp': 'an invalid value of logging.timestamp',
  'bad-logfile-path': 'a log file in a nonexistent directory',
  'bad-version-missing': 'no totem.version',
  'bad-no-nodelist': 'no nodelist',
  'bad-local-node': 'a nodelist that omits the local node',
  'bad-transport': 'an unknown transport',
  'bad-knet-no-nodeid': 'a knet node that has no id',
  'bad-dup-nodeid': 'a duplicate node id',
  'bad-cipher-without-hash': 'a cipher but neither a hash nor a key',
  'bad-crypto-udpu': 'encryption on the udpu transport',
  'bad-token-125': 'a token timeout that is too short (125 ms)',
  'bad-consensus-lt-join': 'a consensus timeout below the join timeout',
  'bad-uneven-links': 'nodes that differ in their number of links',
  'bad-two-links-no-names': 'two links but no node names',
  'bad-ring8': 'a link number above 7',
  'bad-ttl-knet': 'a ttl on the knet transport',
  'bad-link-mode': 'an unknown knet link mode',
  'bad-state-dir': 'a nonexistent state directory',
  'l-udp-multicast': 'UDP multicast',
  'l-udpu-members': 'the udpu transport and a member list',
  'l-nodeid-explicit': 'an explicit node id',
  'l-broadcast': 'UDP broadcast',
  'l-compat-none': 'the setting "compatibility: none"',
  'l-compat-bad': 'an invalid compatibility value',
  'l-two-rings-passive': 'two redundant rings in passive mode',
  'l-two-rings-none': 'two rings but no rrp_mode',
  'l-rrp-mode-bad': 'an invalid rrp_mode',
  'l-ring-2': 'a ring number above 1',
  'l-no-mcastaddr': 'no multicast address',
  'l-no-interface': 'no interface section',
  'l-not-multicast': 'a unicast address as mcastaddr',
  'l-ipv6-no-nodeid': 'IPv6 but no node id',
  'l-ttl-udpu': 'a ttl on the udpu transport',
  'l-version-1': 'the unsupported totem.version 1',
  'l-secauth-no-key': 'secauth enabled but no key file',
  'l-service-unknown': 'an unknown service',
  'l-log-bad-facility': 'an unknown syslog facility',
  'l-brace-next-line': 'an opening brace on a line of its own',
  'l-no-closing': 'a missing closing brace',
}

/** By the name of the first capture in a heading, without the version and the number of nodes. */
const CAPTURES: Readonly<Record<string, string>> = {
  'udp-plain': 'unencrypted multicast',
  'secauth-sober128': 'SOBER-128 encryption',
  'secauth-nss': 'NSS encryption',
  'secauth-new-sober': 'SOBER-128 encryption and "crypto_accept: new"',
  'secauth-threads': 'encryption in worker threads',
  'rrp-active-cut': 'two redundant rings in active mode',
  'rrp-passive-cut': 'two redundant rings in passive mode',
  'rrp-passive-reenable': 'two redundant rings and a long auto-recovery interval',
  'compat-none': 'the setting "compatibility: none"',
  votequorum: 'votequorum',
  ykd: 'the YKD quorum provider',
  'nodeid-order': 'an explicit node id',
  'ipv6-udp': 'IPv6 multicast',
  broadcast: 'UDP broadcast',
  'udpu-members': 'the udpu transport and a member list',
  'udpu-member': 'the udpu transport and a member list',
  'crypto-aes256-sha1': 'the default encryption (aes256 and sha1)',
  'crypto-CIPHER-HASH': 'an explicit cipher and hash',
  'votequorum-udpu': 'votequorum and the udpu transport',
}

export function describeSample(id: string): string {
  const description = SAMPLES[id.replace(/^ok-/, '')]
  assert.ok(description !== undefined, `the sample file ${id} has no description`)
  return description
}

export function describeCapture(heading: string): string {
  const description = CAPTURES[/^legacy\d\d-([\w-]+)-\dn/.exec(heading)?.[1] ?? '']
  assert.ok(description !== undefined, `the configuration of ${heading} has no description`)
  return description
}
