#!/bin/sh
# Fetches RingRift's programs from a cluster, and runs an agent that joins it. Arguments go to ringrift-agent.
# `ringrift ca invite` prints the command that runs this script.

# The agent that serves the script fills these in.
head='@HEAD@'
key='@KEY@'

say() {
  echo "ringrift: $*" >&2
}

fail() {
  say "$@"
  exit 1
}

# The pinned key identifies the cluster, so the names in its certificate need no check.
ask() {
  curl --silent --show-error --insecure --pinnedpubkey "$key" --connect-timeout 10 "$@"
}

# Agents ignore the variables by which curl may have reached the cluster.
choose_proxy() {
  usual=${https_proxy:-${HTTPS_PROXY:-}}
  if [ -z "${RINGRIFT_PROXY:-}" ] && [ -n "$usual" ] && ! ask --noproxy '*' "https://$head/" >/dev/null 2>&1; then
    say "there is no direct way to $head, so the agent uses the proxy of HTTPS_PROXY"
    export RINGRIFT_PROXY="$usual"
  fi
}

# fetch PROGRAM
# Replaces the program only by a complete one that runs here. The token stays out of the list of processes.
fetch() {
  part=$programs/$1.$$
  if ! status=$(echo "header = \"Authorization: Bearer $RINGRIFT_JOIN_TOKEN\"" |
    ask --config - --proxy "${RINGRIFT_PROXY:-}" --noproxy '' --retry 3 --output "$part" --write-out '%{http_code}' \
      "https://$head/join/$architecture/$1"); then
    say "cannot fetch $1 from $head"
  elif [ "$status" != 200 ]; then
    reply=$(cat "$part")
    reply=${reply#*'"error":"'}
    say "cannot fetch $1: ${reply%%'","'*}"
  elif chmod 755 "$part" && "$part" --version >/dev/null; then
    mv -f "$part" "$programs/$1"
    return
  else
    say "the cluster's $1 does not run from $programs; it must be a static build, in a directory that allows programs"
  fi
  rm -f "$part"
  return 1
}

main() {
  [ -n "${RINGRIFT_JOIN_TOKEN:-}" ] || fail "RINGRIFT_JOIN_TOKEN is not set; 'ringrift ca invite' prints the whole command"
  [ "$(uname -s)" = Linux ] || fail "the agent needs Linux, and this machine runs $(uname -s)"
  # cloud-init starts its scripts without it.
  if [ -z "${HOME:-}" ]; then
    HOME=$(eval echo "~$(id -un)")
    export HOME
  fi
  architecture=$(uname -m)
  programs=${XDG_DATA_HOME:-$HOME/.local/share}/ringrift/$architecture
  mkdir -p "$programs" || fail "set XDG_DATA_HOME to a directory for the programs"
  choose_proxy
  if fetch ringrift-agent; then
    fetch ringrift-match || [ -x "$programs/ringrift-match" ] || say "this node will play no games"
  elif [ -x "$programs/ringrift-agent" ]; then
    # A node that has joined has an identity, which outlasts its token.
    say "starting the agent of an earlier run"
  else
    exit 1
  fi
  exec "$programs/ringrift-agent" --join "$head" "$@" </dev/null
}

# A download that was cut short runs no command.
main "$@"
