// The handlers of the applications. `variables` configure the application, and `flags` the subscription.
import * as providers from "./providers.mjs";
import { signing } from "./sources.mjs";

export const HANDLERS = {
  "Rails with GitHub": { framework: "rails", route: "/github", provider: providers.github },
  "Rails with Action Mailbox": {
    framework: "rails",
    route: "/rails/action_mailbox/mailgun/inbound_emails/mime",
    provider: providers.mailgunMail,
    // It stores mail in SQLite, which allows one writer.
    flags: [...signing("mailgun"), "--max-in-flight", "1"],
    // Our sample of Mailgun is a report, and not a mail.
    hasSample: false,
  },
  "Django with Stripe": { framework: "django", route: "/stripe/", provider: providers.stripe },
  "Django with Anymail": {
    framework: "django",
    route: "/anymail/mailgun/tracking/",
    provider: providers.mailgunReport,
  },
  "Flask with Paddle": { framework: "flask", route: "/paddle", provider: providers.paddle },
  "Express with Shopify": { framework: "express", route: "/shopify", provider: providers.shopify },
  "Express with Twilio": {
    framework: "express",
    route: "/twilio",
    provider: providers.twilio,
    variables: { TWILIO_URL: providers.TWILIO_URL },
    // `--sign-with` signs the URL that it sends to.
    signWithRoute: "/twilio-own-url",
  },
  "PHP with GitHub": { framework: "php", route: "/github.php", provider: providers.github },
};
