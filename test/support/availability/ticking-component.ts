// A component that writes a line into a file every few milliseconds while it is active: the time, its node and process.

import { appendFileSync } from 'node:fs'
import { managedComponent } from 'corosync-ts'

const TICK_MS = 5

const [file = '', node] = process.argv.slice(2)
const component = managedComponent()
let timer: NodeJS.Timeout | undefined

/** The monotonic clock is shared by all processes of the machine. */
const tick = () => appendFileSync(file, `${process.hrtime.bigint() / 1_000_000n} ${node} ${process.pid}\n`)

component.on('active', () => {
  tick()
  timer = setInterval(tick, TICK_MS)
})
component.on('quiesce', () => {
  clearInterval(timer)
  tick()
})
await component.ready()
