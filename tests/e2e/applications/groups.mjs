// The groups of failures in the console's tab Failures.
import { signIn } from "../kit/console.mjs";

const session = await signIn();

const unescaped = (url) => url.replaceAll("&amp;", "&");

/** Follows a group's link "Retry…", and confirms. */
async function retry(row) {
  const [, link] = row.match(/href="(\/deliveries\/retry\?[^"]+)"/);
  const confirmation = await session.page(unescaped(link));

  const [form, action] = confirmation.match(/"post" action="(\/deliveries\/retry.*?)".*?<\/form>/s);
  const inputs = form.matchAll(/type="hidden" name="([^"]+)" value="([^"]*)"/g);
  const fields = Array.from(inputs, ([, name, value]) => [name, value]);
  await session.submit(unescaped(action), fields);
}

/** Returns a subscription's groups, each with its `text`, its `count` and a function to `retry` it. */
export async function failureGroups(subscriptionId) {
  const page = await session.page(`/events?state=failures&subscription=${subscriptionId}`);

  return Array.from(page.matchAll(/<li class="cause".*?<\/li>/gs), ([row]) => ({
    text: row.replace(/<[^>]*>/g, ""),
    count: Number(row.match(/<b>(\d+)<\/b>/)[1]),
    retry: () => retry(row),
  }));
}
