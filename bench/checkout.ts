// Finds the checkout. `npm run bench` runs a copy of the benchmarks in a project that has installed the npm archive.

/** That project, relative to the checkout. */
export const BENCH_PROJECT = 'dist/bench-project/'

export const CHECKOUT = new URL(new URL('../../', import.meta.url).href.replace(new RegExp(`${BENCH_PROJECT}$`), ''))
