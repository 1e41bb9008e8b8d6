// Turns the events of `hooks.system` into alerts for Alertmanager's /api/v2/alerts.
// Subscribe with --ordered, so that the end of an incident never arrives before its start.

const HOUR = 60 * 60 * 1000;

function handler(webhook) {
  const { type, text, at, link, subscription, source, data } = webhook.payload;
  const ended = type === "problem.ended";
  // An end has the name of the alert that it resolves.
  const alertname = ended ? (data.after ?? "problem.opened") : type;
  // Missing webhooks get no matching end.
  const lasts = type === "problem.opened" && data.kind !== "webhooks_missing";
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
