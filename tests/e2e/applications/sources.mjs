// Gives each test its own source, with at most one subscription of the same name.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import {
  deliveries,
  folder,
  hooksctl,
  program,
  retryDeliveries,
  urls,
  write,
} from "../kit/relay.mjs";
import { until } from "../kit/until.mjs";
import { postEvent, SECRET } from "./providers.mjs";

export const SECRET_FILE = write("provider-secret", SECRET);

/** The options with which a subscription signs every attempt as the provider would. */
export const signing = (preset) => ["--signing", preset, "--secret-file", SECRET_FILE];

/** Both outputs of a command, without line breaks. It also takes the error of a command that has failed. */
export const printed = ({ stdout, stderr }) => `${stdout} ${stderr}`.replace(/\s+/g, " ");

/** Runs hooksctl, and returns all that it has printed. */
export const terminal = (...args) =>
  promisify(execFile)(program, args, { cwd: folder }).then(printed);

/** Each probe starts a program, so it runs only once a second. */
const SLOWLY = { pause: 1000 };

class Source {
  constructor(name, provider) {
    Object.assign(this, { name, provider, url: `${urls.ingest}/ingest/${name}` });
  }

  /** Sends `count` events as the provider, and returns them. `options` are those of `postEvent`. */
  async receive(count = 1, options = {}) {
    const events = [];
    while (events.length < count) {
      const event = await postEvent(this.provider, this.url, options);
      assert(event.status < 300, `ingest responded to ${this.name} with ${event.status}`);
      events.push(event);
    }
    return events;
  }

  /** Adds the subscription, and returns what the command has printed. */
  subscribe(url, ...flags) {
    return terminal("subscriptions", "add", this.name, url, "--name", this.name, ...flags);
  }

  update(...flags) {
    return terminal("subscriptions", "update", this.name, ...flags);
  }

  retry() {
    return retryDeliveries(this.name);
  }

  /** Waits until `count` deliveries meet a condition, and returns them. */
  untilDeliveries(count, condition, options) {
    const probe = async () => {
      const all = await deliveries(this.name, "--limit", "1000");
      const matching = all.filter(condition);
      return matching.length >= count && matching;
    };
    return until(`${count} deliveries of ${this.name} with ${condition}`, probe, {
      ...SLOWLY,
      ...options,
    });
  }

  /** Waits until an attempt has failed, and returns its delivery. */
  async untilFailure() {
    const hasFailed = ({ state, attempts }) =>
      attempts > 0 && ["pending", "failed"].includes(state);
    const [delivery] = await this.untilDeliveries(1, hasFailed);
    return delivery;
  }

  /** Waits until `subscriptions show` prints something that matches `pattern`, and returns its output. */
  async untilAdvice(pattern) {
    let shown;
    const probe = async () => {
      shown = await terminal("subscriptions", "show", this.name);
      return pattern.test(shown);
    };
    await until(pattern, probe, SLOWLY).catch((error) =>
      assert.fail(`${error.message} in: ${shown}`),
    );
    return shown;
  }

  /**
   * Runs `forward` until the test `t` ends, and waits until it is connected, because Paddle's signatures can't wait.
   * Returns a function that gives its output so far.
   */
  async forward(t, url, ...flags) {
    const args = ["forward", this.name, "--after", "0", "--to", url, ...flags];
    const child = execFile(program, args, { cwd: folder });
    t.after(() => child.kill());

    let output = "";
    child.stdout.on("data", (text) => (output += text));
    child.stderr.on("data", (text) => (output += text));
    await until("forward to connect", () => {
      assert.equal(child.exitCode, null, output);
      return output.includes("Ctrl-C to stop");
    });
    return () => output;
  }
}

let sources = 0;

/** Adds a source for one of providers.mjs. */
export async function addSource(provider) {
  const { preset, flags = [] } = provider;
  const source = new Source(`${preset}-${++sources}`, provider);
  await hooksctl(
    "sources",
    "add",
    source.name,
    "--verifier",
    preset,
    "--secret-file",
    SECRET_FILE,
    ...flags,
  );
  return source;
}
