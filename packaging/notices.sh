#!/usr/bin/env bash
# Writes the licence notices of the third-party code in ipfs-kit, ipfs-kit-sim, ipfs-kit-wasm and the Python module.
# Fails, and writes nothing, if a licence or its text is unknown. Needs Cargo, but compiles nothing.
#
# Usage: packaging/notices.sh OUTFILE [TARGET]      TARGET is a Rust target triple, by default this machine's
set -euo pipefail
[[ $# == [12] && $1 != -* ]] || { echo "usage: $0 OUTFILE [TARGET]" >&2; exit 2; }
output=$(realpath -m -- "$1") target=${2:-$(rustc --print host-tuple)}
cd "$(dirname "$0")/.."
export LC_ALL=C
declare -A numbers
texts=() index=

fail() { echo "$0: $*" >&2; exit 1; }

# cite LABEL FILE: refers to the file's text. Texts that differ only in white space share a number.
cite() {
  local hash
  hash=$(tr -d '[:space:]' <"$2" | sha256sum)
  [ -n "${numbers[$hash]:-}" ] || { texts+=("$2"); numbers[$hash]=${#texts[@]}; }
  index+="  $1: text ${numbers[$hash]}"$'\n'
}

linked() {
  cargo tree --quiet --locked --color never --target "$target" --edges normal,no-proc-macro --prefix none \
    --format '{p} {l}' "$@" | sed '/ (\//d; /^$/d; s/ (\*)$//'
}

crates=$(linked -p ipfs-kit -p ipfs-kit-simulations -p ipfs-kit-python &&
  linked --manifest-path executors/wasm/Cargo.toml)
while read -r name version licence; do
  sources=("${CARGO_HOME:-$HOME/.cargo}"/registry/src/*/"$name-${version#v}")
  crate=${sources[0]}
  [ -d "$crate" ] || fail "$name $version is not in Cargo's registry cache"
  [ -n "$licence" ] || fail "$name $version declares no licence"
  index+=$'\n'"$name $version ($licence)"$'\n'
  # Subdirectories have the licences of bundled code, such as mimalloc and zstd.
  files=$(find "$crate" -type f -size +0 -printf '%P\n' | sort |
    sed -En '/\.(rs|ya?ml)$/d; /(^|\/)((un)?licen[cs]e|\.licenses\/|copying|copyright|notice)/Ip')
  [ -z "$files" ] || while read -r file; do cite "$file" "$crate/$file"; done <<<"$files"
  if grep -qiE '^(licen|copying)' <<<"$files"; then continue; fi
  # The crate was published without its licence file. The LLVM exception only waives conditions.
  case $licence in
    MIT | 'MIT OR Apache-2.0' | 'Apache-2.0 OR MIT' | Apache-2.0/MIT | MIT/Apache-2.0) cite MIT LICENSE-MIT ;;
    Apache-2.0 | 'Apache-2.0 WITH LLVM-exception') cite Apache-2.0 LICENSE-APACHE ;;
    *) fail "$name $version has no licence file, and the text of '$licence' is unknown" ;;
  esac
  holders=$(find "$crate" -name '*.rs' -exec sed -En 's|^[/* ]*(Copyright .*)|  \1|p' {} + | sort -u)
  index+=${holders:-"  Copyright the authors of $name"}$'\n'
done < <(sort -u <<<"$crates")

index+=$'\nThe Rust standard library (MIT OR Apache-2.0)\n  Copyright The Rust Project Contributors\n'
cite MIT LICENSE-MIT
cite Apache-2.0 LICENSE-APACHE

# A vendored web asset needs its licence in NAME.LICENSE. Ours are not minified and have no copyright line.
assets=$(find src/api/dashboard/assets simulations/report -type f ! -name '*.LICENSE' | sort)
while read -r asset; do
  if [ -s "$asset.LICENSE" ]; then
    index+=$'\n'$asset$'\n'
    cite LICENSE "$asset.LICENSE"
  elif [[ $asset =~ \.(min\.|woff|[ot]tf)|/vendor ]] || grep -qiE 'copyright|@license|SPDX-' "$asset"; then
    fail "$asset looks vendored, and $asset.LICENSE is missing"
  fi
done <<<"$assets"

{
  echo "Third-party notices for ipfs-kit on $target"
  echo
  echo "Each binary contains some of these components. The numbered licence texts follow the list."
  echo "Where a component offers a choice of licences, all the texts that it supplies are reproduced."
  printf %s "$index"
  for i in "${!texts[@]}"; do
    printf '\n======== Text %s ========\n\n' $((i + 1))
    tr -d '\r' <"${texts[i]}"
  done
} >"$output"
