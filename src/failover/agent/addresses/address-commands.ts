// The process that changes floating addresses. It is separate from the agent and the guard, because its system calls
// can block, and because it is killed if a refresh is late. Arguments:
//   keep PID                    serves the agent with that process id, over standard input and output
//   remove ADDRESS [INTERFACE]  the cleanup, which the guard runs
//   status ADDRESS [INTERFACE]  the probe; exits with 0 if this host has the address, and with 7 if not

import { OCF_NOT_RUNNING } from '../../../engine/config/amf/component-types.js'
import type { Host } from '../host/host.js'
import { copiesOfAddress, removeFloatingAddress } from './address-interfaces.js'
import { AddressKeeper } from './address-keeper.js'
import { ADDRESS_TICK_MS } from './address-lifetime.js'
import type { KeeperRequest } from './address-messages.js'

function keep(host: Host, agent: number): void {
  // A later agent may hand the address over at once, so no refresh may follow the exit of this one.
  host.native.exitWithParent(agent)
  // A service manager may send these signals to all processes of a service, while the agent still needs the addresses.
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) host.onSignal(signal, () => {})
  const keeper = new AddressKeeper(host)
  let request: KeeperRequest | undefined
  const step = (): void => request && host.print(JSON.stringify(keeper.step(request)))
  const timer = host.setInterval(step, ADDRESS_TICK_MS).unref()
  host.readLines(host.stdin).on('line', line => {
    request = JSON.parse(line)
    step()
    timer.refresh()
  })
}

export function runAddressCommand(host: Host): void {
  const [action, argument = '', name] = host.argv.slice(2)
  const address = { ip: argument, prefixLength: 0, ...(name !== undefined && { interface: name }) }
  try {
    if (action === 'keep') keep(host, Number(argument))
    else if (action === 'remove') removeFloatingAddress(host, host.native.readInterfaces(), address)
    else if (copiesOfAddress(host.native.readInterfaces(), address).length === 0) host.setExitCode(OCF_NOT_RUNNING)
  } catch (error) {
    host.printError((error as Error).message.split('\n')[0]!)
    host.setExitCode(1)
  }
}
