// The start and the end of the server.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname } from "node:path";
import { program } from "../kit/relay.mjs";
import { until } from "../kit/until.mjs";
import { connectRaw, content } from "./agent.mjs";

/** Calls `work` while `dev` runs in a folder. */
async function withDev(cwd, work) {
  const dev = spawn(program, ["dev", "--ports", "0"], { cwd, stdio: "ignore" });
  const exited = once(dev, "exit");
  try {
    await work();
  } finally {
    dev.kill("SIGINT");
    await exited;
  }
}

function remove(folder) {
  // For root, `dev` keeps the database outside the folder.
  const data = existsSync(`${folder}/.hooks/pg`) ? realpathSync(`${folder}/.hooks/pg`) : "";
  if (data.startsWith("/var/lib/hooks-dev/")) rmSync(dirname(data), { recursive: true });
  rmSync(folder, { recursive: true });
}

export async function serverStartsBeforeTheRelayAndEndsWithItsInput() {
  const folder = mkdtempSync(`${tmpdir()}/hooks-mcp-`);
  writeFileSync(
    `${folder}/hooks.yaml`,
    "sources:\n  late: {verifier: github, secret: secret-of-the-provider}\n",
  );
  const server = await connectRaw(["--dir", folder]);
  async function assertRelayIsMissing() {
    const result = await server.call("list_sources");
    assert(
      result.isError && result.content[0].text.includes("hooksctl dev"),
      result.content[0].text,
    );
  }
  try {
    await assertRelayIsMissing();
    await withDev(folder, async () => {
      await until(
        "the relay",
        async () => !(await server.call("list_events", { source: "late" })).isError,
      );
      assert(
        content(await server.call("list_sources")).sources.some(({ name }) => name === "late"),
      );

      // A pending wait must not keep the process alive.
      const waiting = await connectRaw(["--dir", folder]);
      waiting.call("wait_for_event", { source: "late", timeout_seconds: 50 });
      const { code, stdout } = await waiting.close();
      assert.equal(code, 0);
      assert.doesNotMatch(stdout, /next_after/);
    });
    await assertRelayIsMissing();
    assert.equal((await server.close()).code, 0);
  } finally {
    remove(folder);
  }
}
