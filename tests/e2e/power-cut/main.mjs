// Runs the scenarios in each setup of the database. Arguments select them by parts of their names, such as `pgbouncer`.
import { existsSync } from "node:fs";
import { lines, path, read } from "../kit/relay.mjs";
import { step } from "../kit/step.mjs";
import { until } from "../kit/until.mjs";
import { database, hooksctl, install, killPrograms, pgbouncer, startServices } from "./machine.mjs";
import * as all from "./scenarios.mjs";

const LOGS = ["postgres", "pgbouncer", "ingest", "inspector", "push-worker", "forward"];
const WRITES = [
  all.webhooksStay,
  all.publishedEventsStay,
  all.tokenStaysRevoked,
  all.eventStaysErased,
  all.claimStays,
  all.trafficIsStoredOnceAndDelivered,
];

/** `level` is the value of `synchronous_commit` when the services start. */
const SETUPS = [
  {
    name: "default settings",
    server: database,
    level: "on",
    weaken: () => {},
    scenarios: [all.trafficIsStoredOnceAndDelivered, all.forwardSkipsNothing],
  },
  {
    name: "synchronous_commit=off by a reload",
    server: database,
    level: "on",
    weaken: () => database.set("synchronous_commit", "off"),
    scenarios: WRITES,
  },
  {
    name: "synchronous_commit=off behind pgbouncer",
    server: pgbouncer,
    level: "off",
    weaken: () => pgbouncer.renewConnections(),
    scenarios: WRITES,
  },
  // This one is last, because it can damage the database.
  {
    name: "control with fsync=off",
    server: database,
    level: "on",
    weaken: () => database.set("fsync", "off"),
    scenarios: [all.webhooksAreLost],
  },
];

/** Returns a token that may publish. */
async function createPublishToken() {
  await startServices(database, ["ingest", "inspector"]);
  return hooksctl(["tokens", "add", "--kind=publish", "--scope=shop"]);
}

function printLogs() {
  for (const file of LOGS.map((name) => `${name}.log`)) {
    if (existsSync(path(file)))
      console.error(`--- ${file}\n${lines(read(file)).slice(-5).join("\n")}`);
  }
}

const wanted = process.argv.slice(4);
const isWanted = (name) => wanted.length === 0 || wanted.some((part) => name.includes(part));

await install();
const token = await createPublishToken();

let failed = false;
for (const setup of SETUPS) {
  console.log(setup.name);
  for (const scenario of setup.scenarios.filter(({ name }) => isWanted(`${setup.name} ${name}`))) {
    await killPrograms();
    await database.set("synchronous_commit", setup.level);
    try {
      await step(scenario, { ...setup, token });
    } catch (error) {
      failed = true;
      console.error(`FAILED  ${scenario.name}`, error.stack);
      printLogs();
    }
  }
}
process.exit(failed ? 1 : 0);
