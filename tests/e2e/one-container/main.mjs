// The life of one installation of the all-in-one image. Each scenario continues where the previous one has ended.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { close, go, newPage, open, password, press, see, signIn, signUp } from "../kit/browser.mjs";
import { step } from "../kit/step.mjs";
import { PATIENCE_MS } from "../kit/until.mjs";
import { floodWithStreams, stallStreamsAndDownloads, tokens } from "./greedy.mjs";
import {
  Container,
  PORT,
  containers,
  database,
  docker,
  publicUrl,
  sql,
  startDatabase,
  untilWorks,
  variables,
} from "./platform.mjs";
import { application, arrival, github, pauseApplication, send, stall } from "./traffic.mjs";

const [program, folder, mode] = process.argv.slice(2);
const { GATEWAY, PUBLIC_PORT } = process.env;
const MIB = 1 << 20;
const EMAIL = "ada@example.com";
const SIGN_UP_LINK = /http\S+\/signup\?code=\S+/;
/** The container that gets the traffic. */
let relay;
let page;

const connections = () => sql("select count(*) from pg_stat_activity where usename = 'app'");
const lastSender = () =>
  sql(
    "select host(remote_addr) from hooks_relay.events where source = 'github' order by sequence desc limit 1",
  );

/** Starts hooksctl as on a developer's machine. */
function hooksctl(...args) {
  const child = spawn(program, args, { cwd: folder, env: { HOME: folder } });
  const command = {
    output: "",
    stop: () => child.kill(),
    exitCode: once(child, "close").then(([code]) => code),
  };
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (text) => (command.output += text));
  process.on("exit", command.stop);
  return command;
}

/** Sends a webhook, and returns the request that the application gets. */
async function deliver(request) {
  const { id, status } = await send(relay.url, request);
  assert.equal(status, 200);
  return arrival(id);
}

async function startsWithThreeVariables() {
  await startDatabase();
  relay = await Container.start({}, ["--publish", `127.0.0.1:${PUBLIC_PORT}:${PORT}`]);

  await relay.shell("[ $UID != 0 ] && /usr/share/hooks/healthcheck");
  await untilWorks("maintenance", () =>
    sql("select completed_at from hooks_relay.last_maintenance"),
  );
  console.log(`        ${await relay.memory()}, ${await connections()} connections`);
}

async function attackersGetNoAccountAndNoMetrics() {
  for (const code of ["", "guess"]) {
    const body = new URLSearchParams({ code, email: "eve@example.com", name: "Eve", password });
    await fetch(`${publicUrl}/signup`, { method: "POST", body, headers: { Origin: publicUrl } });
  }
  assert.equal(await sql("select count(*) from hooks_relay.users"), "0");

  for (const path of ["/metrics", "/readyz", "/%6detrics", "/ingest/..%2fmetrics"]) {
    assert.equal((await fetch(publicUrl + path)).status, 404, path);
  }
  for (const port of [18080, 18083, 19080, 19081, 19082, 19083])
    await assert.rejects(fetch(`http://${relay.address}:${port}/metrics`));
}

async function browserSeesFirstDelivery() {
  await open(publicUrl);
  page = await newPage();
  page.setDefaultTimeout(PATIENCE_MS);
  await signUp(page, (await relay.log()).match(SIGN_UP_LINK)[0], EMAIL, "Ada");
  await page.context().clearCookies();
  await go(page, "/login");
  await signIn(page, EMAIL);
  await page.getByRole("navigation", { name: "Main" }).waitFor();

  await go(page, "/sources?new&name=github");
  await page.getByRole("radio", { name: "GitHub", exact: true }).check();
  await page.getByLabel("Generate a secret").check();
  await press(page, "Add source");
  github.secret = await page.locator("#secret").innerText();
  assert.equal(await page.locator("#url").innerText(), `${publicUrl}/ingest/github`);

  await go(page, "/subscriptions/new");
  await page.getByLabel("From").selectOption("github");
  await page.getByLabel("To this URL").fill(`${application}/pushed`);
  await press(page, "Create subscription");
  await see(page, "Subscription created");

  await deliver();
  await untilWorks("the attempt's result", () => sql("select 1 from hooks_relay.attempts"));
  await go(page, "/events/github/1");
  await see(page, /Delivered/);
}

