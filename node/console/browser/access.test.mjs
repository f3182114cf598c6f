// Who may see what, on a node that asks: sign in, be refused, open in an emergency, prove a record.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { browser, faults, visitor } from "./browser.mjs";
import { securedSite } from "./site.mjs";

const patient = (id, family, more = {}) => ({ resourceType: "Patient", id, gender: "female", name: [{ family }], ...more });
const stay = (id, place) => ({
  resourceType: "Encounter", id: `${id}-stay`, status: "in-progress", class: { code: "IMP" },
  period: { start: "2026-01-02T08:00:00Z" }, subject: { reference: `Patient/${id}` },
  serviceProvider: { reference: `Organization/${place}` }, location: [{ location: { display: "W1" } }],
});
const pulse = (id, value) => ({
  resourceType: "Observation", status: "final", subject: { reference: `Patient/${id}` },
  code: { coding: [{ system: "http://loinc.org", code: "8867-4" }] }, effectiveDateTime: new Date().toISOString(),
  valueQuantity: { value, unit: "/min", system: "http://unitsofmeasure.org", code: "/min" },
});

let site;
before(async () => {
  site = await securedSite();
  const all = [patient("n1", "Brook"), stay("n1", "NORTH"), pulse("n1", 158)];
  site.ingest(all.map((one) => JSON.stringify(one)).join("\n"));
});
after(() => browser.close());

const signIn = async (name, path = "") => {
  const page = await visitor();
  await page.goto(`${site.url}/console/${path}`);
  await page.getByLabel("Name").fill(name);
  await page.getByLabel("Password").fill(site.password);
  await page.getByLabel(/Six-digit code/).fill(site.code(name));
  await page.getByRole("button", { name: "Sign in" }).click();
  return page;
};

test("nobody gets in with a wrong code, and who signs in is led back", async () => {
  const page = await visitor();
  await page.goto(`${site.url}/console/patient/n1`);
  await page.getByLabel("Name").fill("ada");
  await page.getByLabel("Password").fill(site.password);
  await page.getByLabel(/Six-digit code/).fill("000000");
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.getByRole("alert").waitFor();
  page.wrong.length = 0;
  assert.deepEqual(await faults(page), []);
  await page.getByLabel("Name").fill("ada");
  await page.getByLabel("Password").fill(site.password);
  await page.getByLabel(/Six-digit code/).fill(site.code("ada"));
  await page.getByRole("button", { name: "Sign in" }).click();
  await page.waitForURL("**/console/patient/n1");
  await page.getByRole("region", { name: "Patient" }).filter({ hasText: "BROOK" }).waitFor();
  const cookies = await page.context().cookies();
  const session = cookies.find(({ name }) => name === "__Host-medulla");
  assert.ok(session.httpOnly && session.secure && session.sameSite === "Strict");
  // The cookie opens the console alone.
  const status = await page.evaluate(() => fetch("/api/v1/patients").then((answer) => answer.status));
  assert.equal(status, 401);
  // Over HTTP/2 any number of pages is live at once; HTTP/1.1 ends at six.
  const more = [];
  for (let number = 0; number < 8; number++) {
    const another = await page.context().newPage();
    await another.goto(`${site.url}/console/alerts`);
    more.push(another);
  }
  const protocol = await more[7].evaluate(() => performance.getEntriesByType("navigation")[0].nextHopProtocol);
  assert.equal(protocol, "h2");
  await page.context().close();
});

test("two clinicians take one alert: one has it, the other reads who", async () => {
  // A code counts once: the next one comes within half a minute.
  await new Promise((later) => setTimeout(later, 30_000 - (Date.now() % 30_000) + 500));
  const [ada, ben] = [await signIn("ada", "alerts"), await signIn("ben", "alerts")];
  const take = (page) => page.getByRole("button", { name: "Acknowledge" }).first();
  await Promise.all([take(ada).waitFor(), take(ben).waitFor()]);
  // Ben's page is no longer live when he presses.
  await ben.route("**/console/live**", (route) => route.abort());
  const form = await ben.locator("form").filter({ has: ben.getByRole("button", { name: "Acknowledge" }) }).first().evaluate((form) => ({
    to: form.action, body: new URLSearchParams(new FormData(form)).toString(),
  }));
  await take(ada).click();
  await ada.getByRole("status").filter({ hasText: "Alert acknowledged" }).waitFor();
  const answer = await ben.evaluate(({ to, body }) => fetch(to, {
    method: "POST", body, headers: { "content-type": "application/x-www-form-urlencoded" },
  }).then((answer) => answer.text()), form);
  assert.match(answer, /ada/, "the other reads who has it");
  assert.doesNotMatch(answer, /Alert acknowledged/);
  await ada.context().close();
  await ben.context().close();
});

test("an auditor checks a record in the browser, and sees no chart", async () => {
  const page = await signIn("petra", "audit");
  await page.getByRole("heading", { level: 1, name: "Audit" }).waitFor();
  await page.goto(`${site.url}/console/patient/n1`);
  await page.getByText("You may not open this record").waitFor();
  page.wrong.length = 0;
  assert.deepEqual(await faults(page), []);
  await page.goto(`${site.url}/console/audit`);
  const record = page.locator("main table").getByRole("link").first();
  await record.click();
  await page.locator("[data-verdict]").filter({ hasText: /^Verified$/ }).waitFor();
  assert.deepEqual(await faults(page), []);
});
