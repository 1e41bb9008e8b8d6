import express from "express";
import { Webhook } from "standardwebhooks";

const webhook = new Webhook(process.env.WEBHOOK_SECRET);
const processed = new Set(); // In production, use a unique column in your database.
const app = express();

function handle(id, body) {
  console.log(`handled ${id}: ${body.length} bytes`);
}

// The signature covers the raw bytes, so register this route before express.json().
app.post("/webhooks", express.raw({ type: () => true, limit: "50mb" }), (request, response) => {
  try {
    webhook.verify(request.body, request.headers, { jsonParse: false });
  } catch {
    return response.sendStatus(401);
  }
  const id = request.get("webhook-id");
  if (!processed.has(id)) {
    handle(id, request.body);
    processed.add(id); // Only after success, so that a retry can repeat failed work.
  }
  response.sendStatus(204);
});

app.listen(process.env.PORT ?? 3000, "127.0.0.1");
