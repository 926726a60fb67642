// For `node --import`: the process loads the module in MUTATED_MODULE, a result of `mutate`, in place of the original.

import { installMutation } from './mutant-hooks.js'

if (process.env.MUTATED_MODULE !== undefined) installMutation(JSON.parse(process.env.MUTATED_MODULE))
