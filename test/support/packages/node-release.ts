// Finds the unpacked release of the running Node.js, for the option --node of the package scripts.

import { existsSync } from 'node:fs'
import { join } from 'node:path'

/** Undefined for a distribution's Node.js. The second place is that of scripts/with-node.sh. */
export const NODE_RELEASE: string | undefined = ['.', `node_modules/node-linux-${process.arch}`]
  .map(place => join(process.execPath, '../..', place))
  .find(folder => existsSync(join(folder, 'LICENSE')))
