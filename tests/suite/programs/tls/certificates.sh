#!/bin/sh
# Creates the certificates of the tests in the current folder. Each NAME has NAME.crt, NAME.key, and both in NAME.pem.
set -eu
key() { [ -f "$1.key" ] || openssl ecparam -genkey -name "${2:-prime256v1}" -out "$1.key"; }
authority() {
  key "$1" "$2"
  openssl req -x509 -key "$1.key" -subj "/CN=$1" -addext "subjectAltName=DNS:$3" -out "$1.crt"
}
issue() {
  name=$1 ca=$2
  shift 2
  key "$name"
  openssl req -new -key "$name.key" -subj /CN=localhost -out "$name.csr"
  # Since OpenSSL 3.2, version 1 needs an option.
  if [ $# = 0 ] && openssl req -help 2>&1 | grep -q x509v1; then
    set -- req -x509v1 -config /dev/null
  else
    set -- x509 -req "$@"
  fi
  openssl "$@" -in "$name.csr" -CA "$ca.crt" -CAkey "$ca.key" -out "$name.crt"
}
echo subjectAltName=DNS:localhost > localhost.ext
echo subjectAltName=DNS:elsewhere > elsewhere.ext
echo basicConstraints=CA:FALSE > nameless.ext
authority ca prime256v1 elsewhere
authority self prime256v1 localhost
authority ca521 secp521r1 localhost
issue good ca -extfile localhost.ext
issue expired ca -extfile localhost.ext -days -1
issue elsewhere ca -extfile elsewhere.ext
issue nameless ca -extfile nameless.ext
issue p521 ca521 -extfile localhost.ext
issue v1 ca
openssl genrsa -out v1rsa.key 2048
issue v1rsa ca
openssl x509 -in v1.crt -text | grep -q 'Version: 1'
for file in *.crt; do cat "${file%.crt}.key" "$file" > "${file%.crt}.pem"; done
# PostgreSQL may run as another user.
chmod -R a+rX .
