// Helps to search what the relay stores and shows for secrets.
import { signIn } from "./console.mjs";

export const hex = (value) => Buffer.from(value).toString("hex");
export const contains = (text, value) =>
  [value, hex(value), encodeURIComponent(value)].some((form) => text.includes(form));

/** Signs in as an administrator, and returns these pages as one text. */
export async function pages(paths) {
  const session = await signIn();

  // One at a time, because the inspector has few connections to the database.
  const texts = [];
  for (const path of paths) texts.push(await session.page(path));
  return texts.join("\n");
}
