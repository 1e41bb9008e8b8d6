// Connects clients to `hooksctl mcp`.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { Client } from "@modelcontextprotocol/client";
import { StdioClientTransport } from "@modelcontextprotocol/client/stdio";
import { folder, program } from "../kit/relay.mjs";

export const identity = { name: "tests", version: "1" };
/** How a client starts the server. It chooses a working directory of its own. */
export const command = (...options) => ({
  command: program,
  args: ["mcp", "--dir", folder, ...options],
  cwd: "/",
});

/** Checks that a tool has succeeded with the same JSON in both forms, and returns it. */
export function content(result) {
  assert(!result.isError, result.content[0].text);
  assert.deepEqual(JSON.parse(result.content[0].text), result.structuredContent);
  return result.structuredContent;
}

/** The current TypeScript client, with the newest version of the protocol. */
export async function connect(options = []) {
  const client = new Client(identity, { versionNegotiation: { mode: "auto" } });
  const transport = new StdioClientTransport(command(...options));
  await client.connect(transport);
  const call = async (name, args = {}) => content(await client.callTool({ name, arguments: args }));
  const newest = async (source) =>
    (await call("list_sources")).sources.find(({ name }) => name === source).newest_sequence;
  return { client, call, newest };
}

/** A client without an SDK, which sees all output. It fails on any line that is not a protocol message. */
export async function connectRaw(options, env = {}) {
  const server = spawn(program, ["mcp", ...options], { cwd: "/", env: { ...process.env, ...env } });
  const [output, pending] = [[], new Map()];
  const [errors, closed] = [text(server.stderr), once(server, "close")];
  createInterface({ input: server.stdout }).on("line", (line) => {
    output.push(line);
    const message = JSON.parse(line);
    assert.equal(message.jsonrpc, "2.0");
    pending.get(message.id)(message);
  });
  const write = (message) =>
    server.stdin.write(`${JSON.stringify({ jsonrpc: "2.0", ...message })}\n`);
  const request = (method, params) =>
    new Promise((resolve) => {
      const id = pending.size;
      pending.set(id, resolve);
      write({ id, method, params });
    });
  await request("initialize", {
    protocolVersion: "2025-11-25",
    capabilities: {},
    clientInfo: identity,
  });
  write({ method: "notifications/initialized" });
  return {
    call: async (name, args = {}) =>
      (await request("tools/call", { name, arguments: args })).result,
    /** Closes the server's input, and waits for its end. */
    async close() {
      server.stdin.end();
      const [code] = await closed;
      return { code, stdout: output.join("\n"), stderr: await errors };
    },
  };
}
