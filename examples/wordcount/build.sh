#!/usr/bin/env bash
# Builds the word count as a WebAssembly module, or with --native as a program for this machine. Needs Go 1.27 or newer.
set -euo pipefail

if [ "${1:-}" = --native ]; then
  shift
else
  export GOOS=wasip1 GOARCH=wasm
fi
if [ $# != 1 ]; then
  echo "usage: $0 [--native] OUT" >&2
  exit 2
fi
out=$(realpath -m "$1")
cd "$(dirname "$0")"

# Without paths and commits in it, the same source and compiler give the same CID.
CGO_ENABLED=0 go build -trimpath -buildvcs=false -ldflags='-s -w' -o "$out" .
