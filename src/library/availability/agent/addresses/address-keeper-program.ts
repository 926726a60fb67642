// The process that changes floating addresses. It is separate from the agent and the guard, because its system calls
// can block, and because it is killed if a refresh is late. Arguments:
//   keep PID                    serves the agent with that process id, over standard input and output
//   remove ADDRESS [INTERFACE]  the cleanup, which the guard runs
//   status ADDRESS [INTERFACE]  the probe; exits with 0 if this host has the address, and with 7 if not

import { createInterface } from 'node:readline'
import { exitWithParent } from '../../../../base/sys/kill-timer.js'
import { readInterfaces } from '../../../../base/sys/netlink.js'
import { OCF_NOT_RUNNING } from '../../../../engine/config/amf/component-types.js'
import { copiesOfAddress, removeFloatingAddress } from './address-interfaces.js'
import { AddressKeeper } from './address-keeper.js'
import { ADDRESS_TICK_MS } from './address-lifetime.js'
import type { KeeperRequest } from './address-messages.js'

function keep(agent: number): void {
  // A later agent may hand the address over at once, so no refresh may follow the exit of this one.
  exitWithParent(agent)
  // A service manager may send these signals to all processes of a service, while the agent still needs the addresses.
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(signal, () => {})
  const keeper = new AddressKeeper()
  let request: KeeperRequest | undefined
  const step = (): void => request && console.log(JSON.stringify(keeper.step(request)))
  const timer = setInterval(step, ADDRESS_TICK_MS).unref()
  createInterface({ input: process.stdin }).on('line', line => {
    request = JSON.parse(line)
    step()
    timer.refresh()
  })
}

const [action, argument = '', name] = process.argv.slice(2)
const address = { ip: argument, prefixLength: 0, ...(name !== undefined && { interface: name }) }
try {
  if (action === 'keep') keep(Number(argument))
  else if (action === 'remove') removeFloatingAddress(readInterfaces(), address)
  else if (copiesOfAddress(readInterfaces(), address).length === 0) process.exitCode = OCF_NOT_RUNNING
} catch (error) {
  console.error((error as Error).message.split('\n')[0])
  process.exitCode = 1
}
