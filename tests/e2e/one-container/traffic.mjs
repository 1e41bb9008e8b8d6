// GitHub, which never retries, the application that receives its webhooks, and attackers.
import { createHmac, randomUUID } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import net from "node:net";
import { PORT, untilWorks } from "./platform.mjs";

/** The secret is that of the source `github`, once it exists. */
export const github = { secret: "" };
/** The requests that the application has received, by path and GitHub's id. */
const received = new Map();
let pause;

const server = http.createServer(async (request, response) => {
  const body = Buffer.concat(await request.toArray());
  received.set(`${request.url} ${request.headers["x-github-delivery"]}`, {
    body,
    headers: request.rawHeaders,
  });
  await pause;
  response.end();
});
await once(server.listen(0, process.env.GATEWAY), "listening");
export const application = `http://${process.env.GATEWAY}:${server.address().port}`;

/** Holds back the application's responses until the result is called. */
export function pauseApplication() {
  let resume;
  pause = new Promise((resolve) => (resume = resolve));
  return resume;
}

export const arrival = (id, path = "/pushed") =>
  untilWorks(`${id} at ${path}`, () => received.get(`${path} ${id}`));

/** Sends a signed webhook. The status is an error code if there is no response. */
export function send(
  origin,
  { body = `{"ref": "${randomUUID()}"}`, headers = {}, query = "" } = {},
) {
  const id = randomUUID();
  const signature = `sha256=${createHmac("sha256", github.secret).update(body).digest("hex")}`;
  const usual = {
    "Content-Type": "application/json",
    "X-GitHub-Event": "push",
    "X-GitHub-Delivery": id,
    "X-Hub-Signature-256": signature,
  };

  return new Promise((resolve) => {
    const request = http.request(`${origin}/ingest/github${query}`, {
      method: "POST",
      agent: false,
      headers: { ...usual, ...headers },
    });
    request.on("response", (response) => resolve({ id, status: response.resume().statusCode }));
    request.on("error", (error) => resolve({ id, status: error.code }));
    request.end(body);
  });
}

/** Opens connections that send these parts and then nothing. Returns them once they have sent all, or were closed. */
export function stall(container, count, ...parts) {
  const open = (resolve) => {
    const socket = net.connect(PORT, container.address).resume();
    socket.on("error", () => {}).on("close", () => resolve(socket));
    socket.setTimeout(30_000, () => socket.destroy());
    for (const part of parts) socket.write(part);
    socket.write("x", () => resolve(socket));
  };
  return Promise.all(Array.from({ length: count }, () => new Promise(open)));
}
