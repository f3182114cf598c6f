// Questions in SQL, receivers of HL7 v2, and what plans expect at home, as people use them.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { browser, faults, picture, visitor } from "./browser.mjs";
import { folder, furnish, message, send, serve } from "./site.mjs";

// A laboratory that answers what it is told to, and keeps what it got.
const laboratory = { answer: "AE", got: [] };
let node;
before(async () => {
  const server = createServer((socket) => socket.on("data", (bytes) => {
    const id = bytes.toString().split("\r")[0].split("|")[9];
    laboratory.got.push(id);
    socket.write(`\x0bMSH|^~\\&|LIS|LAB|||20260101000000||ACK|1|P|2.5.1\rMSA|${laboratory.answer}|${id}\r\x1c\r`);
  }));
  await new Promise((listening) => server.listen(0, "127.0.0.1", listening));
  server.unref();
  const place = folder(), config = join(place, "medulla.toml");
  writeFileSync(config, `[[outbound]]\nname = "lis"\naddress = "127.0.0.1:${server.address().port}"\nevents = ["adt"]\nattempts = 1\n`);
  node = await serve(join(place, "data"), ["--config", config]);
  send(node, message("ADT^A01", "a-1", "PID|1||4713^^^NORTH^MR||Fern^Cy||19480301|F", "PV1|1|I|ICU1^1^3^NORTH"));
});
after(() => browser.close());

test("a refused message is seen, and sent again when the receiver is mended", async () => {
  const refused = async () => {
    const answer = await fetch(`${node.url}/api/v1/receivers`, { headers: { "x-medulla-purpose": "HSYSADMIN" } });
    return (await answer.json()).receivers[0].refused.length;
  };
  for (let tries = 0; tries < 200 && !await refused(); tries++) await new Promise((later) => setTimeout(later, 100));
  assert.equal(await refused(), 1, "what came in the first moment after the start is sent too");
  const page = await visitor();
  await page.goto(`${node.url}/console/receivers`);
  await page.getByText("Rejecting messages").or(page.getByText("AE")).first().waitFor();
  await page.getByRole("button", { name: /Resend/ }).waitFor();
  await picture(page, "refused");
  assert.deepEqual(await faults(page), []);
  laboratory.answer = "AA";
  await page.getByRole("button", { name: /Resend/ }).click();
  await page.getByRole("status").filter({ hasText: "queued for resending" }).waitFor();
  await page.getByRole("button", { name: /Resend/ }).waitFor({ state: "detached" });
  await page.getByText("Healthy").waitFor();
  assert.equal(new Set(laboratory.got).size, 1, "the same message came again");
});

test("a question in SQL is mended by a button, kept, and leaves as a file", async () => {
  const page = await visitor();
  await page.goto(`${node.url}/console/sql`);
  await page.getByLabel("SQL query").fill("SELECT unti,\n  count(*) AS stays\nFROM stay GROUP BY unit");
  await page.keyboard.press("Control+Enter");
  await page.getByRole("alert").filter({ hasText: "unti" }).waitFor();
  assert.equal(await page.locator(".code u").innerText(), "unti");
  await page.getByRole("link", { name: "Run with unit" }).click();
  await page.getByRole("cell", { name: "ICU1" }).waitFor();
  const download = page.waitForEvent("download");
  await page.getByRole("button", { name: "Download as CSV" }).click();
  assert.equal(readFileSync(await (await download).path(), "utf8"), '\ufeff"unit","stays"\r\n"ICU1",1\r\n');
  await page.getByLabel("Save query as").fill("Stays");
  await page.getByRole("button", { name: "Save" }).click();
  await page.getByRole("link", { name: "Stays", exact: true }).waitFor();
  await page.goto(`${node.url}/console/query`);
  assert.equal(await page.getByRole("link", { name: "Stays", exact: true }).count(), 0, "it is no live query");
});

test("a chart shows the curves of a monitor by speed and gain, and what is expected at home", async () => {
  await furnish(node.url, "NORTH.4713");
  const page = await visitor();
  await page.goto(`${node.url}/console/patient/NORTH.4713`);
  const strip = page.getByRole("img", { name: /Lead II/ });
  assert.match(await strip.getAttribute("aria-label"), /2\sgaps/, "one in each curve");
  const width = async () => (await strip.boundingBox()).width;
  assert.ok(Math.abs(await width() - 175 * 96 / 25.4) < 2, "7 s at 25 mm/s");
  await page.getByRole("link", { name: "50 mm/s" }).click();
  await page.getByText(/3 seconds until/).waitFor();
  await page.getByRole("heading", { name: "Remote monitoring" }).waitFor();
  assert.deepEqual(await faults(page), []);
});
