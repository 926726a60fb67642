// For `node --import`: the process loads the module in MUTATED_MODULE, a result of `mutate`, in place of the original.

import { register } from 'node:module'

register('./mutant-hooks.js', import.meta.url, { data: JSON.parse(process.env.MUTATED_MODULE ?? 'null') })
