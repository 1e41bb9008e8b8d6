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
const CTRL_C = "\x03";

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

/** Starts a command in a terminal. Unlike `script`, Python does that in the same way on Linux and macOS. */
function startInTerminal(line) {
  const python = "import pty, sys; pty.spawn(sys.argv[1:])";
  return start(`python3 -c '${python}' sh -c 'stty cols 100 rows 24; exec env TERM=xterm ${line}'`);
}

/** Starts a handler that counts its `requests`, and responds with its current `status`. */
async function startHandler(status) {
  const handler = { status, requests: 0 };
  const server = createServer((_, response) => {
    handler.requests++;
    response.writeHead(handler.status).end();
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");

  handler.url = `http://127.0.0.1:${server.address().port}`;
  return handler;
}

function send(source) {
  const sent = run("npx", ["hooksctl", "send", source]);
  assert.equal(sent.status, 0, sent.stderr);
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

/** Follows the hints of `dev` until a handler has an event. Returns the two running commands, and the source. */
async function deliverAnEvent() {
  // If the machine has no PostgreSQL, `.ci/release try` has downloaded one.
  const dev = start("npx hooksctl dev --ports 0");
  await dev.says("Ctrl-C stops everything");
  assert(!dev.output.includes("node_modules"), dev.output);

  const handler = await startHandler(200);
  const [hint, source] = dev.output.match(/npx hooksctl forward (\S+) --to /);
  const forward = start(`${hint}${handler.url} --after 0 < /dev/null`);
  send(source);
  assert.match(run("npx", ["hooksctl", "send", "unknown"]).stderr, /npx hooksctl/);
  await until("the handler to get the event", () => handler.requests > 0);
  return { forward, dev, source };
}

/** What the user types must reach `forward` through npm and the launcher. */
async function forwardsInATerminal(source) {
  const handler = await startHandler(400);
  const forward = startInTerminal(`npx hooksctl forward ${source} --to ${handler.url} --after 0`);
  await forward.says(`${source}/1 again`);

  handler.status = 200;
  forward.stdin.write("r\n");
  await forward.says("sent again");

  send(source);
  await forward.says("2 delivered");
  assert.equal(handler.requests, 3);

  forward.stdin.write(CTRL_C);
  await until("forward to stop", () => forward.exitCode !== null);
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
const { forward, dev, source } = await deliverAnEvent();
const seconds = ((performance.now() - began) / 1000).toFixed(1);
console.log(`npm: ${seconds} s from the installation to the first delivered event`);

await forwardsInATerminal(source);
// The first `forward` has been at the end of its input all this time.
await forward.says(`${source}/2`);

await stopsOnCtrlC(forward);
await stopsOnCtrlC(dev);
assert(!fs.existsSync(join(project, ".hooks/pg/postmaster.pid")), "PostgreSQL was not stopped");

await stopsOnSigterm(`'${LAUNCHER}'`);
await stopsOnSigterm("npx hooksctl");
launcherPassesOnInputAndExitCode();
missingPackageIsExplained();
