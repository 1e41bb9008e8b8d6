// Believable events of GitHub and Stripe, and hostile ones.

/** The e-mail address in stripe/1 and stripe/5. */
export const ADDRESS = "customer@example.com";
const MARKUP = "<img src=x onerror=alert(1)><script>alert(2)</script>";

const repository = {
  id: 7001,
  name: "shop",
  full_name: "acme/shop",
  private: true,
  default_branch: "main",
};

/** The payload of GitHub's event `pull_request`. */
export const pullRequest = (action, number) => ({
  action,
  number,
  pull_request: {
    number,
    state: "open",
    title: "Add VAT to invoices",
    html_url: `https://github.com/acme/shop/pull/${number}`,
    body: "Invoices now show the VAT of each line. The totals stay the same, and existing invoices do not change.",
    head: { ref: "vat" },
    base: { ref: "main" },
  },
  repository,
});

/** One of Stripe's invoices. */
export const invoice = (customer, amount, currency, email = `${customer}@example.com`) => ({
  id: `in_1Q${amount}`,
  object: "invoice",
  customer,
  customer_email: email,
  amount_due: amount,
  amount_paid: amount,
  currency,
  status: "paid",
  subscription: "sub_1Q4821",
});

const sendGitHub = (relay, type, body) => relay.send("github", type, body);

/** Sends one of Stripe's objects in an event. */
export function sendStripe(relay, type, object) {
  const id = `evt_${object.id.slice(3)}`;
  return relay.sendAsStripe({
    event: { id, object: "event", type, data: { object }, livemode: true },
  });
}

/** Sends github/1 to github/5, and stripe/1 to stripe/4. */
export async function sendProviderEvents(relay) {
  await sendGitHub(relay, "pull_request", pullRequest("opened", 11));
  await sendStripe(relay, "invoice.paid", invoice("cus_088", 4900, "usd", ADDRESS));
  await sendGitHub(relay, "issues", { action: "closed", issue: { number: 9 }, repository });
  await sendStripe(relay, "customer.created", { id: "cus_131", object: "customer" });
  await sendGitHub(relay, "release", {
    action: "published",
    release: { tag_name: "v2.4.0" },
    repository,
  });
  await sendStripe(relay, "charge.refunded", {
    id: "ch_3Q1200",
    object: "charge",
    customer: "cus_097",
    amount: 1200,
    amount_refunded: 1200,
    currency: "gbp",
  });
  await sendGitHub(relay, "push", { ref: "refs/heads/main", repository });
  await sendStripe(relay, "invoice.paid", invoice("cus_131", 3200, "jpy"));
  await sendGitHub(relay, "pull_request", pullRequest("opened", 12));
}

/** Subscribes two receivers, and sends github/1 to github/6 and stripe/1 to stripe/6. All are delivered, except stripe/5. */
export async function deliverProviderEvents(relay, { ci, accounting }) {
  await relay.subscribe("ci", "github", ci.url);
  await relay.subscribe("accounting", "stripe", accounting.url);
  await sendProviderEvents(relay);
  await relay.untilDeliveries(9, "delivered");

  accounting.status = 503;
  await sendStripe(relay, "invoice.paid", invoice("cus_123", 2599, "eur", ADDRESS));
  await relay.untilDeliveries(1, "failed");

  accounting.status = 200;
  await sendGitHub(relay, "issue_comment", {
    action: "created",
    issue: { number: 12 },
    repository,
  });
  await sendStripe(relay, "charge.succeeded", {
    id: "ch_3Q1850",
    object: "charge",
    customer: "cus_140",
    amount: 1850,
    currency: "eur",
  });
  await relay.untilDeliveries(11, "delivered");
}

/** Sends the event `arrived_live` to `orders`. */
export const sendOrder = (relay) =>
  relay.send("orders", "arrived_live", { data: { id: "o-live", list: [{ id: 7 }] } });

/** Sends an event to `orders` that has markup in its type, its body and a header. */
export function sendMarkup(relay) {
  const headers = { "X-Long": "v".repeat(400), "X-Stranger": MARKUP };
  return relay.send("orders", MARKUP, { text: MARKUP, [MARKUP]: 1 }, headers);
}

/** Sends a request with markup and a wrong signature to `orders`, and returns the status. */
export function sendForgery(relay) {
  const headers = { "X-Hub-Signature-256": `sha256=${"0".repeat(64)}` };
  return relay.send("orders", MARKUP, { [MARKUP]: MARKUP }, headers);
}

/** A believable payload. */
const charge = (id, amount) => ({
  id,
  amount,
  currency: "eur",
  paid: true,
  customer: { id: "cus_7", email: "ada@example.com" },
  items: [{ sku: "A-1", quantity: 2 }],
});

/** Sends two charges to `orders`, which differ in their id and amount. */
export async function sendCharges(relay) {
  await relay.send("orders", "charge.succeeded", charge("ch_17", 1099));
  await relay.send("orders", "charge.succeeded", charge("ch_18", 2599));
}
