// Renders docs/reference/configuration.md: one row per key that has an effect, then the names of the others.
import { sections, values } from './config-reference.mjs'

const UNUSED = { silent: 'Ignored', warn: 'Ignored with a warning', later: 'Only checked and stored' }

const RELOAD = { live: 'live', crypto: 'live', links: 'new links only' }

const VERSIONS = ['1.x', '2.x', '3.x']

/** The default of the newest generation that knows the key, then those that differ from it. */
function defaults(schema) {
  const known = schema.defaults
    .map((text, index) => ({ text: text || 'none', version: VERSIONS[index] }))
    .filter(({ text }) => text !== '-')
  const newest = known.at(-1)?.text
  if (newest === undefined) return ''
  const older = [...new Set(known.map(({ text }) => text))]
    .filter(text => text !== newest)
    .map(text => {
      const versions = known.filter(each => each.text === text).map(each => each.version)
      return `${versions.join(', ')}: ${text}`
    })
  return [newest, ...older].join('; ')
}

function origin({ generations }) {
  if (generations.includes('later')) return 'after C 3.1.7'
  if (generations.includes('project')) return generations.length === 1 ? 'extension' : ''
  return generations.includes('3') ? '' : `from ${generations.map(each => `${each}.x`).join(' and ')}`
}

/** Leaves the corner cases, which follow a line break, to the manual page. */
const summary = text => text.split('\n')[0]

function row(schema) {
  const notes = [RELOAD[schema.reload], origin(schema)].filter(Boolean).join(', ')
  const meaning = summary(schema.doc) + (notes && ` *(${notes})*`)
  const cells = [`\`${schema.path}\``, values(schema), defaults(schema), meaning]
  return `| ${cells.map(cell => cell.replaceAll('|', '\\|')).join(' | ')} |`
}

/** Only corosync-qdevice reads these, and a first set-up needs none of them. */
const DEVICE_TUNING = /^quorum\.device\.(heuristics\.|net\.(?!host|algorithm|tls))/

const HEAD = '| key | values | default | meaning |\n|---|---|---|---|'

function unusedKeys() {
  const keys = sections().flatMap(section => section.keys)
  const lists = Object.entries(UNUSED).map(([use, label]) => {
    const names = keys.filter(schema => schema.use === use).map(schema => `\`${schema.path}\``)
    return `- ${label}: ${names.join(', ')}.`
  })
  return `## Keys without effect\n\nThese have no effect in the file. \`man corosync.conf\` describes them.\n\n${lists.join('\n')}`
}

export function markdown() {
  const body = sections().map(({ title, introduction, keys }) => {
    const rows = keys.filter(schema => !(schema.use in UNUSED) && !DEVICE_TUNING.test(schema.path)).map(row)
    return [`## ${title}`, summary(introduction), [HEAD, ...rows].join('\n')].filter(Boolean).join('\n\n')
  })
  return `${INTRODUCTION}\n${[...body, unusedKeys()].join('\n\n')}\n`
}

const INTRODUCTION = `<!-- Written by scripts/generate-config-doc.mjs from src/engine/config/schema.ts. Change the table, not this file. -->

# corosync.conf

Most clusters need only \`totem.version\`, \`totem.cluster_name\`, \`totem.secauth\`, a \`nodelist\` and \`quorum.provider\`: start from [the example](../../conf/corosync.conf.example.knet). \`corosync -t\` checks the file, and \`-t -v\` prints every effective value and its origin.

The file is \`/etc/corosync/corosync.conf\`, unless \`-c\` names another. \`man corosync.conf\` has the corner cases of each key, and the heuristics and further keys of the quorum device.

- Each line holds \`section {\`, \`}\`, \`key: value\` or a \`#\` comment. Quotes and trailing comments become part of a value.
- Times are in milliseconds unless stated otherwise.
- For C nodes, save the file as [plain UTF-8](differences.md#configuration-and-reload).
- [Old files](../how-to/migrate.md#from-corosync-1x-and-2x), with \`bindnetaddr\` or \`member\` and no nodelist, get the defaults and protocol of 1.x.

A default in parentheses is computed. *Live* keys can [change at run time](../how-to/operations.md#changing-a-running-cluster); the others need a restart. The C daemon ignores *extensions*.
`
