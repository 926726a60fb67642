// Writes the state of agents.ts with this build, into the folder that is its argument. An agent does not join while the
// guard of its predecessor runs, and a guard lasts as long as its process, so the reader must be another process.

import { writeAgents } from './agents.js'
import { loadRelease, THIS_BUILD } from './release.js'

await writeAgents(await loadRelease(THIS_BUILD), process.argv[2]!)
