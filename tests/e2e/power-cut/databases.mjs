// PostgreSQL and PgBouncer, which trust every user.
import { existsSync } from "node:fs";
import { children, run, write } from "../kit/relay.mjs";
import { freePort, start } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";

const binary = (name) => `${process.env.HOOKS_PG_BINDIR}/${name}`;
/** The arguments of `setpriv` that run a program as the user postgres. */
const asPostgres = (name, ...args) => [
  "--reuid=postgres",
  "--regid=postgres",
  "--clear-groups",
  binary(name),
  ...args,
];
const urlAt = (port, user, database = "postgres") =>
  `postgres://${user}@127.0.0.1:${port}/${database}`;
const psql = (url, statements) =>
  run(binary("psql"), [
    url,
    "-XAtq",
    "--set=ON_ERROR_STOP=1",
    ...statements.flatMap((text) => ["-c", text]),
  ]);

/** Creates and starts a server in the folder `data`. */
export async function createPostgres(name, data) {
  await run("install", ["-d", "-o", "postgres", data]);
  await run(
    "setpriv",
    asPostgres("initdb", "--no-sync", "--auth=trust", "--encoding=UTF8", "--locale=C", data),
  );
  const port = await freePort();
  let postmaster;

  const server = {
    port,
    url: (user) => urlAt(port, user),
    /** Runs each statement in its own transaction. */
    sql: (...statements) => psql(server.url("postgres"), statements),

    async start() {
      // With the longest delay, the WAL writer rarely saves an asynchronous commit before the cut.
      const args = asPostgres(
        "postgres",
        "-D",
        data,
        `--port=${port}`,
        "--unix_socket_directories=",
        "--wal_writer_delay=10s",
      );
      postmaster = await start(name, port, "setpriv", args);
      await until(`${name} to recover`, () => server.sql("select 1").catch(() => false));
    },

    /** Changes a setting by a reload, which also reaches open sessions. */
    async set(setting, value) {
      await server.sql(`alter system set ${setting} = ${value}`, "select pg_reload_conf()");
      await until(
        `${setting} to be ${value}`,
        async () => (await server.sql(`show ${setting}`)) === value,
      );
    },

    async kill() {
      // A stopped postmaster neither starts nor reaps processes, so the list stays valid.
      postmaster.kill("SIGSTOP");
      const pids = [...(await children(postmaster.pid)), postmaster.pid];
      for (const pid of pids) process.kill(pid, "SIGKILL");
      await until(`${name} to end`, () => !pids.some((pid) => existsSync(`/proc/${pid}`)), {
        pause: 10,
      });
    },
  };
  await server.start();
  return server;
}

/** Starts PgBouncer in transaction mode before `server`. */
export async function startPgBouncer(server, users) {
  const port = await freePort();
  const userList = write(
    "userlist.txt",
    ["postgres", ...users].map((user) => `"${user}" ""\n`).join(""),
  );
  const configuration = write(
    "pgbouncer.ini",
    `
    [databases]
    postgres = host=127.0.0.1 port=${server.port}
    [pgbouncer]
    user = postgres
    listen_addr = 127.0.0.1
    listen_port = ${port}
    unix_socket_dir =
    auth_type = trust
    auth_file = ${userList}
    admin_users = postgres
    pool_mode = transaction
    max_prepared_statements = 200
    server_login_retry = 0
  `,
  );
  await start("pgbouncer", port, process.env.PGBOUNCER, [configuration]);

  return {
    url: (user) => urlAt(port, user),
    /** Does what `server_lifetime` does after an hour. Clients stay connected, but lose their session's settings. */
    renewConnections: () => psql(urlAt(port, "postgres", "pgbouncer"), ["reconnect", "wait_close"]),
  };
}
