// The built-in guide: sidebar, diagrams, table of contents, search and folded pages.
import assert from "node:assert/strict";
import { Mouse, go, newPage, press } from "./browser.mjs";

export default async function guide({ admin, step, picture }) {
  const options = {
    viewport: { width: 1440, height: 900 },
    storageState: await admin.context().storageState(),
  };
  const on = await newPage({ ...options, javaScriptEnabled: false });
  const mouse = new Mouse(on);
  const sidebar = on.getByRole("navigation", { name: "Documentation" });
  await go(on, "/help");
  const groups = {
    "Start here": ["How hooks works"],
    Concepts: [
      "What is guaranteed",
      "Duplicates",
      "Ordering",
      "Stale signatures",
      "Security model",
    ],
  };
  for (const [group, names] of Object.entries(groups)) {
    await mouse.click(sidebar.getByText(group));
    for (const name of names) {
      await mouse.click(sidebar.getByRole("link", { name }));
      await on.getByRole("heading", { name, level: 1 }).waitFor();
      await on.waitForLoadState();
      assert.ok(
        await on
          .locator("article img")
          .evaluate((image) => image.naturalWidth > 0 && image.alt !== ""),
        name,
      );
    }
  }
  await mouse.click(
    on.getByRole("navigation", { name: "On this page" }).getByText("Database roles"),
  );
  await mouse.sees(on.getByRole("heading", { name: "Database roles" }));
  await mouse.sees(sidebar.locator("[aria-current=page]"));
  step("without script, the guide has a sidebar, diagrams and a table of contents");

  await on.getByLabel("Search the guide").fill("hooksctl push pause");
  await press(on, "Search");
  await mouse.click(on.getByRole("link", { name: "Commands › hooksctl push pause" }));
  await on.waitForURL(/#hooksctl-push-pause$/);
  await mouse.sees(on.getByRole("heading", { name: "hooksctl push pause" }));
  assert.equal(await on.locator("article details[open]").count(), 1);
  await on.context().close();
  step("a search leads to a section of a folded page, and opens only that fold");

  const scripted = await newPage(options);
  await go(scripted, "/help/reference/configuration#outboxes");
  await scripted.locator("#outboxes").waitFor();
  await picture(scripted, "guide-folded");
  await scripted.keyboard.press("/");
  await scripted.keyboard.type("retries\n");
  await scripted.waitForURL(/q=retries$/);
  await scripted.context().close();
  step("the key / searches the guide");
}
