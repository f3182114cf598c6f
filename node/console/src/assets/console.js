// Live values, keys and the proof of an audit record. Every page works without it, by reloading.
"use strict";

const all = (query, within = document) => [...within.querySelectorAll(query)];
const kept = (name) => localStorage.getItem("medulla-" + name);
const keep = (name, value) => localStorage.setItem("medulla-" + name, value);

// Light or dark, as this browser was told.
const dress = () => {
  const theme = kept("theme");
  if (theme) document.documentElement.dataset.theme = theme;
  else delete document.documentElement.dataset.theme;
};
dress();

// Ages and clocks grow without the node.
const span = (seconds) => {
  const space = "\u00a0", minutes = Math.floor(seconds / 60), hours = Math.floor(seconds / 3600);
  if (seconds < 6) return "now";
  if (seconds < 60) return seconds + space + "s";
  if (seconds < 3600) return minutes + space + "min";
  if (minutes % 60 === 0) return hours + space + "h";
  return hours + space + "h" + space + (minutes % 60) + space + "min";
};
let ahead = 0;
const grow = () => {
  const now = Date.now() + ahead;
  for (const age of all("time[data-age]")) {
    const seconds = Math.floor((now - Date.parse(age.dateTime)) / 1000);
    if (seconds >= 0 && seconds < 86400) age.textContent = span(seconds);
  }
};

// Rows of a list keep their order while somebody reads; new ones come last, or on top where that is wanted.
const order = (fresh, old) => {
  const rows = (list) => [...list.children].filter((row) => row.dataset.row);
  let moved = false;
  for (const list of all("[data-rows]", fresh)) {
    const before = all("[data-rows]", old)[all("[data-rows]", fresh).indexOf(list)];
    if (!before) continue;
    const onTop = list.dataset.rows === "top", unknown = onTop ? -1 : 1e9;
    const places = new Map(rows(before).map((row, place) => [row.dataset.row, place]));
    const now = rows(list);
    const sorted = [...now].sort((one, other) =>
      (places.get(one.dataset.row) ?? unknown) - (places.get(other.dataset.row) ?? unknown));
    if (sorted.some((row, place) => row !== now[place])) {
      moved = moved || !onTop;
      list.append(...sorted);
    }
  }
  return moved;
};
const offer = () => {
  if (document.getElementById("sort-again")) return;
  const note = document.createElement("div");
  note.className = "note";
  note.id = "sort-again";
  note.setAttribute("role", "status");
  const words = document.createElement("div");
  words.className = "grow";
  words.textContent = "The sort order has changed.";
  const button = document.createElement("button");
  button.className = "btn";
  button.textContent = "Refresh list";
  button.addEventListener("click", () => location.reload());
  note.append(words, button);
  document.getElementById("main").prepend(note);
};

const replace = (parts) => {
  let moved = false;
  for (const [id, text] of Object.entries(parts)) {
    const old = document.getElementById(id);
    if (!old) continue;
    // Whoever types or has chosen something there is not disturbed.
    const busy = old.contains(document.activeElement) && document.activeElement.matches("input, select, textarea");
    if (busy) continue;
    const frame = document.createElement("template");
    frame.innerHTML = text;
    const fresh = frame.content.firstElementChild;
    moved = order(fresh, old) || moved;
    const focus = old.contains(document.activeElement) ? address(document.activeElement) : null;
    old.replaceWith(fresh);
    if (focus) all("a, button", fresh).find((one) => address(one) === focus)?.focus();
  }
  if (moved) offer();
  prepare();
};
const address = (element) => element.href || element.closest("form")?.textContent || element.textContent;

