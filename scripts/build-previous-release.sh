#!/usr/bin/env bash
# Builds an earlier release or any other commit from the git history, without its tests, and prints the path of the
# build. The build is kept in node_modules, so only the first call takes time.
# usage: build-previous-release.sh [VERSION | COMMIT]    (default: the latest release)
set -euo pipefail

root=$(cd "$(dirname "$0")/.." && pwd)
case ${1:-0.5.0} in
  0.1.0) commit=c581636920ba093d1e17e7fde6992e6d2e13f9c9 ;;
  0.2.0) commit=e2eb3bbbb29250cda55bf54bb3209818a7d840d2 ;;
  0.3.0) commit=17fc869ce413a69b209663ebde6143b77779235a ;;
  0.4.0) commit=65f0e1814283446115f6ba1935c6685c324caefd ;;
  0.5.0) commit=f41bae0d53847deca94ddaa7fd64ff9660b6d22b ;;
  *)
    if ! commit=$(git -C "$root" rev-parse --verify --quiet --end-of-options "$1^{commit}"); then
      echo "cannot build release '$1': the releases are 0.1.0, 0.2.0, 0.3.0, 0.4.0 and 0.5.0, and no commit has that name" >&2
      exit 2
    fi
    ;;
esac
folder=$root/node_modules/.releases/$commit

mkdir -p "$(dirname "$folder")"
exec 9>"$folder.lock"
flock 9
if [ ! -d "$folder" ]; then
  if ! git -C "$root" cat-file -e "$commit^{commit}"; then
    echo "cannot build the previous release: commit ${commit:0:8} is not in the git history of $root." \
      "Use a full clone, or run 'git fetch --unshallow' in a shallow one." >&2
    exit 1
  fi
  # The compiler writes wrong declarations for sources below a node_modules folder.
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  git -C "$root" archive --prefix=release/ "$commit" \
    bin conf examples/languages scripts src package{,-lock}.json tsconfig.json | tar -x -C "$work"
  npm_config_prefer_offline=true node "$work/release/scripts/build.mjs" >&2
  rm -rf "$folder.new"
  mv "$work/release" "$folder.new"
  mv "$folder.new" "$folder"
fi
echo "$folder"
