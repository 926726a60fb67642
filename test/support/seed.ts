// The seed of randomised tests. It is fixed, so that a commit passes always or never. `npm run campaign properties`
// tries others through TEST_SEED.

const text = process.env.TEST_SEED ?? '1'
if (!/^\d{1,9}$/.test(text)) throw new Error(`TEST_SEED must be an integer from 0 to 999999999, not '${text}'`)

export const TEST_SEED = Number(text)
