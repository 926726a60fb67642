// A reporter for node's test runner: one line for each test, 'ran' or 'skipped: NAME # REASON'. Tests that a pattern
// left out, which Node 20 reports as skipped, and files and suites that ran have none.
export default async function* outcomes(events) {
  for await (const { type, data } of events) {
    if (type !== 'test:pass' && type !== 'test:fail') continue
    if (data.skip === undefined) {
      if (data.details.type !== 'suite' && !/\.test\.m?js$/.test(data.name)) yield 'ran\n'
    } else if (data.skip !== 'test name does not match pattern') {
      yield `skipped: ${data.name} # ${data.skip === true ? 'SKIP' : data.skip}\n`
    }
  }
}