async function hooksctlWorksThroughThePort() {
  const login = hooksctl("login", publicUrl, "--admin");
  await page.goto(
    await untilWorks("the link of login", () => login.output.match(/Open (\S+)\n/)[1]),
  );
  await page.getByLabel(/password/i).fill(password);
  await press(page, "Allow");
  assert.equal(await login.exitCode, 0, login.output);
  await close();

  const forward = hooksctl("forward", "github", "--after", "0", "--to", `${application}/forwarded`);
  await untilWorks("forward", () => forward.output.includes("github/1"));
  await arrival((await send(publicUrl)).id, "/forwarded");

  // `forward` keeps its stream open, which must not prevent the container from stopping later.
  const doctor = hooksctl("doctor");
  assert.equal(await doctor.exitCode, 0, doctor.output);
}

async function bodyAndHeadersStayUnchanged() {
  const body = randomBytes(4 * MIB);
  const unusual = {
    "x-ODD-Case": "a,  b",
    Under_Score: "1",
    "With.Dot": "2",
    "X-Twice": ["3", "4"],
  };
  const request = await deliver({
    body,
    headers: { ...unusual, "X-Forwarded-For": "203.0.113.7" },
  });
  assert.ok(request.body.equals(body));
  assert.match(
    request.headers.join("|"),
    /x-ODD-Case\|a, {2}b\|Under_Score\|1\|With\.Dot\|2\|X-Twice\|3\|X-Twice\|4/,
  );
  assert.equal(await lastSender(), GATEWAY);
}

async function loweredBodyLimitIsReported() {
  for (const command of [hooksctl("sources", "show", "github"), hooksctl("doctor")]) {
    assert.equal(await command.exitCode, 0, command.output);
    assert.match(command.output, /lowered from 25\.0 MiB to 16\.0 MiB/);
  }

  const tooLarge = await send(relay.url, {
    headers: { "Content-Length": 16 * MIB + 1 },
    query: "?key=hidden-key",
  });
  assert.equal(tooLarge.status, 413);
  await untilWorks("the rejected request", () =>
    sql("select 1 from hooks_relay.rejected_requests where verdict = 'too_large'"),
  );
  await untilWorks("the log of nginx", async () =>
    (await relay.log()).includes('"status":413,"route":"/ingest/github"'),
  );
  assert.doesNotMatch(await relay.log(), /hidden-key/);

  const body = randomBytes(16 * MIB);
  assert.ok((await deliver({ body })).body.equals(body));
}

async function wrongVariablesSayWhatToSet() {
  const cases = [
    { DATABASE_URL: "", HOOKS_SECRET_KEYS: "", HOOKS_PUBLIC_URL: "" },
    {
      HOOKS_PUBLIC_URL: "hooks.example.com",
      PORT: "70000",
      HOOKS_TRUSTED_PROXIES: "10.0.0.0/80",
      HOOKS_CONFIG: "/nowhere",
    },
    { HOOKS_PUBLIC_URL: "https://hooks.example.com:99999" },
    { DATABASE_URL: "mysql://app:hunter2@db/app" },
    { DATABASE_URL: variables.DATABASE_URL.replace("password-of-app", "hunter2") },
    { HOOKS_MAX_BODY_SIZE: "large" },
    { HOOKS_RETENTION: "90" },
    { HOOKS_HEARTBEAT_URL: "hc-ping.com/hunter2" },
    { HOOKS_ALLOW_DESTINATIONS: "10.0.0.0/8,internal" },
    { HOOKS_SECRET_KEYS: "hunter2" },
  ];
  const check = async (changes) => {
    const errors = await Container.errors(changes);
    const names = Object.keys(changes);
    assert.equal(errors.length, names.length, errors.join("\n"));
    for (const [index, name] of names.entries()) {
      assert.match(errors[index], new RegExp(`set ${name} to|${name}.*set it to`));
      assert.doesNotMatch(errors[index], /hunter2/);
    }
  };
  await Promise.all(cases.map(check));
}

