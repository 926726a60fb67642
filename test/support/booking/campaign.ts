// `npm run campaign booking`: guide.ts on clusters of several sizes. Exit status 1 after a violation or a stall.

import { existsSync } from 'node:fs'
import { refuse, wholeNumber } from '../../../bench/command-line.js'
import { readOptions } from '../../../bench/options.js'
import { runGuide } from './guide.js'

const options = readOptions({
  nodes: { type: 'string', default: '3,16' },
  /** The size of the state. Above 0, no event loop may block for 200 ms of CPU time. */
  megabytes: { type: 'string', default: '0' },
  directory: { type: 'string', default: '/var/tmp' },
  /** A wait that takes longer counts as a stall. */
  'stall-seconds': { type: 'string', default: '180' },
})
const sizes = options.nodes.split(',').map(each => wholeNumber('nodes', each, 3, 16))
const megabytes = wholeNumber('megabytes', options.megabytes, 0, 900)
const stallMs = wholeNumber('stall-seconds', options['stall-seconds'], 1, 86_400) * 1000
const { directory } = options
if (!existsSync(directory)) refuse(`--directory: ${directory} does not exist`)

for (const nodes of sizes) {
  const report = (line: string): void => console.log(`${nodes} nodes, ${line}`)
  await runGuide({ nodes, megabytes, directory, stallMs, report }).catch((error: Error) => {
    report(`FAILED: ${error.message}`)
    process.exitCode = 1
  })
}
