// Waiting for events that retention has deleted.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { dirname } from "node:path";
import { folder, program, send, sendMany, sql, urls } from "../kit/relay.mjs";
import { connect } from "./agent.mjs";

export async function retentionIsReportedAsAGap() {
  await sendMany("brief", 3);
  const age = readFileSync(new URL("../../kit/src/events/age.sql", import.meta.url), "utf8");
  await sql(age.replace("{source}", "brief").replace("{by}", "10 days"));
  await send("brief");
  const env = { ...process.env, HOOKS_DATABASE_URL: urls.database };
  execFileSync(`${dirname(program)}/hooks-push-worker`, ["--maintain-once"], {
    cwd: folder,
    env,
    stdio: "pipe",
  });

  const { client, call } = await connect();
  const found = await call("wait_for_event", { source: "brief", after: 1 });
  assert.deepEqual([found.event.event, found.truncated], ["brief/4", true]);
  await client.close();
}
