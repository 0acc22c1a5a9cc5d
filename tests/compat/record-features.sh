# Sourced by record-release.sh: mutable files, names, follows, users, remotes, task results and the claims of each API.
# Nothing here expires within ten years.

more=(claims.json texts.json standalone-alice.token master-alice.token bucket bucket.addr)
export IPFS_KIT_KUBO_LISTEN=127.0.0.1:0 IPFS_KIT_CLUSTER_API_LISTEN=127.0.0.1:0 IPFS_KIT_PINNING_LISTEN=127.0.0.1:0

# Serves the contract test's bucket, and saves its objects when it is stopped.
echo "$net.3:4709" >bucket.addr
PYTHONPATH=$here/../contract:$here/../peers python3 -B -c '
import pathlib, signal, sys, mocks
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
bucket = mocks.Bucket((sys.argv[1], 4709))
signal.sigwait([signal.SIGTERM])
for key, data in bucket.objects.copy().items():
    path = pathlib.Path("bucket", key)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)
' "$net.3" &

token_file() { if [ "$2" = operator ]; then echo "$1/api.token"; else echo "$1-$2.token"; fi; }
as() { on "$1" --token-file "$(token_file "$1" "$2")" "${@:3}"; }

# store NODE TEXT: adds the text without a pin, and prints its CID.
store() { printf %s "$2" >text.txt && on "$1" -q add --pin=false text.txt; }

# reads NODE USER TEXT ARGUMENT...
reads() {
  [ "$(as "$1" "$2" "${@:4}")" = "$3" ]
  printf '{"node":"%s","token":"%s","text":"%s","command":"%s"}\n' "$1" "$(token_file "$1" "$2")" "$3" "${*:4}" >>texts.json
}

# until_prints PATTERN NODE ARGUMENT...
until_prints() {
  for _ in $(seq 300); do
    if [[ $(on "$2" --output ndjson "${@:3}") =~ $1 ]]; then return; fi
    sleep 0.2
  done
  echo "$*: not in time" >&2
  exit 1
}

# claim NODE USER API NAME DIRECT TEXT
claim() {
  local cid id= mode=recursive recursive=true flags=() post
  cid=$(store "$1" "$6")
  if $5; then mode=direct recursive=false flags=(--direct); fi
  post=(curl -sSf --noproxy '*' -X POST -H "Authorization: Bearer $(cat "$(token_file "$1" "$2")")")
  case $3 in
    api) as "$1" "$2" pin add "$cid" --name "$4" "${flags[@]}" ;;
    kubo) "${post[@]}" "http://$(cat "$1/$3.addr")/api/v0/pin/add?arg=$cid&name=$4&recursive=$recursive" ;;
    cluster_api) "${post[@]}" "http://$(cat "$1/$3.addr")/pins/$cid?name=$4&mode=$mode" ;;
    pinning)
      id=$("${post[@]}" -H 'Content-Type: application/json' -d "{\"cid\":\"$cid\",\"name\":\"$4\"}" \
        "http://$(cat "$1/$3.addr")/pins" | sed 's/.*"requestid":"\([^"]*\)".*/\1/')
      ;;
  esac >/dev/null
  as "$1" "$2" pin status "$cid" --wait=max --timeout 1m >/dev/null
  printf '{"node":"%s","token":"%s","api":"%s","name":"%s","direct":%s,"cid":"%s","id":"%s"}\n' \
    "$1" "$(token_file "$1" "$2")" "$3" "$4" "$5" "$cid" "$id" >>claims.json
  reads "$1" "$2" "$6" cat "$cid"
}

# claim_through_each_api NODE USER WORD
claim_through_each_api() {
  for api in api kubo cluster_api; do
    claim "$1" "$2" $api "" false "$3 pin of $2 through $api"
    claim "$1" "$2" $api "direct-$3" true "$3 direct pin of $2 through $api"
  done
  # The operator of a standalone node has one pin for each CID, and cannot use the Pinning Service API.
  if [ "$1 $2" = "standalone operator" ]; then return; fi
  claim "$1" "$2" pinning "request-$3" false "$3 request of $2"
  for api in kubo cluster_api pinning api; do claim "$1" "$2" $api "shared-$api" false "$3 pin with many claims"; done
}

fill_features() {
  local cid site
  if [ "$1" = master ]; then on master cluster config set pins.replicas_max 2 >/dev/null; fi
  on "$1" user add alice --max-pins 100 >/dev/null
  (umask 077 && on "$1" -q api token create laptop --user alice --scope pin,files >"$1-alice.token")
  for user in operator alice; do
    claim_through_each_api "$1" $user early
    printf "a file of $user" | as "$1" $user files write --create --parents /docs/a.txt >/dev/null
    reads "$1" $user "a file of $user" files read /docs/a.txt
  done

  site=$(on "$1" -q key gen site)
  cid=$(store "$1" "a followed version")
  on "$1" name publish --key site --lifetime 3650d "$cid" >/dev/null
  on "$1" pin add "/ipns/$site" --follow --name site >/dev/null
  until_prints "\"current\":\"$cid" "$1" pin follows
  reads "$1" operator "a followed version" cat "/ipns/$site"

  (umask 077 && printf '[offsite]\naccess_key_id = test\nsecret_access_key = test\n' >"$1/remotes.credentials")
  on "$1" remote add offsite "s3://bucket/$1" --endpoint "http://$(cat bucket.addr)" >/dev/null
  cid=$(store "$1" "a pin with a remote copy")
  on "$1" pin add "$cid" --name copied --remote offsite >/dev/null
  until_prints '"state":"stored"' "$1" pin status "$cid"
  reads "$1" operator "a pin with a remote copy" cat "$cid"

  if [ "$1" = master ]; then
    cid=$(store master "an archived pin")
    on master pin add "$cid" --name archived >/dev/null
    reads master operator "an archived pin" cat "$cid"
    on master pin archive "$cid" >/dev/null
    until_prints '"replicas":\[\]' master pin status "$cid"
    cid=$(store master "the result of a task")
    cid=$(on master -q task run transform copy --input "out=$cid" --name result --keep 3650d --watch)
    on master pin status "$cid" --wait=max --timeout 1m >/dev/null
    reads master operator "the result of a task" cat "$cid/out"
  fi
  for command in "files stat /" "key ls" "pin follows" "user ls" "api token ls" "remote ls"; do
    record values "$1" $command
  done
  record fields "$1" name ls
  record fields "$1" remote status
}
