// A SMART app built on `fhirclient`, launched by a clinician, by a patient, and by a user of an
// identity provider. The app and the provider are on 127.0.0.1 and the node on localhost, so the
// browser treats them as different sites.
import assert from "node:assert/strict";
import { createHash, createPublicKey, generateKeyPairSync, sign, verify } from "node:crypto";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { browser, faults, picture, visitor } from "./browser.mjs";
import { securedSite } from "./site.mjs";

const library = readFileSync(join(process.env.BROWSER_TOOLS ?? process.cwd(), "node_modules/fhirclient/build/fhir-client.pure.min.js"));
const SCOPES = "openid fhirUser launch/patient patient/Patient.r patient/Observation.rs offline_access";
const html = (script) => `<!doctype html><link rel="icon" href="data:,"><main></main><script src="/fhirclient.js"></script><script>${script}</script>`;
const APP = {
  "/fhirclient.js": library,
  "/launch": html(`FHIR.oauth2.authorize({ clientId: "pulse", scope: "${SCOPES}", redirectUri: "/app", pkceMode: "required" })`),
  "/app": html(`FHIR.oauth2.ready().then(async (client) => {
    window.client = client;
    const patient = await client.patient.read();
    const found = await client.patient.request("Observation?code=8867-4", { flat: true });
    return patient.name[0].family + ": " + found.map((one) => one.valueQuantity.value) + " for " + client.user.fhirUser;
  }).catch((error) => "failed: " + error.message).then((said) => { document.querySelector("main").textContent = said; })`),
};

const listen = (handler) => new Promise((ready) => {
  const server = createServer(handler).listen(0, "127.0.0.1", () => ready(`http://127.0.0.1:${server.address().port}`));
  server.unref();
});

// An OpenID provider with one user, who only has to press a link.
const keys = generateKeyPairSync("rsa", { modulusLength: 2048 });
let login;
const provider = async (request, response) => {
  const url = new URL(request.url, idp);
  if (url.pathname === "/authorize") {
    login = Object.fromEntries(url.searchParams);
    return response.setHeader("content-type", "text/html")
      .end(`<link rel="icon" href="data:,"><a href="${login.redirect_uri}?code=c1&state=${login.state}">Log in as Iris</a>`);
  }
  const form = new URLSearchParams(await text(request));
  const isProven = request.headers.authorization === `Basic ${btoa("medulla:secret")}` && form.get("code") === "c1" &&
    createHash("sha256").update(form.get("code_verifier")).digest("base64url") === login.code_challenge;
  if (!isProven) return response.writeHead(400).end("{}");
  const claims = { iss: idp, aud: "medulla", sub: "iris", exp: Math.floor(Date.now() / 1000) + 60, nonce: login.nonce, roles: ["clinician"], fhirUser: "Practitioner/iris" };
  const signed = [{ alg: "RS256" }, claims].map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
  response.end(JSON.stringify({ id_token: `${signed}.${sign("sha256", Buffer.from(signed), keys.privateKey).toString("base64url")}` }));
};

const record = (id, family, value) => [
  { resourceType: "Patient", id, gender: "female", birthDate: "1961-05-04", name: [{ family }] },
  {
    resourceType: "Observation", status: "final", subject: { reference: `Patient/${id}` },
    code: { coding: [{ system: "http://loinc.org", code: "8867-4" }] }, effectiveDateTime: new Date().toISOString(),
    valueQuantity: { value, unit: "/min", system: "http://unitsofmeasure.org", code: "/min" },
  },
];

let site, app, idp;
before(async () => {
  app = await listen((request, response) => {
    const { pathname } = new URL(request.url, app);
    response.setHeader("content-type", pathname.endsWith(".js") ? "text/javascript" : "text/html").end(APP[pathname]);
  });
  idp = await listen(provider);
  const { n, e } = keys.publicKey.export({ format: "jwk" });
  site = await securedSite({
    accounts: [["cleo", "clinician", "--practitioner", "cleo"], ["brook", "patient", "--record", "n1"]],
    entries: `
[[app]]
id = "pulse"
name = "Pulse viewer"
redirect_uris = ["${app}/app"]
launch_url = "${app}/launch"
scopes = "launch ${SCOPES}"
[[provider]]
issuer = "${idp}"
audience = "api"
keys = { keys = [{ kty = "RSA", n = "${n}", e = "${e}" }] }
login = { name = "Harbour ID", authorization_endpoint = "${idp}/authorize", token_endpoint = "${idp}/token", client_id = "medulla", client_secret = "secret" }
`,
  });
  site.ingest([...record("n1", "Brook", 71), ...record("n2", "Stone", 88)].map((one) => JSON.stringify(one)).join("\n"));
});
after(() => browser.close());

