// Posts the alerts of `hooks.system` to a Discord webhook. Of other events, it posts the type and the id.

function handler(webhook) {
  const text = webhook.payload?.text ?? `${webhook.eventType ?? "Event"} ${webhook.eventId}`;
  webhook.payload = {
    // Discord rejects more than 2,000 characters.
    content: String(text).slice(0, 2000).toWellFormed(),
    // Without this, an event could mention @everyone.
    allowed_mentions: { parse: [] },
  };
  return webhook;
}
