// Renders man/corosync.conf.5: the meaning, values and reload behaviour of each key.
import { FILE_BYTES_MAX } from '../dist/src/base/file-limit.js'
import { sections, values } from './config-reference.mjs'

const TYPES = { text: 'Text', u8: 'Number', u16: 'Number', u32: 'Number', i32: 'Number', u64: 'Number' }

const USE = { silent: 'Ignored in the file.', warn: 'Ignored, with a warning.', later: 'Stored, but without effect.' }

const DOCUMENTS = '/usr/share/doc/corosync-ts/reference/'

/**
 * Converts Markdown to roff. Code becomes bold, links become file paths, and leading control characters are escaped.
 */
function roff(text) {
  return text
    .replaceAll('\\', '\\e')
    .replace(/\[[^\]]+\]\(([^)]+)\)/g, `${DOCUMENTS}$1`)
    .replace(/`([^`]+)`/g, (_, code) => `\\fB${code.replaceAll('-', '\\-')}\\fR`)
    .replace(/^[.']/, '\\&$&')
}

/** Puts each sentence on its own line, as mdoc requires. */
function sentences(text) {
  return roff(text.trim()).replace(/([.:]) (?=[A-Z`\\])/g, (match, end) => (end === '.' ? '.\n' : match))
}

function valuesText(schema) {
  const [type, ...rest] = values(schema).split(', ')
  return [TYPES[type] ?? `One of ${type}`, ...rest].join(', ')
}

function defaultText({ defaults: [old, , now] }) {
  if (now === '' || now === '-') return ''
  return `default ${now}${old !== now && old !== '' && old !== '-' ? `, in files of 1.x ${old}` : ''}`
}

const CHANGE = {
  live: 'a change takes effect at once',
  refused: 'cannot change while the daemon runs',
  start: 'a change takes effect at the next start',
  links: 'a change takes effect for new links',
  crypto: 'a change takes effect at a reload',
}

function item(schema) {
  const access = schema.readOnly && 'read-only'
  const facts = [valuesText(schema), defaultText(schema), CHANGE[schema.reload], access].filter(Boolean).join('; ')
  const place = !schema.cmap ? [] : [`In the map: \\fB${schema.cmap}\\fR.`]
  const use = USE[schema.use] === undefined ? [] : [USE[schema.use]]
  return [`.It Ic ${schema.path}`, sentences(schema.doc), `${roff(facts)}.`, ...place, ...use].join('\n')
}

export function manual() {
  const body = sections().map(({ title, introduction, keys }) =>
    [
      `.Ss ${title}`,
      ...(introduction ? [sentences(introduction)] : []),
      '.Bl -tag -width Ds',
      ...keys.map(item),
      '.El',
    ].join('\n'),
  )
  return `${BEFORE}${body.join('\n')}\n${AFTER}`
}

const BEFORE = `.\\" Written by scripts/generate-config-doc.mjs from src/engine/config/schema.ts. Change the table, not this file.
.Dd December 18, 2026
.Dt COROSYNC.CONF 5
.Os corosync-ts
.Sh NAME
.Nm corosync.conf
.Nd configuration of the cluster engine
.Sh DESCRIPTION
The file is the same on all nodes.
Like the key file, it has at most ${FILE_BYTES_MAX >> 20} MiB.
It holds sections, items and comments, one per line of at most 510 bytes:
.Bd -literal -offset indent
totem {
	version: 2
	cluster_name: example
	secauth: on
}
nodelist {
	node {
		name: node1
		nodeid: 1
		ring0_addr: 192.0.2.1
	}
	node {
		name: node2
		nodeid: 2
		ring0_addr: 192.0.2.2
	}
}
quorum {
	provider: corosync_votequorum
	two_node: 1
}
.Ed
.Pp
A comment is a line that begins with
.Ql # .
After a value it is part of the value, and so are quotes.
Numbers are decimal; times are in milliseconds unless stated otherwise.
The last value of a repeated item wins.
Unknown items have no effect.
Addresses have no prefix length, brackets or port.
.Pp
A file with
.Ic bindnetaddr
or
.Ic member
and no nodelist gets the defaults and protocol of 1.x.
Its node ids are the addresses as little-endian words, and
.Ic network
may replace
.Ic totem .
.Pp
.Ql corosync -t
checks the file,
.Ql corosync -t -v
also prints the effective value of every key.
After a change on all nodes,
.Ql corosync-cfgtool -R
on one of them reloads it on all nodes.
With the protocol of 1.4, run that command on every node.
.Sh KEYS
Keys are written with their section names as a prefix, as in the output of
.Xr corosync-cmapctl 8 :
.Ic totem.token
is the item
.Ic token
of the section
.Ic totem .
A read-only key changes only through the file: a write through the configuration map returns
.Dv CS_ERR_ACCESS .
The defaults of corosync 2.x are in
.Pa ${DOCUMENTS}configuration.md .
`

const AFTER = `.Sh FILES
.Bl -tag -width Ds
.It Pa /etc/corosync/corosync.conf
.It Pa /usr/share/doc/corosync-ts/examples/
A file for each transport.
.El
.Sh SEE ALSO
.Xr corosync 8 ,
.Xr corosync-cfgtool 8 ,
.Xr corosync-cmapctl 8 ,
.Xr corosync-keygen 8
`
