import js from "@eslint/js";
import globals from "globals";

const CONSOLE = "services/inspector/assets/**";

export default [
  js.configs.recommended,
  { ignores: [CONSOLE], languageOptions: { globals: globals.node } },
  // End-to-end tests pass functions to a browser.
  { files: [CONSOLE, "tests/e2e/**"], languageOptions: { globals: globals.browser } },
];
