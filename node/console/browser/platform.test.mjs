// Three nodes in a browser: a shard moves, a node dies and comes back, a refused message is mended.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { browser, faults, visitor } from "./browser.mjs";
import { folder, freePort, message, ready, send, start } from "./site.mjs";

const nodes = {};
before(async () => {
  const place = folder(), store = `tcp://127.0.0.1:${await freePort()}`;
  await start(["store", "--data", `${place}/store`, "--listen", store.slice(6)]);
  for (const name of ["a", "b", "c"]) {
    const port = async () => `127.0.0.1:${await freePort()}`;
    const more = name === "a" ? ["--form"] : ["--join", nodes.a.url];
    const args = ["serve", "--insecure-dev", "--store", store, "--name", name, "--data", `${place}/${name}`,
      "--peer", await port(), "--raft", await port(), "--http", await port(), "--mllp", await port()];
    const begin = async (first) => {
      const node = await start([...args, ...first]);
      Object.assign(node, { url: `http://${node.http}`, again: () => begin([]) });
      await ready(node.url);
      nodes[name] = node;
    };
    await begin(more);
  }
});
after(() => browser.close());

test("a node that dies is seen at the others, and again when it is back", async () => {
  const page = await visitor();
  await page.goto(`${nodes.a.url}/console/nodes`);
  const row = page.locator("main tr").filter({ hasText: /^\W*b\b/i });
  await row.getByText(/^up$/i).waitFor();
  assert.deepEqual(await faults(page), []);
  await nodes.b.kill();
  await row.getByText(/down|unreachable/i).first().waitFor({ timeout: 15_000 });
  await nodes.b.again();
  await row.getByText(/^up$/i).waitFor();
});

test("a shard goes where somebody sends it, for a reason", async () => {
  const page = await visitor();
  await page.goto(`${nodes.a.url}/console/shards?shard=0`);
  const owner = async () => {
    const shard = await fetch(`${nodes.a.url}/api/v1/shards/0`, { headers: { "x-medulla-purpose": "HSYSADMIN" } });
    return (await shard.json()).owner;
  };
  const from = await owner();
  const give = page.locator("form").filter({ has: page.getByRole("button", { name: "Move shard 0" }) });
  await give.getByLabel(/Reason/).fill("balance for the night");
  await give.getByRole("button").click();
  await page.getByRole("status").filter({ hasText: "Shard move started" }).waitFor();
  for (let tries = 0; tries < 100 && await owner() === from; tries++) await new Promise((later) => setTimeout(later, 100));
  assert.notEqual(await owner(), from);
  assert.deepEqual(await faults(page), []);
});

test("a refused message is seen, tried with a repair, and taken", async () => {
  const admission = message("ADT^A01", "ok-1", "PID|1||4712^^^NORTH^MR||Fern^Cy||19480301|F", "PV1|1|I|ICU1^1^3^NORTH");
  send(nodes.a, admission);
  const refused = message("ORU^R01", "r-1", "PID|1||4712^^^NORTH^MR", "OBR|1|||PANEL|||NOW",
    "OBX|1|NM|2823-3^Potassium^LN||4,9 mmol/L|mmol/L|||||F|||NOW");
  assert.throws(() => send(nodes.a, refused), /1 +MED-HL7-010/);
  const page = await visitor();
  await page.goto(`${nodes.a.url}/console/sources`);
  await page.locator("main").getByRole("link", { name: /number/i }).first().click();
  const text = await page.locator("main").innerText();
  assert.ok(text.includes("4,9 mmol/L") && !text.includes("4712"), "the fault is shown, the patient is not");
  assert.deepEqual(await faults(page), []);
  await page.getByRole("link", { name: /4\.9/ }).first().click();
  await page.getByRole("button", { name: "Reprocess message" }).click();
  await page.getByRole("status").filter({ hasText: "Message reprocessed" }).waitFor();
  await page.goto(`${nodes.b.url}/console/patient/NORTH.4712`);
  await page.getByText("Potassium").first().waitFor();
  await page.getByText("4.9").first().waitFor();
});

test("without a majority every page of the platform says so, and what to do", async () => {
  const page = await visitor();
  await page.goto(`${nodes.a.url}/console/sources`);
  await Promise.all([nodes.b.kill(), nodes.c.kill()]);
  const note = page.locator("#quorum").filter({ hasText: /majority/i });
  await note.first().waitFor();
  await note.getByRole("link").first().click();
  await page.getByRole("heading", { level: 1 }).waitFor();
  assert.match(await page.locator("main").innerText(), /majority|quorum/i);
});