async function wrongKeySaysWhichToRestore() {
  const errors = await Container.errors({
    HOOKS_SECRET_KEYS: `hunter2${randomBytes(16).toString("hex")}`,
  });
  assert.equal(errors.length, 1, errors.join("\n"));
  assert.match(errors[0], /HOOKS_SECRET_KEYS decrypts none .* restore the key/);
  assert.doesNotMatch(errors[0], /hunter2/);
}

async function crashedServiceRestartsAlone() {
  for (const name of ["ingest", "nginx"]) {
    const before = await relay.processes();
    await relay.shell(`kill -KILL ${before[name]}`);
    await untilWorks(
      `a new ${name}`,
      async () => !["-1", before[name]].includes((await relay.processes())[name]),
    );
    await untilWorks("an accepted webhook", async () => (await send(relay.url)).status === 200);
    assert.deepEqual({ ...(await relay.processes()), [name]: before[name] }, before);
  }
}

async function replacementLosesNothing() {
  await sql("alter role app connection limit 40");
  const requests = [];
  const sender = setInterval(() => requests.push(send(relay.url)), 50);

  const first = relay;
  relay = await Container.start({ HOOKS_TRUSTED_PROXIES: `fd00::/8, ${GATEWAY}` });
  // A platform stops a container once that has accepted the connections that were routed to it.
  assert.ok(await first.isHealthy());
  await first.stop();
  clearInterval(sender);

  for (const { id, status } of await Promise.all(requests)) {
    assert.equal(status, 200);
    await arrival(id);
  }
  assert.doesNotMatch(await relay.log(), SIGN_UP_LINK);
  await sql("alter role app connection limit 20");
  console.log(`        ${requests.length} webhooks`);
}

async function trustedProxyNamesTheSender() {
  await deliver({ headers: { "X-Forwarded-For": "198.51.100.1, 203.0.113.7" } });
  assert.equal(await lastSender(), "203.0.113.7");
}

async function hostileInputFitsTheMemory() {
  const before = await relay.processes();
  const padding = `X-Padding: ${"x".repeat(15_000)}\r\n`;
  const head = (path, bytes) =>
    `POST ${path} HTTP/1.1\r\nHost: localhost\r\n${padding}Content-Length: ${bytes}\r\n\r\n`;
  const tinyValues = (index) => `[${"0,".repeat(2 * MIB - 10)}${index}]`;

  // Large deliveries wait in the push-worker's memory during the attack.
  const resume = pauseApplication();
  const signed = [];
  for (let index = 0; index < 40; index += 1)
    signed.push(await send(relay.url, { body: tinyValues(index) }));

  // The heads leave nginx enough connections to pass on the rest. Only the last ones exceed its limit.
  const heads = (count) =>
    stall(relay, count, `GET /subscribe/github HTTP/1.1\r\n${padding}${padding}`);
  const sockets = [
    await heads(1200),
    await stall(relay, 200, head("/login", 10_000), Buffer.alloc(8000)),
  ];
  sockets.push(await stall(relay, 500, head("/ingest/github", 4 * MIB), Buffer.alloc(4 * MIB - 2)));
  sockets.push(await heads(3000));
  for (const socket of sockets.flat()) socket.destroy();

  resume();
  for (const { id, status } of signed) {
    assert.equal(status, 200);
    await arrival(id);
  }
  await untilWorks("the health check", relay.isHealthy);
  await deliver();
  assert.deepEqual(await relay.processes(), before);

  // The files of both versions of cgroups.
  const read = (files) => relay.shell(`cd /sys/fs/cgroup && cat ${files} 2>/dev/null || true`);
  assert.match(await read("memory.events memory/memory.oom_control"), /^oom_kill 0$/m);
  console.log(
    `        peak: ${Math.round((await read("memory.peak memory/memory.max_usage_in_bytes")) / MIB)} MiB`,
  );
}

