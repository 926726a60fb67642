// Whether the sockets of a program's connections keep it running. They do, unless it says otherwise. In: sockets. Must
// not know: what they are for.

import type { Socket } from 'node:net'

export class LoopHold {
  readonly #sockets = new Set<Socket>()
  #isHeld = true

  add(socket: Socket): void {
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
    if (!this.#isHeld) socket.unref()
  }

  /** True: the program runs on while there are connections. */
  hold(isHeld: boolean): void {
    this.#isHeld = isHeld
    for (const socket of this.#sockets) {
      if (isHeld) socket.ref()
      else socket.unref()
    }
  }
}
