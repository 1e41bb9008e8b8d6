import { createHmac, randomUUID } from "node:crypto";
import { fileURLToPath } from "node:url";
import { run, urls } from "../kit/relay.mjs";
import { until } from "../kit/until.mjs";

export const shipped = (name) => fileURLToPath(new URL(`../../../deploy/${name}`, import.meta.url));

export const SECRET = "secret-of-the-provider";
export const githubHeaders = (body) => ({
  "content-type": "application/json",
  "x-github-delivery": randomUUID(),
  "x-hub-signature-256": `sha256=${createHmac("sha256", SECRET).update(body).digest("hex")}`,
});

/** The URL of the relay's database, with other parts. */
export const databaseUrl = (parts) => Object.assign(new URL(urls.database), parts).href;

/** PostgreSQL's default, without the three connections for superusers. */
export const CONNECTIONS = 97;
/** For hooksctl, a backup and monitoring. */
export const SPARE_CONNECTIONS = 5;

/** The connections that one process of each kind may open. The four services report their own limits. */
export function connectionLimits(database) {
  const query =
    "select coalesce(json_object_agg(service, max_connections), '{}') from hooks_relay.service_instances";
  return until("four services to report", async () => {
    const limits = JSON.parse(await run("psql", [database, "-XAtc", query]));
    return Object.keys(limits).length === 4 && { ...limits, maintenance: 1, migrate: 1 };
  });
}

export const sum = (numbers) => numbers.reduce((total, number) => total + number);
