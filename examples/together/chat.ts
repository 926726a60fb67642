// A chat: each typed line goes to all nodes. A node that joins later gets the lines of the last minute.

import { createInterface } from 'node:readline'
import { cluster } from './node.js'

const chat = await cluster.channel<string>('chat')

createInterface({ input: process.stdin }).on('line', line => chat.publish(line, { retainMs: 60_000 }))

for await (const { nodeId, value } of await chat.subscribe({ retained: true })) console.log(`node ${nodeId}: ${value}`)
