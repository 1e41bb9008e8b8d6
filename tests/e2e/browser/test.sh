# Tests the inspector's pages in a real browser. Arguments go to Playwright. See README.md.
need_programs
need_browser
npm_packages

if [ "${1:-}" = pictures ] || [ "${1:-}" = readme-picture ]; then
  need pngquant pngquant
  # Debian's default font is wide and old. Readers have better ones.
  fc-list | grep /Inter- >/dev/null || need fonts-inter fonts-inter
  export FONTCONFIG_FILE=$PWD/pictures/fonts.conf
  export HOOKS_PICTURES=$1
  shift
fi

postgresql=${HOOKS_PG_BINDIR:-$(printf '%s\n' /usr/lib/postgresql/*/bin/initdb | sort -V | tail -n 1 | xargs dirname)}
PATH=$bin:$postgresql:$PATH "$e2e/node_modules/.bin/playwright" test "$@"
