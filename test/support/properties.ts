// fast-check with the seed of the tests. By default, it draws a new seed on each run.

// biome-ignore lint/style/noRestrictedImports: all other files import it from here
import fc from 'fast-check'
import { TEST_SEED } from './seed.js'

fc.configureGlobal({ seed: TEST_SEED })

export { fc }
