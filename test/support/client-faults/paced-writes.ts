// Faults that hit while the token is paced for a single writer on node 1, whose majority then includes node 3.

import { WAIT_MS } from '../processes/eventually.js'
import { CLIENT_HOST, ClientSite, lineOf, SERVERS } from './site.js'

const LOSS_PERCENT = 5

export function playPacedWrites(): Promise<void> {
  return ClientSite.run(async site => {
    await site.start(SERVERS, WAIT_MS)
    const options = { label: 'writer', servers: site.addresses, leaseMs: WAIT_MS, timeoutMs: WAIT_MS }
    const writer = site.client(CLIENT_HOST, 'writer', options)
    const series = async (name: string, repair?: () => void): Promise<void> => {
      writer.child.stdin!.write(`${name}\n`)
      await lineOf(writer, name)
      repair?.()
      await lineOf(writer, `${name}:`)
    }
    await series('healthy')
    site.server(3).signal('SIGSTOP')
    await series('frozen', () => site.server(3).signal('SIGCONT'))
    await series('rejoined')
    site.lose(LOSS_PERCENT)
    await series('lossy')
  })
}
