// Installs the npm packages from local files into an empty project, and uses them as a developer would.
// Usage: node try.mjs PACKAGES PROJECT, where both are folders. `.ci/release try-npm` runs it.
//
// Somebody else may own the packages' names, so npm must never ask a registry.
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { createServer } from "node:http";
import { join, resolve } from "node:path";
import { until } from "../kit/until.mjs";

const [packages, project] = process.argv.slice(2).map((folder) => resolve(folder));
const LAUNCHER = join(project, "node_modules/.bin/hooksctl");
const PROGRAMS = join(project, `node_modules/@hooksctl/${process.platform}-${process.arch}`);

const options = {
  cwd: project,
  encoding: "utf8",
  env: { ...process.env, npm_config_offline: "true", npm_config_cache: join(project, ".cache") },
};
const run = (program, args, more) => spawnSync(program, args, { ...options, ...more });

const groups = [];
function signalGroup(id, signal) {
  try {
    return process.kill(-id, signal);
  } catch {
    return false;
  }
}
process.on("exit", () => groups.forEach((id) => signalGroup(id, "SIGINT")));

/** Starts a command in a process group of its own, as a shell does. */
function start(line) {
  const child = spawn("sh", ["-c", `exec ${line}`], { ...options, detached: true });
  groups.push(child.pid);

  child.output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.on("data", (text) => (child.output += text));
  }
  child.ended = once(child, "close");
  child.says = (text) =>
    until(`"${text}"`, () => {
      assert.equal(child.exitCode, null, child.output);
      return child.output.includes(text);
    });
  return child;
}

function install() {
  fs.mkdirSync(project);
  fs.writeFileSync(join(project, "package.json"), "{}");

  const files = fs.readdirSync(packages).map((name) => join(packages, name));
  const result = run("npm", ["install", "--offline", "--no-audit", "--no-fund", ...files]);
  assert.equal(result.status, 0, result.stderr);

  const lock = fs.readFileSync(join(project, "package-lock.json"), "utf8");
  assert(!lock.includes("hasInstallScript"), "a package has an install script");
}

/** Follows the hints of `dev` until a handler has an event. Returns the two running commands. */
async function deliverAnEvent() {
  // If the machine has no PostgreSQL, `.ci/release try` has downloaded one.
  const dev = start("npx hooksctl dev --ports 0");
  await dev.says("Ctrl-C stops everything");
  assert(!dev.output.includes("node_modules"), dev.output);

  let requests = 0;
  const handler = createServer((_, response) => response.end(String(++requests)));
  await once(handler.listen(0, "127.0.0.1").unref(), "listening");

  const [hint, source] = dev.output.match(/npx hooksctl forward (\S+) --to /);
  const forward = start(`${hint}http://127.0.0.1:${handler.address().port} --after 0`);
  const sent = run("npx", ["hooksctl", "send", source]);
  assert.equal(sent.status, 0, sent.stderr);
  assert.match(run("npx", ["hooksctl", "send", "unknown"]).stderr, /npx hooksctl/);
  await until("the handler to get the event", () => requests > 0);
  return [forward, dev];
}

/** Ctrl-C signals every process of the group. */
async function stopsOnCtrlC(command) {
  signalGroup(command.pid, "SIGINT");
  await command.ended;
  await until("every process to end", () => !signalGroup(command.pid, 0));
}

/** As `kill` or an editor does, this signals only the process that it has started. */
async function stopsOnSigterm(program) {
  const receiver = start(`${program} receive 0`);
  await receiver.says("http://localhost:");

  receiver.kill("SIGTERM");

  await until("hooksctl to close its output", () => receiver.stdout.closed);
}

function launcherPassesOnInputAndExitCode() {
  const args = ["sources", "explain", "--verifier", "github", "--secret", "a-secret", "-"];
  const direct = run(join(PROGRAMS, "bin/hooksctl"), args, { input: "{}" });
  const launched = run(LAUNCHER, args, { input: "{}" });

  assert.match(launched.stdout, /missing_header/);
  assert.notEqual(launched.status, 0);
  assert.equal(launched.status, direct.status);
}

function missingPackageIsExplained() {
  const pretend = "data:text/javascript,Object.defineProperty(process,'arch',{value:'s390x'})";
  const elsewhere = run(process.execPath, ["--import", pretend, LAUNCHER]);
  assert.match(elsewhere.stderr, /^error: there is no package of hooks for \w+-s390x, only for /);

  fs.rmSync(PROGRAMS, { recursive: true });
  const omitted = run(LAUNCHER, []);
  assert.match(omitted.stderr, /^error: the package @hooksctl\/\S+ .* is not installed/);
  assert.equal(omitted.status, 1);
}

const began = performance.now();
install();
const [forward, dev] = await deliverAnEvent();
const seconds = ((performance.now() - began) / 1000).toFixed(1);
console.log(`npm: ${seconds} s from the installation to the first delivered event`);

await stopsOnCtrlC(forward);
await stopsOnCtrlC(dev);
assert(!fs.existsSync(join(project, ".hooks/pg/postmaster.pid")), "PostgreSQL was not stopped");

await stopsOnSigterm(`'${LAUNCHER}'`);
await stopsOnSigterm("npx hooksctl");
launcherPassesOnInputAndExitCode();
missingPackageIsExplained();
