// The Events extension.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { dirname } from "node:path";
import { EventsClientExtension } from "@modelcontextprotocol/client/ext/events";
import { EVENTS, folder, lines, program, send, sendMany, sql, urls } from "../kit/relay.mjs";
import { connect } from "./agent.mjs";

const KILLS = 10;

async function listen(options) {
  const events = new EventsClientExtension();
  const agent = await connect([], [events]);
  return { ...agent, subscription: await events.subscribe(options) };
}

export async function noEventIsMissedWhileTheServerIsKilled() {
  const [total, received, gaps] = [3 * EVENTS, new Set(), []];
  const onGap = (cursor) => gaps.push(cursor);
  const first = await listen({ name: "polled" });
  let cursor = first.subscription.cursor;
  await first.client.close();

  // A third arrives while the agent is away, and is too old for a stream. The rest arrives while it reads.
  await sendMany("polled", EVENTS);
  await sql("update events set provider_timestamp = now() - interval '1 day' where source = 'polled'");
  const sending = sendMany("polled", total - EVENTS);
  for (let round = 1; round <= KILLS + 1; round++) {
    const { client, transport, subscription } = await listen({ name: "polled", cursor, onGap });
    for await (const event of subscription) {
      received.add(event.eventId);
      assert.deepEqual(Object.keys(event.data), ["event", "event_id", "event_type", "received_at", "body_bytes"]);
      cursor = subscription.cursor;
      if (received.size < (total * round) / (KILLS + 1)) continue;
      if (round <= KILLS) process.kill(transport.pid, "SIGKILL");
      break;
    }
    await client.close();
  }
  await sending;
  const stored = lines(await sql("select event_id from events where source = 'polled' order by sequence"));
  assert.equal(stored.length, total);
  assert.deepEqual([[...received], gaps], [stored, []]);
}

export async function retentionIsReportedAsAGap() {
  await sendMany("brief", 3);
  await sql(`set role hooks_owner;
    select create_events_partition(current_date + n) from generate_series(-11, -9) n;
    update events set received_at = received_at - interval '10 days' where source = 'brief';
    update event_days set day = day - 10, last_sequence = 3 where source = 'brief';
    insert into event_days (source, day, first_sequence) values ('brief', (now() at time zone 'UTC')::date, 4)`);
  await send("brief");
  const env = { ...process.env, HOOKS_DATABASE_URL: urls.database };
  execFileSync(`${dirname(program)}/hooks-push-worker`, ["--maintain-once"], { cwd: folder, env, stdio: "pipe" });

  const gaps = [];
  const { client, subscription } = await listen({ name: "brief", cursor: "1", onGap: (cursor) => gaps.push(cursor) });
  const { value } = await subscription[Symbol.asyncIterator]().next();
  assert.deepEqual([value.data.event, gaps.length], ["brief/4", 1]);
  await client.close();
}
