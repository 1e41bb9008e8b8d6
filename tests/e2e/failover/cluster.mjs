// Runs etcd and two PostgreSQL nodes under Patroni. test.sh ends their processes.
import { execFile, execFileSync, spawnSync } from "node:child_process";
import { randomUUID } from "node:crypto";
import { chownSync, mkdirSync, rmSync } from "node:fs";
import { promisify } from "node:util";
import { lines, path, write } from "../kit/relay.mjs";
import { freePort, start } from "../kit/servers.mjs";
import { until } from "../kit/until.mjs";

const BINDIR = process.env.HOOKS_PG_BINDIR;
/** Patroni 3.2 accepts no shorter `ttl`. It also makes an outage last longer than `ingest.commit_deadline`. */
const TIMERS =
  process.env.HOOKS_TEST_PATRONI_DEFAULTS === "1"
    ? {}
    : { ttl: 20, loop_wait: 1, retry_timeout: 9 };
const [uid, gid] = ["-u", "-g"].map((flag) =>
  Number(execFileSync("id", [flag, "postgres"], { encoding: "utf8" })),
);

/** The password of every database role. */
export const password = randomUUID();

/** Returns its host and port. */
async function startEtcd() {
  const ports = await Promise.all([freePort(), freePort()]);
  const [client, peer] = ports.map((port) => `http://127.0.0.1:${port}`);
  await start(
    "etcd",
    ports[0],
    "/usr/bin/etcd",
    [
      `--data-dir=${path("etcd")}`,
      `--initial-cluster=default=${peer}`,
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${peer}`,
    ],
    { env: {} },
  );
  return new URL(client).host;
}

class Node {
  constructor(name, address, etcd) {
    Object.assign(this, { name, address, etcd, home: path(name) });
    mkdirSync(this.home);
    chownSync(this.home, uid, gid);
  }

  /** Starts Patroni, which starts PostgreSQL. Both log to `node-<name>.log`. */
  async start() {
    const port = await freePort();
    this.api = `127.0.0.1:${port}`;
    // JSON is YAML.
    const configuration = write(
      `patroni-${this.name}.yml`,
      JSON.stringify({
        scope: "hooks",
        name: this.name,
        etcd3: { host: this.etcd },
        restapi: { listen: this.api, connect_address: this.api },
        watchdog: { mode: "off" },
        bootstrap: {
          // Not `synchronous_mode_strict`: the last of two nodes would accept no writes.
          dcs: { ...TIMERS, synchronous_mode: true, postgresql: { use_pg_rewind: true } },
          initdb: [{ encoding: "UTF8" }, { locale: "C" }, "data-checksums", "no-sync"],
        },
        postgresql: {
          listen: this.address,
          connect_address: this.address,
          bin_dir: BINDIR,
          data_dir: `${this.home}/data`,
          pgpass: `${this.home}/pgpass`,
          authentication: {
            superuser: { username: "postgres", password },
            replication: { username: "replicator", password },
          },
          pg_hba: ["all", "replication"].map(
            (database) => `host ${database} all 127.0.0.0/8 scram-sha-256`,
          ),
          // With `mmap`, a killed server leaves no files in /dev/shm.
          parameters: { unix_socket_directories: "", dynamic_shared_memory_type: "mmap" },
          basebackup: [{ checkpoint: "fast" }, "no-sync"],
          remove_data_directory_on_rewind_failure: true,
        },
      }),
    );
    const env = { PATH: "/usr/bin:/bin", HOME: this.home };
    // Detached, so that a SIGCONT for the test's process group does not thaw it.
    await start(`node-${this.name}`, port, "/usr/bin/patroni", [configuration], {
      uid,
      gid,
      cwd: this.home,
      env,
      detached: true,
    });
  }

  /** Runs a statement as the superuser, and returns the rows as lines. */
  async sql(statement, database = "hooks") {
    const args = [`postgres://postgres@${this.address}/${database}`, "-XAtq", "-c", statement];
    const options = { env: { PGPASSWORD: password }, timeout: 30_000, maxBuffer: 1 << 30 };
    return lines((await promisify(execFile)(`${BINDIR}/psql`, args, options)).stdout);
  }

  /** Waits until a transaction that writes WAL commits. */
  untilWritable() {
    return until(`${this.name} to accept writes`, () =>
      this.sql("select pg_logical_emit_message(true, 'test', '')", "postgres").catch(() => false),
    );
  }

  /** Waits until both PostgreSQL and Patroni count `standby` as synchronous. Patroni promotes no other node. */
  untilFollowedBy(standby) {
    const probe = async () => {
      const { members } = await (
        await fetch(`http://${this.api}/cluster`, { signal: AbortSignal.timeout(10_000) })
      ).json();
      return (
        members.some(({ name, role }) => name === standby.name && role === "sync_standby") &&
        (
          await this.sql(
            "select application_name from pg_stat_replication where sync_state = 'sync'",
            "postgres",
          )
        ).includes(standby.name)
      );
    };
    return until(`${standby.name} to be the synchronous standby`, () => probe().catch(() => false));
  }

  /** The ids of Patroni's and PostgreSQL's processes. They all work in the node's folder. */
  processes() {
    const find = `find /proc/[0-9]*/cwd -maxdepth 0 -lname "$0" -o -lname "$0/*"`;
    const { stdout } = spawnSync("sh", ["-c", find, this.home], {
      uid,
      gid,
      cwd: "/",
      encoding: "utf8",
    });
    return lines(stdout).map((link) => Number(link.split("/")[2]));
  }

  /** Repeats the search, because a process may fork before its signal arrives. */
  signal(signal) {
    const done = new Set();
    for (let pids; (pids = this.processes().filter((pid) => !done.has(pid))).length > 0;) {
      for (const pid of pids) {
        done.add(pid);
        try {
          process.kill(pid, signal);
        } catch (error) {
          if (error.code !== "ESRCH") throw error;
        }
      }
    }
  }

  freeze() {
    this.signal("SIGSTOP");
  }

  kill() {
    // Otherwise one process could react to the end of another.
    this.freeze();
    this.signal("SIGKILL");
  }

  async restart() {
    await until(`the processes of ${this.name} to end`, () => this.processes().length === 0);
    // In a container without an init process, the old server remains as a zombie and would seem to be running.
    rmSync(`${this.home}/data/postmaster.pid`);
    await this.start();
  }
}

/** Returns the nodes `a` and `b`, with an empty database `hooks`. The leader is `b`. */
export async function startCluster() {
  const etcd = await startEtcd();
  // On its own address, a node does not lose its port to another program while it is down.
  const a = new Node("a", `127.0.0.2:${await freePort()}`, etcd);
  const b = new Node("b", `127.0.0.3:${await freePort()}`, etcd);
  await b.start();
  await b.untilWritable();
  await b.sql("create database hooks", "postgres");
  await a.start();
  return [a, b];
}