const signIn = async (page, name) => {
  await page.getByLabel("Name").fill(name);
  await page.getByLabel("Password").fill(site.password);
  await page.getByLabel(/Six-digit code/).fill(site.code(name));
  await page.getByRole("button", { name: "Sign in" }).click();
};
const standalone = async (page) => {
  await page.goto(`${app}/launch?iss=${site.url}/fhir`, { waitUntil: "commit" });
  return page;
};
const decide = async (page, decision) => {
  await page.getByRole("button", { name: decision }).click();
  await page.waitForURL((url) => url.origin === app);
  return page.locator("main:not(:empty)").textContent();
};
const status = (page, path) => page.evaluate((path) => client.request(path, { useRefreshToken: false }).then(() => 200, (error) => error.status), path);

test("a clinician launches the app from the chart without signing in again", async () => {
  const chart = await visitor();
  await chart.goto(`${site.url}/console/patient/n2`);
  await signIn(chart, "cleo");
  const opened = chart.context().waitForEvent("page");
  await chart.getByRole("link", { name: "Launch Pulse viewer" }).click();
  const page = await opened;
  await page.getByText(/Stone/i).waitFor();
  assert.deepEqual(await faults(chart), []);
  assert.equal(await decide(page, "Allow"), "Stone: 88 for Practitioner/cleo");
  assert.ok([403, 404].includes(await status(page, "Patient/n1")));

  const { token, published } = await page.evaluate(async () => {
    const get = (url) => fetch(url).then((answer) => answer.json());
    const { jwks_uri } = await get(`${client.getIdToken().iss}/.well-known/openid-configuration`);
    return { token: client.state.tokenResponse.id_token, published: await get(jwks_uri) };
  });
  const [head, claims, signature] = token.split(".");
  const key = createPublicKey({ key: published.keys[0], format: "jwk" });
  assert.ok(verify("sha256", Buffer.from(`${head}.${claims}`), key, Buffer.from(signature, "base64url")));
});

test("a patient launches the app, which refreshes its token until she withdraws its access", async () => {
  const page = await standalone(await visitor());
  await signIn(page, "brook");
  await page.getByText(/Patient:.*Brook/i).waitFor();
  assert.deepEqual(await faults(page), []);
  await picture(page, "smart-consent");
  assert.equal(await decide(page, "Allow"), "Brook: 71 for Patient/n1");
  assert.ok([403, 404].includes(await status(page, "Patient/n2")));
  await page.evaluate(() => client.refresh());
  assert.equal(await status(page, "Patient/n1"), 200);

  const apps = Object.assign(await page.context().newPage(), { wrong: [] });
  await apps.goto(`${site.url}/console/apps`);
  assert.deepEqual(await faults(apps), []);
  await apps.getByRole("button", { name: "Withdraw" }).click();
  await apps.getByText("No app has access").waitFor();
  assert.equal(await status(page, "Patient/n1"), 401);
  await assert.rejects(page.evaluate(() => client.refresh()));

  assert.match(await decide(await standalone(page), "Deny"), /access_denied/);
});

test("a clinician signs in at the identity provider and picks a patient", async () => {
  const page = await standalone(await visitor());
  await page.getByRole("link", { name: "Sign in with Harbour ID" }).click();
  await page.getByRole("link", { name: "Log in as Iris" }).click();
  await page.getByLabel("Name or number").fill("Sto");
  await page.getByRole("button", { name: "Search" }).click();
  await page.getByRole("link", { name: "Choose" }).waitFor();
  assert.deepEqual(await faults(page), []);
  await picture(page, "smart-picker");
  await page.getByRole("link", { name: "Choose" }).click();
  await page.getByLabel(/after you sign out/).uncheck();
  assert.equal(await decide(page, "Allow"), "Stone: 88 for Practitioner/iris");
  assert.equal(await page.evaluate(() => client.state.tokenResponse.refresh_token), undefined);
});
