#!/usr/bin/env bash
# Runs a command with one of the tested versions of Node.js in place of the installed one. npm fetches it into
# node_modules, where users who are not root can run it too, as some tests need.
set -euo pipefail

declare -A versions=([20]=20.19.0 [24]=24.24.0 [26]=26.15.1)
if [ $# -lt 2 ] || [[ ! $1 =~ ^[0-9]+$ ]] || [ -z "${versions[$1]:-}" ]; then
  echo "usage: $0 20|24|26 COMMAND..." >&2
  exit 2
fi
root=$(cd "$(dirname "$0")/.." && pwd)
version=${versions[$1]}
folder=$root/node_modules/.node$1
bin=$folder/node_modules/node/bin
shift

is_installed() {
  [ "$("$bin/node" --version 2>/dev/null)" = "v$version" ]
}

# This comes first, because a build that installs packages empties node_modules.
node "$root/scripts/build.mjs"
is_installed || npm install --loglevel=error --no-audit --no-fund --prefix "$folder" "node@$version" >&2
is_installed || { echo "Node.js $version does not run from $bin: npm must run its install script" >&2; exit 1; }
echo "Node.js $version" >&2
export PATH=$bin:$PATH
# Renews the code cache of the programs.
node "$root/scripts/build.mjs"
exec "$@"
