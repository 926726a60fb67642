// One small run of `npm run campaign booking`.

import { rmdirSync } from 'node:fs'
import { describe, it } from 'node:test'
import { runGuide } from '../../support/booking/guide.js'
import { newStateFolder } from '../../support/library/loopback.js'
import { WAIT_MS } from '../../support/processes/eventually.js'
import { unless } from '../../support/requirements.js'

describe('the booking service on three real nodes', { skip: unless('loopback network'), timeout: 600_000 }, () => {
  it('keeps every acknowledged booking through the steps of its guide', async t => {
    const directory = newStateFolder('corosync-guide-')
    await runGuide({ nodes: 3, megabytes: 0, directory, stallMs: WAIT_MS, report: line => t.diagnostic(line) })
    rmdirSync(directory)
  })
})
