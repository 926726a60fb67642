// Renders docs/reference/configuration.md: one row per key, with its default in each corosync generation.
import { sections, values } from './config-reference.mjs'

const USE = {
  honour: 'honoured',
  map: 'mapped',
  warn: 'ignored with a warning',
  silent: 'ignored',
  error: 'an error',
  later: 'checked and stored only',
}

const RELOAD = {
  live: 'live',
  refused: 'refused',
  start: 'next start',
  links: 'new links only',
  crypto: 'reload, all crypto keys together',
  none: '–',
}

const GENERATIONS = { 1: '1.x', 2: '2.x', 3: '3.x', later: 'later 3.1', project: 'this project' }

function defaults(schema) {
  const [old, two, three] = schema.defaults.map(text => (text === '' ? 'none' : text === '-' ? '–' : text))
  return old === three && two === three ? three : `${old} / ${two} / ${three}`
}

function row(schema) {
  const cells = [
    `\`${schema.path}\``,
    values(schema),
    defaults(schema),
    schema.generations.map(each => GENERATIONS[each]).join(', '),
    RELOAD[schema.reload] + (schema.readOnly ? ', read-only' : ''),
    USE[schema.use],
    schema.doc,
  ]
  return `| ${cells.map(cell => cell.replaceAll('|', '\\|')).join(' | ')} |`
}

const HEAD =
  '| key | values | default 1.x / 2.x / 3.x | known to | change at run time | here | meaning |\n|---|---|---|---|---|---|---|'

export function markdown() {
  const body = sections().map(({ title, introduction, keys }) =>
    [`## ${title}`, introduction, [HEAD, ...keys.map(row)].join('\n')].filter(Boolean).join('\n\n'),
  )
  return `${INTRODUCTION}\n${body.join('\n\n')}\n`
}

const INTRODUCTION = `<!-- Written by scripts/generate-config-doc.mjs from src/engine/config/schema.ts. Change the table, not this file. -->

# corosync.conf

This page lists every key of corosync 1.x, 2.x and 3.x, and what corosync-ts does with it. \`corosync -t -c FILE\` checks a file without
touching the network, \`-t -v\` also prints every effective value and its origin, and marks keys that have no effect. Examples for each transport are in
\`conf/\`.

- The file holds sections (\`name {\` ... \`}\`), items (\`key: value\`) and comments (lines that begin with \`#\`), one per line of
  at most 510 bytes. The last value of a repeated key wins. Unknown keys are stored and have no effect; a warning
  names those that look misspelt.
- Numbers are decimal, without a unit. Times are in milliseconds unless stated otherwise.
- The file is the one given with \`-c\`, else \`COROSYNC_MAIN_CONFIG_FILE\`, else \`/etc/corosync/corosync.conf\`; if that does not
  exist, \`/etc/ais/corosync.conf\`. The state directory is
  \`system.state_dir\`, else \`STATE_DIRECTORY\`, else \`COROSYNC_RUN_DIR\`, else \`/var/lib/corosync\`.
- A comment needs a line of its own, and there are no quotes: after or around a value, both become part of it. \`corosync -t\`
  names such values.
- An address has no prefix length, brackets or port: write \`fd00::1\`, not \`[fd00::1]:5405\`. \`corosync -t\` names the part to remove.
- The file may have a byte-order mark, be in UTF-16, or have DOS or old Mac line ends. No-break spaces count as blanks, except in
  a file that the C daemon accepts with them. C nodes refuse most such files, so save a file for them as plain UTF-8.
- **Old files**, with \`bindnetaddr\` or \`member\` in an interface section and no nodelist, are read as corosync 1.x did: its
  defaults (the first column), node ids generated from the address as a little-endian word, peers from the member list, a section
  \`network\` in place of \`totem\`. They use the wire protocol of 1.4, unless \`totem.wire\` names another one:
  [from-1x-and-2x.md](../how-to/migrate.md#from-corosync-1x-and-2x).
- The default of \`transport\` is **knet** in files with a nodelist and udp in old files.
- \`-t\` exits with the status that the daemon would exit with at startup, and names the key.

Columns: *change at run time* says what happens when the key changes by a reload (corosync-cfgtool -R) or through cmap.
*Read-only* keys cannot be written by clients of the configuration map; a default in parentheses is computed from
the values named there; "–" means that this generation does not know the key.
`
