// Leaves work unfinished on PostgreSQL 15, upgrades it as the guide says, and checks that the work continues on 18.
import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { lines, path, read, send } from "../kit/relay.mjs";
import { receiver } from "../kit/servers.mjs";
import { step } from "../kit/step.mjs";
import { until } from "../kit/until.mjs";
import { asPostgres, guideCommands, sql, startOldServer } from "./database.mjs";
import {
  SERVICES,
  client,
  hooksctl,
  migrate,
  owner,
  savedCursors,
  startForward,
  startService,
} from "./services.mjs";

/** The webhooks in the order in which they are sent, so each should get the number of its position. */
const WEBHOOKS = ["delivered", "pending", "held", "new"];
const NUMBERED = WEBHOOKS.map((name, index) => `${index + 1} ${name}`);

let isApplicationRepaired = false;
const application = await receiver(({ headers }) => [
  headers["x-github-delivery"] === "pending" && !isApplicationRepaired ? 500 : 200,
]);
const laptop = await receiver();

/** The same name gives the same id and body. */
const sendWebhook = (name) =>
  send("github", JSON.stringify({ name }), { "x-github-delivery": name });

/** The number and name of each webhook that `server` has accepted at `url`, including repeated ones. */
const acceptedBy = (server, url) =>
  server.requests
    .filter((request) => request.url === url && request.status === 200)
    .map(({ headers }) => `${headers["x-hooks-sequence"]} ${headers["x-github-delivery"]}`);

const readLog = async () =>
  lines(
    await sql(
      "select sequence || ' ' || provider_id from hooks_relay.events where source = 'github' order by sequence",
    ),
  );

async function relayStartsOn15() {
  await startOldServer();
  await migrate();
  for (const service of SERVICES) await startService(service);
  await hooksctl(["subscriptions", "add", "github", `${application.url}/subscriptions`]);

  assert.match(await sql("show server_version"), /^15\./);
}

async function upgradeIsPrepared() {
  await asPostgres(...guideCommands("admin option"), ...guideCommands("initdb"));
}

async function workIsLeftUnfinished() {
  startForward(`${laptop.url}/running`, "--after", "0");
  const forward = startForward(`${laptop.url}/stopped`, "--after", "0");
  await sendWebhook("delivered");
  await application.untilAccepted("/subscriptions", 1);
  await laptop.untilAccepted("/stopped", 1);
  await until("both cursors to be saved", () => savedCursors().join() === "1,1");
  forward.kill("SIGINT");
  await once(forward, "exit");

  await sendWebhook("pending");
  await laptop.untilAccepted("/running", 2);
  await until("a failed attempt", async () =>
    Number(
      await sql(
        "select count(*) from hooks_relay.deliveries where state = 'pending' and attempts > 0",
      ),
    ),
  );
}

async function serverIsUpgradedTo18() {
  const [stop, ...upgradeAndStart] = guideCommands("pg_ctl");
  await asPostgres(stop);
  // As with GitHub, nobody sends this webhook again.
  await assert.rejects(sendWebhook("held"), /with 503/);
  isApplicationRepaired = true;
  await asPostgres(...upgradeAndStart);
  await asPostgres(...guideCommands("vacuumdb"));

  assert.match(await sql("show server_version"), /^18\./);
}

async function heldWebhookIsStoredAndNumbersContinue() {
  await until("the held webhook", async () => (await readLog()).length >= 3);
  await sendWebhook("new");

  assert.deepEqual(await readLog(), NUMBERED);
}

async function pendingDeliveryArrives() {
  await application.untilAccepted("/subscriptions", WEBHOOKS.length);

  assert.deepEqual(acceptedBy(application, "/subscriptions").sort(), NUMBERED);
}

async function listenersContinueWithoutGapOrDuplicate() {
  startForward(`${laptop.url}/stopped`);

  for (const url of ["/running", "/stopped"]) {
    await laptop.untilAccepted(url, WEBHOOKS.length);
    assert.deepEqual(acceptedBy(laptop, url), NUMBERED, `forward to ${url}`);
  }
}

/** This comes after the receivers' checks, because a duplicate from GitHub asks for a redelivery. */
async function duplicateIsRecognised() {
  await sendWebhook("delivered");

  assert.deepEqual(await readLog(), NUMBERED);
}

async function ownerCanStillMigrate() {
  await migrate();
}

async function doctorFindsNothingWrong() {
  const output = await hooksctl(["doctor", "--json"], { ...owner, ...client() });
  const findings = lines(output).map((line) => JSON.parse(line));

  assert.deepEqual(
    findings.filter(({ state }) => !["ok", "tip"].includes(state)),
    [],
  );
}

function printLogs() {
  for (const file of ["postgresql", ...SERVICES, "forward"].map((name) => `${name}.log`)) {
    if (existsSync(path(file)))
      console.error(`--- ${file}\n${lines(read(file)).slice(-5).join("\n")}`);
  }
}

try {
  await step(relayStartsOn15);
  await step(upgradeIsPrepared);
  await step(workIsLeftUnfinished);
  await step(serverIsUpgradedTo18);
  await step(heldWebhookIsStoredAndNumbersContinue);
  await step(pendingDeliveryArrives);
  await step(listenersContinueWithoutGapOrDuplicate);
  await step(duplicateIsRecognised);
  await step(ownerCanStillMigrate);
  await step(doctorFindsNothingWrong);
} catch (error) {
  printLogs();
  throw error;
}
process.exit(0);
