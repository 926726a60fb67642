// The table of keys (src/engine/config/schema.ts, which has to be compiled first) as a reader wants it: in sections, in
// words. Two documents are made of it, by generate-config-doc.mjs.
import { SCHEMA } from '../dist/src/engine/config/schema.js'

/** Title, introduction, and the paths that belong there (the first match wins). Introductions are Markdown. */
const SECTIONS = [
  ['totem.interface', 'One section per link. `<link>` in the map is the link number.', /^totem\.interface\./],
  [
    'totem: knet',
    'For the knet transport: [knet.md](network.md). Numbers that knet does not accept are ignored, with a warning at the start.',
    /^totem\.(knet_|link_mode)/,
  ],
  [
    'totem: redundant rings of 1.x and 2.x',
    'Only with `totem.wire` 1.4 and 2.4, which have up to two rings. Newer clusters have the links of knet.',
    /^totem\.rrp_/,
  ],
  [
    'totem: security',
    'Corosync 3 encrypts and authenticates packets with knet only: [knet.md](network.md). 1.x and 2.x do it with udp and udpu, by default. The next release of the C daemon, after 3.1.10, encrypts by default with aes256 and sha256, and its default build refuses to run unencrypted. This daemon encrypts only if the file says so: set `secauth: on` on every node before you upgrade C nodes, or they form no ring with it. `corosync -t` warns if a key file exists but is not used.',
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
    'The keys are checked in this order. The first invalid value stops the start with exit status 7 (8 in files without a nodelist).',
    /^logging\./,
  ],
  ['uidgid', 'Also read from every file in the directory `uidgid.d` next to the main file.', /^uidgid\./],
  ['system', '', /^(system|qb)\./],
  ['resources, nozzle, pload, cfg', '', /^(resources|nozzle|pload|cfg)\./],
  [
    'amf',
    'Applications that fail over: the availability manager starts them, watches them, and moves their work. They are in a file of their own, which `COROSYNC_AMF_CONFIG_FILE` or `OPENAIS_AMF_CONFIG_FILE` names; else it is `/etc/ais/amf.conf`, or `/etc/corosync/amf.conf`. `corosync -t` checks that file, too. The first node that starts gives its applications to the cluster, and they stay until `corosync-amf load FILE` puts a changed file in force. The log of a node whose file differs says so when it starts.',
    /^amf\./,
  ],
  ['Keys of 1.x only', '', /./],
]

export function values(schema) {
  if (schema.words !== undefined) return schema.words.words.join(', ')
  const number = schema.type === 'str' ? 'text' : schema.type
  return schema.timer === undefined ? number : `${number}, at least ${schema.timer.min}`
}

const FIRST = ['totem', 'totem.interface', 'nodelist']

/** In the order of the documents: title, introduction, keys. */
export function sections() {
  const groups = SECTIONS.map(([title, introduction]) => ({ title, introduction, keys: [] }))
  for (const schema of SCHEMA) groups[SECTIONS.findIndex(([, , paths]) => paths.test(schema.path))].keys.push(schema)
  const rank = ({ title }) => (FIRST.includes(title) ? FIRST.indexOf(title) : FIRST.length)
  return groups.filter(group => group.keys.length > 0).sort((a, b) => rank(a) - rank(b))
}
