#!/bin/sh
# Pastes standard input into the interactive shell $2 under tmux, with the empty folder $1 as its
# home. Prints the arguments that curl and hooksctl got, each followed by NUL.
set -eu
cd "$1"
export HOME="$1" PATH="$1:$PATH" LC_ALL=C.UTF-8 SHELL=/bin/sh

cat >pasted
printf '#!/bin/sh\nprintf "%%s\\0" "$@" >>arguments\n' | tee curl >hooksctl
chmod +x curl hooksctl

terminal() { tmux -S socket -f /dev/null "$@"; }
trap 'terminal kill-server' EXIT

# Gives up after 1,000 looks, and shows the screen.
wait_for() {
  for _ in $(seq 1000); do
    terminal capture-pane -p >screen
    if grep -q "$1" screen; then return; fi
    sleep 0.02
  done
  cat screen >&2
  exit 1
}

terminal new-session -d -x 200 -y 200 "$2"
wait_for '[$#%>]$'

terminal load-buffer pasted
terminal paste-buffer -p
terminal send-keys '; echo fini""shed' Enter
wait_for finished

cat arguments
