// One process of the example shop that scripts/pictures.mjs photographs: `node pictures-client.mjs ROLE-NUMBER`.
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'corosync-ts/client'

const label = process.argv[2] ?? ''
const [role] = label.split('-')
const client = await connect({ label })
const forever = () => sleep(3_600_000)

if (role === 'web') {
  await client.lock('catalog', { shared: true })
  const first = label === 'web-1' ? 0 : 1000
  for (let i = first; i < first + 206; i++) {
    await client.map('carts').set(`customer/${i}`, { items: [{ article: 4711, count: 1 }] })
    if (i % 4 === 0) await client.map('prices').set(`article/${i}`, 1999)
    if (i % 3 === 0) await client.queue('mail').put({ customer: i }, { maxAttempts: 1 })
    if (i % 40 === 0) await client.queue('reports').put({ customer: i }, { delayMs: 3_600_000 })
  }
} else if (role === 'worker') {
  let isFirst = true
  client.queue('thumbnails').work(() => sleep(100))
  client.queue('mail').work(
    async () => {
      if (!isFirst) return sleep(4000)
      isFirst = false
      throw new Error('no such mailbox')
    },
    { concurrency: 2 },
  )
  await client.lock('invoice/2041', forever)
} else {
  await client.elect('scheduler', () => client.lock('backup', forever))
}
