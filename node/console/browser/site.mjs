// Nodes to look at: processes of the `medulla` that MEDULLA names, on ports and in folders of their
// own, which are gone when the tests end.
import { spawn, spawnSync } from "node:child_process";
import { createHmac } from "node:crypto";
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";

export const program = process.env.MEDULLA ?? "medulla";
const children = new Set();
const folders = [];
process.on("exit", () => {
  for (const child of children) child.kill("SIGKILL");
  for (const folder of folders) rmSync(folder, { recursive: true, force: true });
});

export const folder = () => {
  const made = mkdtempSync(join(tmpdir(), "medulla-console-"));
  folders.push(made);
  return made;
};

// A port that was free a moment ago, for what others have to be told.
export const freePort = () => new Promise((found) => {
  const server = createServer();
  server.listen(0, "127.0.0.1", () => {
    const { port } = server.address();
    server.close(() => found(port));
  });
});

// Runs a command to its end and gives the last line as JSON.
export const medulla = (args, input = "") => {
  const run = spawnSync(program, [...args, "--json"], { input, encoding: "utf8", env: { PATH: process.env.PATH } });
  if (run.status !== 0) throw new Error(`medulla ${args.join(" ")}: ${run.stderr}`);
  return JSON.parse(run.stdout.trim().split("\n").at(-1));
};

// A process that says on one line where it listens.
export const start = async (args) => {
  const child = spawn(program, args, { stdio: ["ignore", "pipe", "pipe"], env: { PATH: process.env.PATH } });
  children.add(child);
  let said = "", wrong = "";
  child.stderr.on("data", (text) => { wrong += text; });
  const ended = new Promise((ended) => child.on("exit", ended));
  const line = await new Promise((found, failed) => {
    child.stdout.on("data", (text) => {
      said += text;
      const line = said.split("\n").find((line) => /^(listening|ready)/.test(line) && said.includes("\n"));
      if (line) found(line);
    });
    ended.then((code) => failed(new Error(`medulla ${args.join(" ")}: ended with ${code}: ${wrong}`)));
  });
  const places = Object.fromEntries([...line.matchAll(/(\w+)=(\S+)/g)].map(([, name, at]) => [name, at]));
  return {
    ...places,
    kill: () => { child.kill("SIGKILL"); children.delete(child); return ended; },
  };
};

// A node with a data directory, once it takes work. `at`: the addresses of an earlier one.
export const serve = async (data, more = [], at = {}) => {
  const places = ["--http", at.http ?? "127.0.0.1:0", "--mllp", at.mllp ?? "127.0.0.1:0"];
  const node = await start(["serve", "--insecure-dev", "--data", data, ...places, ...more]);
  Object.assign(node, { url: `http://${node.http}`, data });
  await ready(node.url);
  return node;
};

export const ready = async (url) => {
  for (let tries = 0; tries < 600; tries++) {
    if (await fetch(`${url}/ready`).then((answer) => answer.ok, () => false)) return;
    await new Promise((later) => setTimeout(later, 100));
  }
  throw new Error(`${url} does not get ready`);
};

// A hospital morning: everybody sees the same one.
export const hospital = () => {
  const data = join(folder(), "data");
  medulla(["demo", "--hospital-hours", "2", "--patients", "60", "--data", data]);
  return data;
};

const asks = { "content-type": "application/json", "x-medulla-purpose": "TREAT" };
const put = async (url, path, body) => {
  const answer = await fetch(`${url}${path}`, { method: path.startsWith("/fhir") ? "PUT" : "POST", headers: asks, body: JSON.stringify(body) });
  if (!answer.ok) throw new Error(`${path}: ${await answer.text()}`);
};

