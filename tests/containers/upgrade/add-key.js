// Appends the ordering key to the path, where the receiver records it.
function handler(webhook) {
  webhook.url += `/${webhook.payload.sender}`;
  return webhook;
}
