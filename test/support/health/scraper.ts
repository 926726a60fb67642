// A program on a host of a testbed that fetches URLs of other hosts. In: lines of JSON, [url, headers]. Out: one line
// of JSON for each, [status, body]; the status is 0 if there was no response.

import { createInterface } from 'node:readline'

for await (const line of createInterface({ input: process.stdin })) {
  const [url, headers] = JSON.parse(line) as [string, Record<string, string>]
  const reply = await fetch(url, { headers })
    .then(async response => [response.status, await response.text()])
    .catch(({ message }) => [0, message])
  console.log(JSON.stringify(reply))
}
