// Posts GitHub's `push` events to a Slack incoming webhook. Cancels all other events, and pushes without commits.

// Slack reads these three characters as markup. Without this, a commit message could mention <!channel>.
const escape = (text) =>
  text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");

function handler(webhook) {
  const { commits, compare, ref, repository, sender } = webhook.payload;
  if (webhook.eventType !== "push" || !commits?.length) return { cancel: true };

  const branch = escape(`${repository.full_name}:${ref.replace("refs/heads/", "")}`);
  const subjects = commits
    .slice(0, 10)
    .map((commit) => `• ${escape(commit.message.split("\n")[0])}`);
  webhook.payload = {
    text: [`${escape(sender.login)} pushed to <${compare}|${branch}>`, ...subjects].join("\n"),
  };
  return webhook;
}
