#!/usr/bin/env bash
# Installs Deno and Bun for the interoperation tests, from their makers' npm packages. Needs root.
set -euo pipefail

folder=/opt/corosync-ts-runtimes
programs=$folder/node_modules/.bin
deno=2.9.6
bun=1.5.0

is_installed() {
  [[ $("$programs/deno" --version 2>/dev/null) == "deno $deno "* && $("$programs/bun" --version 2>/dev/null) == "$bun" ]]
}

is_installed && exit 0
[ "$(id -u)" -eq 0 ] || { echo "interoperation tests need, installed by root: Deno and Bun" >&2; exit 1; }
npm install --silent --no-audit --no-fund --prefix "$folder" "deno@$deno" "bun@$bun"
is_installed || { echo "Deno $deno and Bun $bun do not run from $programs: npm must run their install scripts" >&2; exit 1; }