// News of the node. After five seconds without any the page says so.
let stream = null, heard = Date.now();
const say = (late) => {
  const live = document.querySelector(".live");
  if (!live) return;
  live.classList.toggle("late", late);
  live.children[1].textContent = late ? "Not live" : "Live";
  document.getElementById("main").classList.toggle("stale", late);
};
const listen = () => {
  const at = document.body.dataset.live;
  if (!at || document.hidden) return;
  stream = new EventSource("/console/live?at=" + encodeURIComponent(at) + "&view=" + (document.body.dataset.view ?? ""));
  const news = () => { heard = Date.now(); say(false); };
  stream.addEventListener("beat", news);
  stream.addEventListener("parts", (event) => { news(); replace(JSON.parse(event.data)); });
  stream.addEventListener("ended", () => { stream.close(); leave(); });
};
document.addEventListener("visibilitychange", () => {
  stream?.close();
  if (!document.hidden) { heard = Date.now(); listen(); }
});
setInterval(() => {
  grow();
  const late = Date.now() - heard > 5000;
  if (document.body.dataset.live && !document.hidden) say(late);
  const clock = document.querySelector(".top .live time");
  if (clock && !late) clock.textContent = new Date(Date.now() + ahead).toLocaleTimeString("en-GB");
}, 1000);

// The session: a minute before its end the page says so, then it shows nothing of anybody. Loading
// it anew by itself is no use of it, which the cookie tells.
const leave = () => {
  document.cookie = "medulla-quiet=1; path=/console; max-age=5; samesite=strict";
  document.getElementById("main")?.replaceChildren();
  location.reload();
};
const stay = async () => {
  const body = new URLSearchParams({ proof: document.querySelector("input[name=proof]").value });
  const answer = await fetch("/console/stay", { method: "POST", body });
  if (answer.ok) keep("ends", await answer.text());
  else leave();
};
if (document.body.dataset.ends) keep("ends", document.body.dataset.ends);
setInterval(() => {
  if (!document.body.dataset.ends) return;
  const left = Math.ceil((Number(kept("ends")) - Date.now() - ahead) / 1000);
  let note = document.getElementById("ending");
  if (left > 60) { note?.remove(); return; }
  if (left <= 0) { leave(); return; }
  if (!note) {
    note = document.createElement("div");
    note.id = "ending";
    note.className = "note warn";
    note.setAttribute("role", "alert");
    note.innerHTML = "<div class=grow><b></b> <span></span></div>";
    const last = "last" in document.body.dataset;
    note.querySelector("span").textContent =
      last ? "Sessions are limited to 12 hours. Sign in again." : "Stay signed in to keep your unsaved input.";
    if (!last) {
      const button = document.createElement("button");
      button.className = "btn";
      button.textContent = "Stay signed in";
      button.addEventListener("click", stay);
      note.append(button);
    }
    document.getElementById("main").prepend(note);
  }
  note.querySelector("b").textContent = "Your session ends in " + left + "\u00a0s.";
}, 1000);

// RFC 9162, section 2.1.3.2: the way from a record to the head of its log.
const bytes = (hex) => Uint8Array.from(hex.match(/../g) ?? [], (pair) => parseInt(pair, 16));
const hex = (list) => [...new Uint8Array(list)].map((byte) => byte.toString(16).padStart(2, "0")).join("");
const above = async (left, right) =>
  new Uint8Array(await crypto.subtle.digest("SHA-256", new Uint8Array([1, ...left, ...right])));
const leads = async (proof) => {
  let node = BigInt(proof.record.index), last = BigInt(proof.head.size) - 1n, hash = bytes(proof.leaf_hash);
  for (const step of proof.path.map(bytes)) {
    if (last === 0n) return false;
    if (node & 1n || node === last) {
      hash = await above(step, hash);
      while (!(node & 1n) && node !== 0n) { node >>= 1n; last >>= 1n; }
    } else hash = await above(hash, step);
    node >>= 1n;
    last >>= 1n;
  }
  return last === 0n && hex(hash) === proof.head.root;
};
const save = (name, type, text) => {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([text], { type }));
  link.download = name;
  link.click();
  URL.revokeObjectURL(link.href);
};
const check = async () => {
  const place = document.querySelector("[data-proof]"), verdict = document.querySelector("[data-verdict]");
  if (!place || !crypto.subtle) return;
  const good = await leads(JSON.parse(place.dataset.proof));
  verdict.textContent = good ? "Verified" : "Failed: not in the signed log";
  verdict.className = "tag " + (good ? "calm" : "full");
};

