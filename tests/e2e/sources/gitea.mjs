// A real Gitea with one user and one repository.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { chownSync, copyFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { promisify } from "node:util";
import { freePort, start } from "../kit/servers.mjs";

const [USER, PASSWORD, REPOSITORY] = ["tester", "password-of-the-tester", "shop"];
/** Gitea does not run as root. */
const ACCOUNT = process.getuid() === 0 ? { uid: 65534, gid: 65534 } : {};

const settings = (port) => `
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = ${port}
DISABLE_SSH = true
[database]
DB_TYPE = sqlite3
SQLITE_JOURNAL_MODE = WAL
[security]
INSTALL_LOCK = true
[webhook]
ALLOWED_HOST_LIST = loopback
[cron.update_checker]
ENABLED = false
`;

/** Creates Gitea's folder. It has a copy of the program, because the other account may be unable to read the cache. */
function createHome(port) {
  const home = mkdtempSync(`${tmpdir()}/hooks-gitea-`);
  process.on("exit", () => rmSync(home, { recursive: true, force: true, maxRetries: 5 }));
  copyFileSync(process.env.GITEA, `${home}/gitea`);
  writeFileSync(`${home}/app.ini`, settings(port));
  if (ACCOUNT.uid)
    for (const path of [home, `${home}/app.ini`]) chownSync(path, ACCOUNT.uid, ACCOUNT.gid);
  return home;
}

export async function startGitea() {
  const port = await freePort();
  const home = createHome(port);
  const [program, flags] = [`${home}/gitea`, ["--work-path", home, "--config", `${home}/app.ini`]];
  const options = {
    ...ACCOUNT,
    cwd: home,
    env: { PATH: "/usr/bin:/bin", HOME: home, USER: "gitea" },
  };
  await start("gitea", port, program, ["web", ...flags], options);
  const user = [
    "--username",
    USER,
    "--password",
    PASSWORD,
    "--email",
    `${USER}@example.com`,
    "--must-change-password=false",
  ];
  await promisify(execFile)(program, ["admin", "user", "create", ...user, ...flags], options);

  async function create(path, body) {
    const response = await fetch(`http://127.0.0.1:${port}/api/v1${path}`, {
      method: "POST",
      headers: {
        authorization: `Basic ${btoa(`${USER}:${PASSWORD}`)}`,
        "content-type": "application/json",
      },
      body: JSON.stringify(body),
    });
    assert.equal(response.status, 201, `${path}: ${await response.text()}`);
  }
  await create("/user/repos", { name: REPOSITORY });
  const repository = `/repos/${USER}/${REPOSITORY}`;
  return {
    addWebhook: (url, secret) =>
      create(`${repository}/hooks`, {
        type: "gitea",
        active: true,
        events: ["issues"],
        config: { url, secret, content_type: "json" },
      }),
    openIssue: (title) => create(`${repository}/issues`, { title }),
  };
}
