// Makes HTTP requests inside the pod network for a test. In: a JSON line per request. Out: a JSON line per reply.

import { request } from 'node:http'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'

for await (const line of createInterface({ input: process.stdin })) {
  const { id, method, url, body } = JSON.parse(line)
  let isAnswered = false
  const reply = (status: number, body: string) => {
    if (!isAnswered) console.log(JSON.stringify({ id, status, body }))
    isAnswered = true
  }
  request(url, { method, signal: AbortSignal.timeout(30_000) }, response =>
    text(response).then(
      body => reply(response.statusCode ?? 0, body),
      error => reply(0, `${error}`),
    ),
  )
    .on('error', error => reply(0, `${error}`))
    .end(body)
}
