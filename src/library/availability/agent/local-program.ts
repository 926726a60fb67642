// A component that knows nothing of the availability manager: any program (spec: ais 9.4). In: orders to start and to
// end it. Out: whether that has worked, and word when it ends by itself.

import type { Component } from '../../../engine/config/amf/model.js'
import { StartedByCommand } from './component-commands.js'
import { attributesInText, type ComponentWork } from './component-frames.js'
import type { ComponentProgram } from './component-program.js'

export class LocalProgram implements ComponentProgram {
  readonly #started: StartedByCommand

  /** `ended`: by itself. */
  constructor(dn: string, component: Component, ended: (reason: string) => void) {
    this.#started = new StartedByCommand(dn, component, ['instantiate', 'terminate'], ended)
  }

  /** It finds the attributes of its work in its environment. */
  instantiate(work: readonly ComponentWork[]): Promise<void> {
    return this.#started.start(Object.assign({}, ...work.map(({ attributes }) => attributesInText(attributes))))
  }

  terminate(): Promise<void> {
    return this.#started.stop()
  }

  cleanUp(): Promise<void> {
    return this.#started.kill()
  }

  /** It is started for its work, and ends with that. */
  async assign(): Promise<void> {
    throw new Error('it takes no work while it runs')
  }
}
