// Publishes and installs the npm packages with a registry that serves the programs later than the launcher.
// Usage: node --test slow-registry.mjs, on Linux. `.ci/run release` runs it.
//
// Somebody else may own the packages' names, so npm must only ask the registry of this test.
import assert from "node:assert/strict";
import { exec } from "node:child_process";
import { once } from "node:events";
import * as fs from "node:fs";
import { createServer } from "node:http";
import { machine, tmpdir } from "node:os";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

const VERSION = "9.9.9";
const PROGRAMS = `@hooksctl/linux-${process.arch}`;
const PUBLISH = `"$SCRIPTS/publish.sh" ${VERSION} packages`;

/** Starts a registry. It responds with 404 to the paths for which `withholds` is true. */
async function startRegistry(context) {
  const registry = { files: new Map(), withholds: () => false };

  const server = createServer(async (request, response) => {
    const path = decodeURIComponent(request.url).slice(1);
    if (request.method === "PUT") {
      const { _attachments: archives, ...metadata } = await json(request);
      registry.files.set(path, JSON.stringify(metadata));
      for (const [name, { data }] of Object.entries(archives)) {
        registry.files.set(`${path}/-/${name}`, Buffer.from(data, "base64"));
      }
      response.end("{}");
    } else if (registry.files.has(path) && !registry.withholds(path)) {
      response.end(registry.files.get(path));
    } else {
      response.writeHead(404).end("{}");
    }
  });

  await once(server.listen(0, "127.0.0.1"), "listening");
  context.after(() => server.close());
  registry.address = `//127.0.0.1:${server.address().port}/`;
  return registry;
}

/** Packs a release whose hooksctl prints "works". Returns a function that runs commands beside it. */
async function prepareHome(context, registry) {
  const home = fs.mkdtempSync(join(tmpdir(), "hooks-npm-"));
  context.after(() => fs.rmSync(home, { recursive: true }));
  fs.writeFileSync(join(home, ".npmrc"), `${registry.address}:_authToken=made-up\n`);

  const env = {
    PATH: `${home}/global/bin:${process.env.PATH}`,
    HOME: home,
    SCRIPTS: fileURLToPath(new URL("../../../deploy/npm", import.meta.url)),
    npm_config_registry: `http:${registry.address}`,
    npm_config_prefix: `${home}/global`,
    npm_config_yes: "true",
  };
  const run = (command) => promisify(exec)(`set -e; ${command}`, { cwd: home, env });

  const release = `hooks-${VERSION}-${machine()}-unknown-linux-gnu`;
  await run(`
    echo '{}' > package.json
    mkdir -p global/lib ${release}/bin ${release}/share/doc/hooks
    (cd ${release}/share/doc/hooks && touch README.md LICENSE-APACHE LICENSE-MIT)
    printf '#!/bin/sh\\necho works' > ${release}/bin/hooksctl
    chmod +x ${release}/bin/hooksctl
    tar -czf ${release}.tar.gz ${release}
    node "$SCRIPTS/pack.mjs" ${VERSION} . packages`);
  return run;
}

test("the launcher is published only once the programs can be downloaded", async (context) => {
  const registry = await startRegistry(context);
  const run = await prepareHome(context, registry);

  const hadLauncherAtDownload = [];
  registry.withholds = (path) => {
    if (!path.endsWith(".tgz")) return false;
    hadLauncherAtDownload.push(registry.files.has("hooksctl"));
    return hadLauncherAtDownload.length === 1;
  };
  await run(PUBLISH);

  assert.deepEqual(hadLauncherAtDownload, [false, false]);
  assert.equal((await run("npx hooksctl")).stdout, "works\n");
});

const INSTALLATIONS = [
  { name: "npx", install: "true", command: "npx hooksctl" },
  { name: "a project", install: "npm install --save-dev hooksctl", command: "npx hooksctl" },
  { name: "a global installation", install: "npm install --global hooksctl", command: "hooksctl" },
];

for (const { name, install, command } of INSTALLATIONS) {
  test(`the remedy for missing programs repairs ${name}`, async (context) => {
    const registry = await startRegistry(context);
    const run = await prepareHome(context, registry);
    await run(PUBLISH);

    registry.withholds = (path) => path.startsWith(PROGRAMS);
    await run(install);
    const { stderr } = await run(command).catch((error) => error);
    assert.match(stderr, /programs is not installed/);
    registry.withholds = () => false;

    const folder = stderr.match(/Delete the folder (.*), then/)?.[1];
    if (folder) fs.rmSync(folder, { recursive: true });
    for (const step of stderr.match(/^ {2}np[mx] .*/gm)) await run(step);

    assert.equal((await run(command)).stdout, "works\n");
  });
}
