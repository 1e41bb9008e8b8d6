#!/usr/bin/env node
// Runs hooksctl from this platform's package, with the same arguments, terminal, signals and exit code.
"use strict";
const { spawn } = require("node:child_process");
const { constants } = require("node:os");
const path = require("node:path");
const { optionalDependencies, version } = require("./package.json");

const IS_WINDOWS = process.platform === "win32";
const SIGNALS = IS_WINDOWS ? ["SIGINT", "SIGBREAK"] : ["SIGINT", "SIGTERM", "SIGHUP", "SIGQUIT"];
const PARENT_CHECK_MS = 250;

function fail(message) {
  console.error(`error: ${message}`);
  process.exit(1);
}

/** Whether this is a Linux such as Alpine, whose C library is not the one that the programs need. */
function lacksGlibc() {
  if (process.platform !== "linux") return false;

  // Otherwise the report looks up the names of open sockets.
  process.report.excludeNetwork = true;
  return !process.report.getReport().header.glibcVersionRuntime;
}

function findProgram() {
  const platform = `${process.platform}-${process.arch}`;
  const name = `@hooksctl/${platform}`;
  const alternative = "Run hooks in a container, or build it from source.";

  if (!(name in optionalDependencies)) {
    const others = Object.keys(optionalDependencies).map((other) => other.split("/")[1]);
    fail(
      `there is no package of hooks for ${platform}, only for ${others.join(", ")}. ${alternative}`,
    );
  }

  try {
    return require.resolve(`${name}/bin/hooksctl${IS_WINDOWS ? ".exe" : ""}`);
  } catch {
    if (lacksGlibc())
      fail(`the programs of hooks need glibc, which this Linux doesn't have. ${alternative}`);
    fail(`the package ${name} with hooksctl's programs is not installed. ${remedy()}`);
  }
}

/** Says how to get the programs. npm keeps an installation that lacks them, and never tries again. */
function remedy() {
  const options = "--include=optional --prefer-online";

  const installation = path.resolve(__dirname, "../..");
  if (path.basename(path.dirname(installation)) === "_npx") {
    return `Delete the folder ${installation}, then run:\n  npx ${options} hooksctl@${version} --version`;
  }

  const scope = isGlobal() ? "--global" : "--save-dev";
  return (
    "Install hooksctl again on this machine:\n" +
    `  npm uninstall ${scope} hooksctl\n` +
    `  npm install ${scope} ${options} hooksctl@${version}`
  );
}

function isGlobal() {
  return !process.argv[1].split(path.sep).includes("node_modules");
}

/** What this user types to run hooksctl. Only a global installation is on the PATH of their other terminals. */
function command() {
  return isGlobal() ? "hooksctl" : "npx hooksctl";
}

const program = findProgram();
const child = spawn(program, process.argv.slice(2), {
  stdio: "inherit",
  env: { ...process.env, HOOKS_COMMAND: command() },
});

// A terminal signals hooksctl itself too, which ignores such a repetition. On Windows, `kill` would
// end it at once, so there the launcher only waits.
for (const signal of SIGNALS) {
  process.on(signal, () => {
    if (!IS_WINDOWS) child.kill(signal);
  });
}

// npm runs its command in a shell, which a signal to npm ends without passing it on.
const isCommandOfNpm = /^['"]?hooksctl\b[^&]*$/.test(process.env.npm_lifecycle_script ?? "");
if (isCommandOfNpm && !IS_WINDOWS) {
  const parent = process.ppid;
  const watch = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(watch);
    child.kill("SIGTERM");
  }, PARENT_CHECK_MS).unref();
}

child.on("error", (error) => fail(`cannot run ${program}: ${error.message}`));
child.on("exit", (code, signal) => {
  if (!signal) process.exit(code);

  // Ending by the same signal tells a shell to stop its script. Node.js ignores some, such as SIGPIPE.
  process.exitCode = 128 + constants.signals[signal];
  if (SIGNALS.includes(signal)) {
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  }
});