// A grid is one stop for Tab; all four arrows move in it.
const rove = (grid, to) => all("a", grid).forEach((cell) => { cell.tabIndex = cell === to ? 0 : -1; });
document.addEventListener("keydown", (event) => {
  const grid = event.target.closest("[data-grid]"), cells = grid ? all("a", grid) : [];
  const second = cells.findIndex((cell) => cell.offsetTop > cells[0].offsetTop);
  const wide = second < 0 ? cells.length : second;
  const by = { ArrowLeft: -1, ArrowRight: 1, ArrowUp: -wide, ArrowDown: wide }[event.key];
  const to = cells[cells.indexOf(event.target) + by];
  if (!by) return;
  event.preventDefault();
  event.stopPropagation();
  if (to) { rove(grid, to); to.focus(); }
}, true);

const prepare = () => {
  for (const grid of all("[data-grid]")) {
    const held = grid.contains(document.activeElement) && document.activeElement;
    rove(grid, held || grid.querySelector(".sel") || grid.querySelector("a"));
  }
  for (const button of all("[data-save]")) button.hidden = false;
};

document.addEventListener("change", (event) => {
  const field = event.target;
  if (field.matches("[data-send]")) field.form.requestSubmit();
  if (field.matches("[data-theme-choice]")) { keep("theme", field.value); dress(); }
  if (field.matches("[data-keys-choice]")) keep("keys", field.checked ? "" : "off");
});
// A pasted code may have a space in its middle.
document.addEventListener("input", (event) => {
  const field = event.target;
  if (field.autocomplete !== "one-time-code") return;
  field.value = field.value.replace(/\D/g, "").slice(0, 6);
  field.scrollLeft = 0;
});
document.addEventListener("submit", (event) => {
  const question = event.target.dataset.ask;
  if (question && !confirm(question)) event.preventDefault();
});
document.addEventListener("click", (event) => {
  const button = event.target.closest("button");
  if (button?.dataset.save) {
    save("proof.json", "application/json", document.querySelector("[data-proof]").dataset.proof);
  }
});

// Keys: none that does something which cannot be taken back.
const places = { o: "", w: "wards", a: "alerts", d: "day", p: "population", q: "query", l: "sql", s: "sources", n: "nodes", h: "shards", u: "audit" };
let began = 0;
const step = (by) => {
  const rows = all("#main tbody tr a, #main li a.row, #main .ring a, #main .todo .btn");
  const place = rows.indexOf(document.activeElement) + by;
  rows[Math.max(0, Math.min(rows.length - 1, place))]?.focus();
};
document.addEventListener("keydown", (event) => {
  const typing = event.target.matches("input, textarea, select");
  if (event.key === "Escape" && typing) event.target.blur();
  if (event.key === "Enter" && event.ctrlKey && event.target.matches("[data-enter]")) event.target.form.requestSubmit();
  if (typing || event.ctrlKey || event.metaKey || event.altKey || kept("keys") === "off") return;
  const key = event.key.toLowerCase();
  if (Date.now() - began < 1500 && key in places) { location.href = "/console/" + places[key]; return; }
  began = 0;
  if (key === "g") began = Date.now();
  else if (key === "/") { event.preventDefault(); document.querySelector(".find input")?.focus(); }
  else if (key === "j" || key === "arrowdown") { event.preventDefault(); step(1); }
  else if (key === "k" || key === "arrowup") { event.preventDefault(); step(-1); }
  else if (key === "a") document.querySelector("#main .btn.main[data-key=a]")?.focus();
  else if (key === "e") document.querySelector("#main .btn[data-key=e]")?.focus();
  else if (key === "?") location.href = "/console/keys";
});

const theme = document.querySelector("[data-theme-choice]");
if (theme) theme.value = kept("theme") ?? "";
const keys = document.querySelector("[data-keys-choice]");
if (keys) keys.checked = kept("keys") !== "off";
const stamp = document.querySelector("body")?.dataset.now;
if (stamp) ahead = Number(stamp) - Date.now();
prepare();
listen();
check();
