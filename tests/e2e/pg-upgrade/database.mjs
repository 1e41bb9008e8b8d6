// PostgreSQL 15, and the guide's commands that upgrade it.
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { appendFileSync, readFileSync } from "node:fs";
import { folder, path, run } from "../kit/relay.mjs";
import { freePort } from "../kit/servers.mjs";

const port = await freePort();
export const password = randomUUID();
export const databaseUrl = (user) => `postgres://${user}:${password}@127.0.0.1:${port}/hooks`;

/** The environment of the guide's commands. The guide's paths are examples, so its block of exports does not run. */
const variables = {
  PATH: process.env.PATH,
  PGBINOLD: process.env.PGBINOLD,
  PGBINNEW: process.env.PGBINNEW,
  PGDATAOLD: path("15"),
  PGDATANEW: path("18"),
  PGHOST: folder,
  PGPORT: port,
  HOOKS_DATABASE_URL: databaseUrl("hooks"),
  LANG: "C.UTF-8",
};

const guide = readFileSync(new URL("../../../docs/operate/upgrade.md", import.meta.url), "utf8");
const section = guide.split(/^## /m).find((text) => text.startsWith("Upgrade PostgreSQL\n"));
const blocks = [...section.matchAll(/^ *```sh\n(.*?)^ *```$/gms)].map((block) => block[1].trim());

/** The commands of the guide's block that contains `text`. A command may continue on a line that is indented further. */
export function guideCommands(text) {
  const block = blocks.find((block) => block.includes(text));
  assert(block, `the guide has no block with "${text}"`);
  return block.split(/\n {3}(?! )/);
}

/** Runs shell commands as the user postgres, and returns their output. */
export function asPostgres(...commands) {
  const user = ["--reuid=postgres", "--regid=postgres", "--clear-groups"];
  const env = Object.entries(variables).map(([name, value]) => `${name}=${value}`);
  return run("setpriv", [...user, "env", "-i", ...env, "bash", "-ec", commands.join("\n")]);
}

export const sql = (statement) => asPostgres(`"$PGBINNEW/psql" -XAtq -d hooks -c "${statement}"`);

/** Starts the old server with the database `hooks`, whose owner is no superuser. */
export async function startOldServer() {
  await asPostgres('"$PGBINOLD/initdb" --auth-local=peer --auth-host=scram-sha-256 "$PGDATAOLD"');
  appendFileSync(
    `${variables.PGDATAOLD}/postgresql.conf`,
    `port = ${port}\nunix_socket_directories = '${folder}'\n`,
  );

  await asPostgres(
    '"$PGBINOLD/pg_ctl" start -D "$PGDATAOLD" -l postgresql.log',
    `"$PGBINOLD/psql" -c "create role hooks login createrole password '${password}'"`,
    '"$PGBINOLD/createdb" --owner=hooks hooks',
  );
}
