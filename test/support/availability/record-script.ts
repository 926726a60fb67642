// Lets another process write a run record, so that the record names that process as its guard.

const AGENT = new URL('../../../src/failover/agent/', import.meta.url)

/** A script for `node -e`, in which `code` may use `host`, `writeRunRecord` and `openRunFolder`. */
export function recordScript(code: string): string {
  return `Promise.all([import('${AGENT}host/system-host.js'), import('${AGENT}guard/run-records.js')])
    .then(([{ SYSTEM_HOST: host }, { writeRunRecord, openRunFolder }]) => { ${code} })`
}
