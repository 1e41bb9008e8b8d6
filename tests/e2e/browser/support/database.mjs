// One PostgreSQL for the whole run. Each test gets a copy of a migrated database, which is much cheaper than migrating.
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { until } from "../../kit/until.mjs";

const ROLES = ["ingest", "subscribe", "push_worker", "inspector", "maintenance"];
/** The database that tests copy. */
export const TEMPLATE = "migrated";
/** An administrator's token in every copy. */
export const ADMIN_TOKEN = "token-of-the-browser-tests-0123456789";

/** Runs a program, and returns its output. */
export async function run(program, args, options) {
  const { stdout } = await promisify(execFile)(program, args, options);
  return stdout.trim();
}

/** The URL of a database. It needs no password, because the server's only socket is in a private folder. */
export const databaseUrl = (name, user = "postgres") =>
  `postgres://${user}@${encodeURIComponent(process.env.DATABASE_FOLDER)}:5432/${name}`;

/** The variables that give each service its own role in a database. */
export function roleUrls(name) {
  const variable = (role) => [
    `HOOKS_${role.toUpperCase()}_DATABASE_URL`,
    databaseUrl(name, `hooks_${role}`),
  ];
  return Object.fromEntries(ROLES.map(variable));
}

/** Runs SQL as the owner of a database, and returns its output. */
export const psql = (name, statement) =>
  run("psql", [databaseUrl(name), "-XAtq", "-c", "set search_path = hooks_relay", "-c", statement]);

async function createTemplate() {
  await psql("postgres", `create database ${TEMPLATE}`);

  const env = {
    ...process.env,
    HOOKS_DATABASE_URL: databaseUrl(TEMPLATE),
    HOOKS_BOOTSTRAP_TOKEN: ADMIN_TOKEN,
  };
  for (const role of ROLES)
    env[`HOOKS_${role.toUpperCase()}_PASSWORD`] = "the-server-never-asks-for-this";
  await run("hooksctl", ["migrate"], { env, cwd: process.env.DATABASE_FOLDER });
}

/** Playwright's global setup: starts the server, and returns the function that removes it. */
export default async function startPostgres() {
  const folder = mkdtempSync(join(tmpdir(), "hooks-postgres-"));
  process.env.DATABASE_FOLDER = folder;

  // PostgreSQL refuses to run as root.
  const options = { cwd: folder };
  if (process.getuid() === 0) {
    options.uid = Number(await run("id", ["-u", "nobody"]));
    options.gid = Number(await run("id", ["-g", "nobody"]));
    await run("chown", ["nobody", folder]);
  }

  await run(
    "initdb",
    ["-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync", "data"],
    options,
  );

  // Unlike with pg_ctl, the server stays in our process group, so it ends if that is killed.
  const args = ["-D", "data", "-h", "", "-p", "5432", "-k", folder, "-c", "max_connections=500"];
  // No page depends on durability, and a checkpoint would wait for the disk twice in every test.
  args.push("-c", "fsync=off", "-c", "full_page_writes=off");
  const server = spawn("postgres", args, { ...options, stdio: "ignore" });

  async function remove() {
    if (server.kill("SIGQUIT")) await once(server, "exit");
    rmSync(folder, { recursive: true });
  }

  try {
    await until("PostgreSQL", () => psql("postgres", "select 1"), { retryErrors: true });
    await createTemplate();
  } catch (error) {
    await remove();
    throw error;
  }
  return remove;
}
