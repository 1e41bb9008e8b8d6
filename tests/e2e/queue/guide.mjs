// The files and commands of the guide. Only their ports differ, so that the test needs no fixed ones.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { folder, lines, run, write } from "../kit/relay.mjs";
import { freePort, start } from "../kit/servers.mjs";

export const brokerPort = await freePort();
export const receiverPort = await freePort();

/** Reads a file below `docs`. */
export const document = (name) =>
  readFileSync(new URL(`../../../docs/${name}`, import.meta.url), "utf8");

const withFreePorts = (text) =>
  text.replace(/\b(4223|3000)\b/g, (port) => (port === "4223" ? brokerPort : receiverPort));

const guide = document("guides/recipes.md")
  .split(/^## /m)
  .find((recipe) => recipe.startsWith("Deliver to a queue\n"));
assert(guide, 'the recipes have no section "Deliver to a queue"');

const commands = [...guide.matchAll(/^```sh\n(.*?)^```$/gms)].flatMap((block) => lines(block[1]));
export const unusedCommands = new Set(commands);

/** The guide's command that begins with `prefix`. */
function command(prefix) {
  const found = commands.find((line) => line.startsWith(prefix));
  assert(found, `the guide has no command that begins with "${prefix}"`);
  unusedCommands.delete(found);
  return withFreePorts(found);
}

export function copyFiles() {
  const code = document("receivers/nats/receiver.py");
  assert(guide.includes("```python\n" + code + "```"), "the guide's code differs from receiver.py");

  write("receiver.py", withFreePorts(code));
  write("nats.conf", withFreePorts(document("receivers/nats/nats.conf")));
}

/** Runs a command of the guide, and returns its output. */
export const follow = (prefix) => run("bash", ["-c", command(prefix)]);

/** Adds the subscription, and exports its secret as the reader's shell does. */
export async function subscribe() {
  const assignment = command("WEBHOOK_SECRET=");
  const script = `${assignment} && ${command("export WEBHOOK_SECRET")} && printenv WEBHOOK_SECRET`;
  process.env.WEBHOOK_SECRET = await run("bash", ["-c", script]);
}

/** Runs a command that the guide puts in the background, and returns its process. */
function startServer(name, port) {
  const foreground = command(name).replace(/ &$/, "");
  return start(name, port, "bash", ["-c", `exec ${foreground}`], { cwd: folder });
}

export const startBroker = () => startServer("nats-server", brokerPort);
export const startReceiver = () => startServer("uvicorn", receiverPort);
