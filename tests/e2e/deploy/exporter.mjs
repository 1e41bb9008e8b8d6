import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { path, sql, urls } from "../kit/relay.mjs";
import { freePort, start } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";
import { databaseUrl, shipped } from "./common.mjs";

export async function exporterProvidesTheMetricsOfTheRules() {
  await sql("create role exporter login password 'of-the-exporter' in role pg_monitor");
  const port = await freePort();
  const flags = [
    `--web.listen-address=127.0.0.1:${port}`,
    `--extend.query-path=${shipped("prometheus/postgres-queries.yaml")}`,
  ];
  const env = {
    DATA_SOURCE_NAME: databaseUrl({ username: "exporter", password: "of-the-exporter" }),
  };
  await start("exporter", port, "prometheus-postgres-exporter", flags, { env });

  // Two standbys with the same name, which is what they have unless somebody sets `application_name`.
  for (const slot of ["first", "second"]) {
    await sql(`select pg_create_physical_replication_slot('${slot}', true)`);
    mkdirSync(path(slot));
    const standby = spawn("pg_receivewal", [
      "--no-loop",
      "--no-sync",
      "-d",
      urls.database,
      "-S",
      slot,
      "-D",
      path(slot),
    ]);
    process.on("exit", () => standby.kill("SIGKILL"));
  }
  await until(
    "two standbys",
    async () => (await sql("select count(*) from pg_stat_replication")) === "2",
  );

  const response = await fetch(`http://127.0.0.1:${port}/metrics`);
  const metrics = await response.text();
  assert.equal(response.status, 200, metrics);
  for (const name of readFileSync(shipped("prometheus/rules.yml"), "utf8").match(/hooks_pg_\w+/g)) {
    assert(new RegExp(`^${name}[{ ]`, "m").test(metrics), `${name} is missing`);
  }
}