async function greedyTokenCostsOthersNothing() {
  const before = await relay.processes();
  for (const token of Object.values(tokens)) {
    await sql(`insert into hooks_relay.tokens (id, secret_hash, name, kind, scopes)
      values (gen_random_uuid(), sha256('${token}'), 'test', 'pat', '{github}')`);
  }

  await floodWithStreams(relay);
  const last = await sql("select max(sequence) from hooks_relay.events where source = 'github'");
  await stallStreamsAndDownloads(relay, Number(last));

  await deliver();
  assert.deepEqual(await relay.processes(), before);
}

async function heldWebhookSurvivesSigterm() {
  await docker("pause", database);
  const { id, status } = await send(relay.url);
  assert.equal(status, 503);
  assert.ok(await relay.isHealthy());

  await relay.terminate();
  // Longer than every other service takes to stop.
  await sleep(40_000);
  assert.ok(await relay.isRunning());
  await docker("unpause", database);
  assert.equal(await relay.exitCode(), 0);

  relay = await Container.start();
  await arrival(id);
}

async function webhooksAreAcceptedWhileTheWorkerDrains() {
  const resume = pauseApplication();
  await send(relay.url);
  await untilWorks("an open request", () =>
    sql("select 1 from hooks_relay.deliveries where state = 'processing'"),
  );

  await relay.terminate();
  await untilWorks(
    "the inspector to stop",
    async () => (await relay.processes()).inspector === "-1",
  );
  const { id, status } = await send(relay.url);
  assert.equal(status, 200);

  resume();
  assert.equal(await relay.exitCode(), 0);
  relay = await Container.start();
  await arrival(id);
}

async function otherRolesWorkOrAreExplained() {
  await sql(
    "create role creator login createrole password 'root'",
    "create role small login password 'root' connection limit 10",
  );
  const url = (role) => `postgres://${role}:root@${database}/of_${role}`;

  for (const role of ["creator", "postgres"]) {
    await sql(`create database of_${role} owner ${role}`);
    const container = await Container.start({ DATABASE_URL: url(role), HOOKS_ROLE_PREFIX: role });
    await untilWorks("maintenance", () =>
      sql(`\\connect of_${role}`, "select completed_at from hooks_relay.last_maintenance"),
    );
    await container.stop();
  }

  await sql("create database of_small owner small");
  assert.match(
    (await Container.errors({ DATABASE_URL: url("small") })).join(),
    /may open 10 connections, but the services need 17/,
  );
}

async function inspectorRunsAlone() {
  await relay.stop();
  const container = await Container.launch(
    {},
    ["--publish", `127.0.0.1:${PUBLIC_PORT}:${PORT}`],
    ["--only-inspector"],
  );

  await untilWorks(
    "the inspector",
    async () => (await hooksctl("subscriptions", "list").exitCode) === 0,
  );
  const programs = await docker("top", container.name, "-o", "pid,comm");
  assert.deepEqual(programs.match(/hooks-\S+|nginx/g), ["hooks-inspector"]);

  await container.stop();
  relay = await Container.start();
}

async function largerContainerAcceptsLargerBodies() {
  await relay.stop();
  relay = await Container.start({}, ["--memory=1g", "--memory-swap=1g"]);

  const body = randomBytes(25 * MIB);
  assert.ok((await deliver({ body })).body.equals(body));
  await untilWorks("the new limit", () =>
    sql(`select 1 from hooks_relay.sources where name = 'github' and body_limit = ${25 * MIB}`),
  );
}

