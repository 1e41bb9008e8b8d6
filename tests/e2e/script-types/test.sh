# Checks the JSDoc types of the console's scripts. Browsers get those files as they are, so nothing is compiled.
npm_packages
../node_modules/.bin/tsc
