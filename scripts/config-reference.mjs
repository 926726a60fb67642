// Groups the configuration keys (src/engine/config/schema.ts, which must be compiled first) into documented sections.
// generate-config-doc.mjs renders the result as the configuration reference and as corosync.conf(5).
import { SCHEMA } from '../dist/src/engine/config/schema.js'

/**
 * Each section's title, introduction and key pattern (the first match wins). Introductions are Markdown. As with the
 * keys, text after a line break appears only in the manual page.
 */
const SECTIONS = [
  ['totem.interface', 'One section per link.\n`<link>` in the map is the link number.', /^totem\.interface\./],
  [
    'totem: knet',
    'These keys apply to the knet transport; see [networking](network.md).\nValues that knet does not accept are ignored, with a warning at the start.',
    /^totem\.(knet_|link_mode)/,
  ],
  [
    'totem: redundant rings of 1.x and 2.x',
    'Only with `totem.wire` 1.4 and 2.4, which have up to two rings. Newer clusters use knet links.',
    /^totem\.rrp_/,
  ],
  [
    'totem: security',
    'Corosync 3 encrypts and authenticates packets only with knet; see [networking](network.md). 1.x and 2.x do so with udp and udpu, by default.\nKnet encrypts by default, as in corosync 3.2.0; corosync 3.0 and 3.1 do not, so a ring with them needs `secauth` in the file. A missing key is an error, unless all addresses are loopback addresses and the file has none of the keys secauth, crypto_cipher, crypto_hash, key and keyfile.',
    /^totem\.(secauth|crypto_|key)/,
  ],
  ['totem', 'The number 0 selects the default, unless the key gives 0 another meaning.', /^totem\./],
  ['nodelist', 'One `node` section per node, numbered from 0 in the order of the file.', /^nodelist\./],
  [
    'quorum',
    'With corosync_votequorum the daemon counts votes. Without a provider, every node is quorate.',
    /^quorum\.(?!device)/,
  ],
  ['quorum.device', 'For the quorum device, which is a separate program.', /^quorum\.device\./],
  [
    'logging',
    '\nThe keys are checked in this order. The first invalid value stops the start with exit status 7 (8 in files without a nodelist).',
    /^logging\./,
  ],
  [
    'uidgid',
    'Also read from every file in the directory `uidgid.d` next to the main file.\nWith `/etc/ais/corosync.conf`, `/etc/corosync/uidgid.d` is read too, and the log names the users and groups that it admits. An invalid file there is then skipped with a warning.',
    /^uidgid\./,
  ],
  ['system', '', /^(system|qb)\./],
  ['resources, nozzle, pload, cfg', '', /^(resources|nozzle|pload|cfg)\./],
  [
    'amf',
    'The availability manager starts applications, monitors them and fails them over. They are defined in a separate file, named by `COROSYNC_AMF_CONFIG_FILE` or `OPENAIS_AMF_CONFIG_FILE`; the default is `/etc/ais/amf.conf`, or `/etc/corosync/amf.conf`.\n`corosync -t` also checks that file. The first node that starts loads its definitions into the cluster, and they apply until `corosync-amf load FILE` replaces them. A node whose file differs logs this at startup.',
    /^amf\./,
  ],
  ['Keys of 1.x and openais', '', /./],
]

export function values(schema) {
  if (schema.words !== undefined) return schema.words.words.join(', ')
  const number = schema.type === 'str' ? 'text' : schema.type
  return schema.timer === undefined ? number : `${number}, at least ${schema.timer.min}`
}

const FIRST = ['totem', 'totem.interface', 'nodelist']

/** Returns the sections in document order, each with its title, introduction and keys. */
export function sections() {
  const groups = SECTIONS.map(([title, introduction]) => ({ title, introduction, keys: [] }))
  for (const schema of SCHEMA) groups[SECTIONS.findIndex(([, , paths]) => paths.test(schema.path))].keys.push(schema)
  const rank = ({ title }) => (FIRST.includes(title) ? FIRST.indexOf(title) : FIRST.length)
  return groups.filter(group => group.keys.length > 0).sort((a, b) => rank(a) - rank(b))
}
