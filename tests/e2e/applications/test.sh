# Applications on Rails, Django, Flask, Express and PHP, judged by the events that they have processed.

# The relay must reach them under Docker's name for the host, so the test runs again with its own /etc/hosts.
if [ -z "${HOOKS_TEST_OWN_MOUNTS:-}" ]; then
  HOOKS_TEST_OWN_MOUNTS=1 HOOKS_TEST_BIN_DIR=$bin exec unshare --mount "$root/tests/e2e/run" applications "$@"
fi

need /usr/bin/puma puma /usr/bin/php php-cli tmux tmux
# These two packages have no command by which `need` could find them.
/usr/bin/ruby -e 'gem "rails"; gem "sqlite3"' 2>/dev/null || need ruby-rails ruby-rails ruby-sqlite3 ruby-sqlite3
npm_packages "$here"
# Django needs a newer Python than that of Debian 12.
conda_packages python=3.14
PATH=$conda_bin:$PATH python_packages "$here"

MORE_PUSH='  record_error_responses: true' start_usual_relay
{ echo '127.0.0.1 host.docker.internal'; grep -v host.docker.internal /etc/hosts; } > "$folder/hosts"
mount --bind "$folder/hosts" /etc/hosts

PATH=$venv/bin:$PATH \
  timeout 900 node --test-reporter=spec "${@/#/--test-name-pattern=}" main.mjs "$bin/hooksctl" "$folder"
