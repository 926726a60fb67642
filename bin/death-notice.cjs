// Sends the death notice of a node whose process has exited (docs/reference/membership.md).
require('./start.cjs')(['cli/death-notice'], ({ main }) => main(process.argv.slice(2)))