// What a hospital morning lacks: curves with a gap, a plan for home, and a claim that nobody answered.
export const furnish = async (url, named) => {
  const { patient } = await fetch(`${url}/api/v1/patients/${named}`, { headers: asks }).then((answer) => answer.json());
  const subject = { reference: `Patient/${patient}` }, now = Date.now(), iso = (at) => new Date(at).toISOString();
  const loinc = (code) => ({ coding: [{ system: "http://loinc.org", code }] });
  await put(url, "/api/v1/devices/monitor-9/associate", { patient, at: iso(now - 60_000) });
  const beat = (at) => (at % 200 === 40 ? 120 : at % 200 === 44 ? -25 : at % 200 > 80 && at % 200 < 110 ? 18 : 0);
  const curve = (display, unit, factor, sample) => ({
    resourceType: "Observation", status: "final", effectiveDateTime: iso(now - 8_000),
    code: { coding: [{ system: "urn:iso:std:iso:11073:10101", code: display === "Lead II" ? "131330" : "150456", display }] },
    valueSampledData: {
      origin: { value: 0, unit, system: "http://unitsofmeasure.org", code: unit }, period: 4, factor, dimensions: 1,
      data: Array.from({ length: 2_000 }, (_, at) => (at > 1_200 && at < 1_400 ? "E" : sample(at))).join(" "),
    },
  });
  const observations = [curve("Lead II", "mV", 0.01, beat), curve("Pleth", "%", 0.1, (at) => Math.round(500 + 400 * Math.sin(at / 32)))];
  await put(url, "/api/v1/devices/monitor-9/samples", { device_time: iso(now), sequence: 1, observations });
  await put(url, "/fhir/CarePlan/home", {
    resourceType: "CarePlan", id: "home", status: "active", intent: "plan", subject,
    activity: [{ detail: { status: "in-progress", code: loinc("85354-9"), scheduledTiming: { repeat: { frequency: 2, period: 1, periodUnit: "d" } } } }],
  });
  await put(url, "/fhir/Claim/north-1", {
    resourceType: "Claim", id: "north-1", status: "active", use: "claim", patient: subject, created: iso(now - 40 * 86_400_000).slice(0, 10),
    identifier: [{ system: "urn:medulla:claim-number", value: "N-1" }], insurer: { display: "Harbour <Health>" }, provider: { display: "North" },
    type: { coding: [{ system: "http://terminology.hl7.org/CodeSystem/claim-type", code: "professional" }] },
    priority: { coding: [{ code: "normal" }] }, insurance: [{ sequence: 1, focal: true, coverage: { display: "Policy" } }],
    total: { value: 1234.5, currency: "USD" },
  });
};

// HL7 v2 as a sender types it; the time is now unless a field says otherwise.
export const message = (type, id, ...segments) => {
  const now = new Date().toISOString().replace(/[-:T]/g, "").slice(0, 14) + "+0000";
  const head = `MSH|^~\\&|MONITOR|NORTH|||${now}||${type}|${id}|P|2.5.1`;
  return [head, ...segments].join("\r").replaceAll("NOW", now) + "\r";
};
export const send = (node, text) => {
  const file = join(folder(), "message.hl7");
  writeFileSync(file, text);
  return medulla(["ingest", file, "--to", `mllp://${node.mllp}`]);
};

// A node that asks who somebody is, with accounts for two clinicians and an auditor. `accounts`
// are further ones, as name, role and flags; `entries` is appended to the directory file.
export const securedSite = async ({ accounts = [], entries = "" } = {}) => {
  const place = folder(), certificates = join(place, "certificates"), people = join(place, "people.toml");
  medulla(["cert", "dev", "--out", certificates, "--client", "gate"]);
  const password = "correct horse battery", secrets = {};
  for (const [name, role, ...flags] of [["ada", "clinician"], ["ben", "clinician"], ["petra", "auditor"], ...accounts]) {
    const added = medulla(["account", "add", name, "--role", role, ...flags, "--directory", people], `${password}\n`);
    secrets[name] = new URL(added.otpauth).searchParams.get("secret");
  }
  appendFileSync(people, '\n[[certificate]]\nname = "gate"\n[certificate.rights]\nroles = ["system"]\n' + entries);
  const config = join(place, "medulla.toml");
  writeFileSync(config, `data = "${place}/data"\nhttp = "127.0.0.1:0"\nmllp = "127.0.0.1:0"\n` +
    `[tls]\ncertificate = "${certificates}/server.pem"\nprivate_key = "${certificates}/server.key"\n` +
    `client_authorities = "${certificates}/authority.pem"\n[identity]\ndirectory = "${people}"\n`);
  const node = await start(["serve", "--config", config]);
  const url = `https://localhost:${node.http.split(":").at(-1)}`;
  const proof = ["--identity", `${certificates}/client-gate.pem`, "--authority", `${certificates}/authority.pem`];
  const ingest = (text) => {
    const file = join(place, "resources.ndjson");
    writeFileSync(file, text);
    return medulla([...proof, "ingest", file, "--to", `${url}/fhir`]);
  };
  return { ...node, url, password, ingest, code: (name) => code(secrets[name]) };
};

// RFC 6238: six digits that count for thirty seconds.
const code = (secret) => {
  const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
  const bits = [...secret].map((letter) => letters.indexOf(letter).toString(2).padStart(5, "0")).join("");
  const key = Buffer.from(bits.match(/.{8}/g).map((byte) => parseInt(byte, 2)));
  const turn = Buffer.alloc(8);
  turn.writeBigUInt64BE(BigInt(Math.floor(Date.now() / 30_000)));
  const hash = createHmac("sha1", key).update(turn).digest(), place = hash.at(-1) & 15;
  return String((hash.readUInt32BE(place) & 0x7fffffff) % 1_000_000).padStart(6, "0");
};
