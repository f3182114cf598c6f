// A ward's morning at the console, as clinicians do it.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { browser, faults, visitor } from "./browser.mjs";
import { folder, message, send, serve } from "./site.mjs";

const admission = (number, name, bed) => message("ADT^A01", `adt-${number}`,
  `PID|1||${number}^^^NORTH^MR||${name}||19481215|F`, `PV1|1|I|ICU1^1^${bed}^NORTH`);
const vitals = (number, id, pulse, pressure) => message("ORU^R01", id, `PID|1||${number}^^^NORTH^MR`,
  "OBR|1|||VITALS|||NOW", `OBX|1|NM|8867-4^Heart rate^LN||${pulse}|/min|||||F|||NOW`,
  `OBX|2|NM|8480-6^Systolic blood pressure^LN||${pressure}|mm[Hg]|||||F|||NOW`,
  "OBX|3|NM|9279-1^Respiratory rate^LN||26|/min|||||F|||NOW");

let node;
before(async () => {
  node = await serve(folder());
  send(node, admission("4711", "Brook^Ada", "2"));
});
after(() => browser.close());

test("an alert comes by itself, is explained, and one of two clinicians has it", async () => {
  const [ada, ben] = [await visitor(), await visitor()];
  for (const page of [ada, ben]) await page.goto(`${node.url}/console/alerts`);
  send(node, vitals("4711", "v1", 141, 82));
  for (const page of [ada, ben]) await page.getByRole("button", { name: "Acknowledge" }).first().waitFor();
  await ada.getByRole("button", { name: "Acknowledge" }).first().click();
  await ada.getByRole("status").filter({ hasText: "Alert acknowledged" }).waitFor();
  await ada.locator("main").getByRole("link", { name: "BROOK" }).first().click();
  await ada.getByText("141").first().waitFor();
  await ada.getByText(/pulse|heart rate/i).first().waitFor();
  assert.deepEqual(await faults(ada), []);
});

test("the past is shown as it was known, and nothing can be done there", async () => {
  const page = await visitor(), then = new Date();
  await new Promise((later) => setTimeout(later, 1_100));
  send(node, vitals("4711", "v2", 133, 90));
  await page.goto(`${node.url}/console/patient/NORTH.4711?as-of=${then.toISOString()}`);
  const text = await page.locator("main").innerText();
  assert.ok(text.includes("141") && !text.includes("133"), text);
  assert.equal(await page.getByRole("button", { name: "Acknowledge" }).count(), 0);
});

test("a node that is gone is told within five seconds, and all is back by itself", async () => {
  const page = await visitor(), live = page.locator(".live");
  await page.goto(`${node.url}/console/patient/NORTH.4711`);
  await live.getByText("Live", { exact: true }).waitFor();
  await node.kill();
  await live.getByText("Not live").waitFor({ timeout: 7_000 });
  node = await serve(node.data, [], node);
  send(node, vitals("4711", "v3", 127, 95));
  await live.getByText("Live", { exact: true }).waitFor();
  await page.getByText("127").first().waitFor();
});

test("names are text, whatever they are, and never cut", async () => {
  const names = ["NULL^NULL", "<script>alert(1)</script>^Bobby", `${"Ab".repeat(30)}^${"Cd".repeat(30)}`,
    "النجمي^قمر", "山田^太郎"];
  names.forEach((name, place) => send(node, admission(5000 + place, name, 10 + place)));
  const page = await visitor();
  page.on("dialog", () => page.wrong.push("a name was run"));
  await page.goto(`${node.url}/console/wards?facility=NORTH&ward=ICU1`);
  const text = (await page.locator("main").innerText()).toUpperCase();
  for (const name of names) assert.ok(text.includes(name.split("^")[0].toUpperCase()), `${name} in ${text}`);
  assert.deepEqual(await faults(page), []);
});

test("without a script all of it still works", async () => {
  const page = await visitor({ javaScriptEnabled: false });
  await page.goto(`${node.url}/console/`);
  await page.getByRole("link", { name: "Wards", exact: true }).click();
  await page.locator("main").getByRole("link", { name: "ICU1" }).first().click();
  await page.locator("main").getByRole("link", { name: "BROOK" }).first().click();
  await page.getByRole("region", { name: "Patient" }).filter({ hasText: "BROOK" }).waitFor();
});

test("all can be reached with the keyboard", async () => {
  const page = await visitor();
  await page.goto(`${node.url}/console/`);
  for (const [key, title] of [["w", "Wards"], ["a", "Alerts"], ["q", "Query"], ["s", "Sources"], ["n", "Nodes"], ["o", "Overview"]]) {
    await page.keyboard.press("g");
    await page.keyboard.press(key);
    await page.getByRole("heading", { level: 1, name: title }).waitFor();
  }
  await page.keyboard.press("/");
  await page.keyboard.type("brook");
  await page.keyboard.press("Enter");
  await page.locator("main").getByRole("link", { name: "BROOK" }).waitFor();
});
