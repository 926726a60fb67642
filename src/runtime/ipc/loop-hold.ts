// Controls whether the sockets of a client's connections keep the process alive, which they do by default. In: sockets.
// Does not know what they are for.

import type { Socket } from 'node:net'

export class LoopHold {
  readonly #sockets = new Set<Socket>()
  #isHeld = true

  add(socket: Socket): void {
    this.#sockets.add(socket)
    socket.once('close', () => this.#sockets.delete(socket))
    if (!this.#isHeld) socket.unref()
  }

  /** If true, the process stays alive while there are open connections. */
  hold(isHeld: boolean): void {
    this.#isHeld = isHeld
    for (const socket of this.#sockets) {
      if (isHeld) socket.ref()
      else socket.unref()
    }
  }
}
