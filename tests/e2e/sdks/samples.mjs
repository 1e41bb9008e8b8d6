// Each field in the samples of Stripe and GitHub exists in the provider's published type, and has a value of that type.
import assert from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import Stripe from "stripe";

const [program, folder] = process.argv.slice(2);
const local = (path) => fileURLToPath(new URL(path, import.meta.url));

/** For each preset, the TypeScript type of an event. */
const publishedTypes = {
  stripe: (type) => `Extract<Stripe.Event, { type: "${type}" }>`,
  github: (type, { action }) => {
    const name = ["webhook", type, action].filter(Boolean).join("-").replaceAll("_", "-");
    return `components["schemas"]["${name}"]`;
  },
};

const received = [];
const server = createServer(async (request, response) => {
  received.push(await text(request));
  response.end();
}).listen(0, "127.0.0.1");
await once(server, "listening");

async function sample(preset, type) {
  const to = `127.0.0.1:${server.address().port}`;
  const args = ["send", preset, "--type", type, "--to", to, "--sign-with", `${preset}:env:SECRET`];
  await promisify(execFile)(program, args, {
    env: { HOME: folder, SECRET: "whsec_of_the_handler" },
  });
  return received.pop();
}

// Samples leave fields out. The expected errors show that the compiler still finds wrong ones.
let source = `
import type Stripe from "stripe";
import type { components } from "@octokit/openapi-webhooks-types";
type Short<T> = T extends string ? T : T extends object ? { [K in keyof T]?: Short<T[K]> } : T;
// @ts-expect-error
({ data: { object: { object: "charge" } } }) satisfies Short<${publishedTypes.stripe("invoice.paid")}>;
// @ts-expect-error
({ issue: { headline: "" } }) satisfies Short<${publishedTypes.github("issues", { action: "opened" })}>;
`;
for (const [preset, publishedType] of Object.entries(publishedTypes)) {
  const file = readFileSync(local(`../../../services/hooksctl/samples/${preset}.json`));
  const types = Object.keys(JSON.parse(file).types);
  assert(types.length >= 5, preset);

  for (const type of types) {
    const event = JSON.parse(await sample(preset, type));
    if (preset === "stripe") assert.equal(event.api_version, Stripe.API_VERSION);
    source += `(${JSON.stringify(event, null, 2)}) satisfies Short<${publishedType(type, event)}>;\n`;
  }
}
server.close();

symlinkSync(local("../node_modules"), `${folder}/node_modules`);
writeFileSync(`${folder}/samples.mts`, source);
const options = ["--noEmit", "--strict", "--skipLibCheck", "--pretty", "--module", "nodenext"];
const compiler = spawnSync(local("../node_modules/.bin/tsc"), [...options, "samples.mts"], {
  cwd: folder,
  stdio: "inherit",
});
assert.equal(compiler.status, 0);
console.log("The samples of Stripe and GitHub fit their published types");
