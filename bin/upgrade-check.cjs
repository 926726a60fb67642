// Checks that corosync.conf keeps its encryption in this release (docs/how-to/migrate.md). Takes the daemon's options.
require('./start.cjs')(['cli/upgrade-check'], (/** @type {{ main(args: string[]): Promise<void> }} */ { main }) =>
  main(process.argv.slice(2)),
)
