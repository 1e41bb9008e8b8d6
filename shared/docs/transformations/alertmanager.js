// Turns the events of `hooks.system` into alerts for Alertmanager's /api/v2/alerts.
// Subscribe with --ordered, so that the end of an incident never arrives before its start.

const INCIDENTS = [
  "subscription.failing",
  "subscription.lagging",
  "subscription.blocked",
  "source.rejecting",
  "source.silent",
  "problem.opened",
];
const HOUR = 60 * 60 * 1000;

function handler(webhook) {
  const { type, text, at, link, subscription, source, data } = webhook.payload;
  // The type of the incident that this event ends, if any.
  const ended = {
    "subscription.recovered": "subscription.failing",
    "subscription.caught_up": "subscription.lagging",
    "subscription.unblocked": "subscription.blocked",
    "source.recovered": data?.after,
    "problem.ended": data?.after ?? "problem.opened",
  }[type];
  const alertname = ended ?? type;
  // Missing webhooks get no matching end.
  const lasts = INCIDENTS.includes(type) && data?.kind !== "webhooks_missing";
  // hooks repeats an incident only if it gets worse, and Alertmanager resolves an alert without `endsAt` after five minutes.
  const duration = ended ? 0 : lasts ? 7 * 24 * HOUR : HOUR;

  // A message about many subjects becomes one alert for each, because they can end separately.
  const subjects = data?.subjects?.map((item) => ({
    subject: item.subject,
    subscription: data.subject_kind === "subscription" ? item.subject : undefined,
    source: item.source ?? undefined,
    summary: `${item.subject}, ${data.reason ?? data.severity}: ${data.summary}`,
  })) ?? [{ subject: data?.subject, subscription, source, summary: text }];

  webhook.payload = subjects.map(({ subject, subscription, source, summary }) => {
    const problem = alertname === "problem.opened" ? { kind: data.kind, subject } : {};
    return {
      labels: { alertname, job: "hooks", subscription, source, ...problem },
      annotations: { summary },
      startsAt: data?.since ?? at,
      endsAt: new Date(Date.parse(at) + duration).toISOString(),
      generatorURL: link,
    };
  });
  return webhook;
}