async function variablesReplaceAnOwnFile() {
  const run = async (...args) => {
    const command = hooksctl("subscriptions", ...args);
    await command.exitCode;
    return command.output;
  };
  const addPrivate = ["add", "github", `http://127.0.0.1:${PORT}/ingest/none`, "--name", "private"];
  const published = ["--publish", `127.0.0.1:${PUBLIC_PORT}:${PORT}`];

  await relay.stop();
  relay = await Container.start({}, published);
  assert.match(await run(...addPrivate), /HOOKS_ALLOW_DESTINATIONS/);
  await run("add", "hooks.system", `${application}/alerts`);

  await relay.stop();
  const settings = {
    HOOKS_ALLOW_DESTINATIONS: "10.0.0.0/8, loopback",
    HOOKS_HEARTBEAT_URL: `${application}/heartbeat`,
    HOOKS_RETENTION: "90d",
  };
  relay = await Container.start(settings, published);

  await run(...addPrivate);
  assert.match(await run("test", "private"), /404/);
  await run("rm", "private", "--yes");
  await arrival(undefined, "/heartbeat");
  await untilWorks("the new retention", () =>
    sql("select 1 from hooks_relay.sources where name = 'github' and retention = '90 days'"),
  );
}

async function forgottenRetentionDeletesNothing() {
  const builtIn = await relay.shell("cat /usr/share/hooks/hooks.yaml");
  await relay.stop();

  const file = `${folder}/without-retention.yaml`;
  writeFileSync(file, builtIn.replace(/^retention: .*/m, ""));
  const mount = ["--volume", `${file}:/etc/hooks/hooks.yaml:ro`];
  const errors = await Container.errors({ HOOKS_RETENTION: "90d" }, mount);
  assert.match(errors.join(), /HOOKS_RETENTION is set, but your hooks.yaml doesn't use it/);

  relay = await Container.start({});
  await deliver();
  const recorded = "select retention from hooks_relay.retention_settings where name = 'retention'";
  assert.match(await sql(recorded), /^2160:00:00|^90 days/);
  await relay.stop();

  relay = await Container.start({ HOOKS_RETENTION: "6m" });
  await untilWorks("the ambiguous retention", () =>
    sql("select 1 from hooks_relay.ambiguous_periods where key = 'retention' and written = '6m'"),
  );
  await relay.stop();

  relay = await Container.start({ HOOKS_RETENTION: "30d" });
  await untilWorks("the default retention", () =>
    sql(`select 1 from hooks_relay.retention_settings
      where name = 'retention' and retention = '30 days'`),
  );
}

async function builtInFileRejectsDatabaseOfAnother() {
  const file = `${folder}/hooks.yaml`;
  const builtIn = await relay.shell("cat /usr/share/hooks/hooks.yaml");
  writeFileSync(file, builtIn.replace(/^retention: .*/m, "retention: forever"));
  await relay.stop();
  relay = await Container.start({}, ["--volume", `${file}:/etc/hooks/hooks.yaml:ro`]);
  await deliver();
  await relay.stop();

  assert.match((await Container.errors()).join(), /another hooks\.yaml.*supply that file/);
}

const slow = [
  hostileInputFitsTheMemory,
  greedyTokenCostsOthersNothing,
  heldWebhookSurvivesSigterm,
  webhooksAreAcceptedWhileTheWorkerDrains,
  otherRolesWorkOrAreExplained,
  inspectorRunsAlone,
];
const scenarios = [
  startsWithThreeVariables,
  attackersGetNoAccountAndNoMetrics,
  browserSeesFirstDelivery,
  hooksctlWorksThroughThePort,
  bodyAndHeadersStayUnchanged,
  loweredBodyLimitIsReported,
  wrongVariablesSayWhatToSet,
  wrongKeySaysWhichToRestore,
  crashedServiceRestartsAlone,
  replacementLosesNothing,
  trustedProxyNamesTheSender,
  ...(mode === "--full" ? slow : []),
  variablesReplaceAnOwnFile,
  forgottenRetentionDeletesNothing,
  largerContainerAcceptsLargerBodies,
  builtInFileRejectsDatabaseOfAnother,
];

for (const scenario of scenarios) {
  try {
    await step(scenario);
  } catch (error) {
    console.error(`FAILED  ${scenario.name}`, error);
    for (const { name } of containers)
      console.error(`\n${name}:\n${await docker("logs", "--tail=15", name)}`);
    process.exit(1);
  }
}
process.exit(0);
