// Writes the state of agents.ts with this build, with the features of a release. Arguments: the folder, and
// that version. An agent does not join while the guard of its predecessor runs, and a guard lasts as long as its
// process, so the reader must be another process.

import { writeAgents } from './agents.js'
import { loadRelease, type ReleasedVersion, THIS_BUILD } from './release.js'

await writeAgents(await loadRelease(THIS_BUILD), process.argv[2]!, process.argv[3] as ReleasedVersion)
