// The live page. It asks the node that it came from, and nobody else.
"use strict";

const STATUS_EVERY = 500, MOVES_EVERY = 1000, NODE_EVERY = 2000, RECORDS_EVERY = 3000;
const $ = (id) => document.getElementById(id);
const state = { status: null, movesOf: new Map(), heard: 0, open: new Set(), node: null, details: null, times: new Map(), lookups: 0 };

/** Creates an element. Texts are never read as HTML. */
function el(tag, attributes, ...children) {
  const made = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes ?? {})) {
    if (name.startsWith("on")) made.addEventListener(name.slice(2), value);
    else if (value !== null && value !== undefined && value !== false) made.setAttribute(name, value === true ? "" : value);
  }
  made.append(...children.flat().filter((child) => child !== null && child !== undefined));
  return made;
}

/** Replaces the content of a section if it has changed. The focus stays on the element with its key. */
function show(id, ...content) {
  const place = $(id), next = el("div", null, ...content);
  if (place.dataset.shown === next.innerHTML) return;
  place.dataset.shown = next.innerHTML;
  const focused = place.contains(document.activeElement) ? document.activeElement.dataset.key : null;
  place.replaceChildren(...next.childNodes);
  if (focused) place.querySelector(`[data-key="${CSS.escape(focused)}"]`)?.focus();
}

async function ask(path) {
  const token = sessionStorage.getItem("token");
  const headers = token ? { Authorization: `Bearer ${token}` } : {};
  const answer = await fetch(path, { headers, signal: AbortSignal.timeout(5000) });
  $("login").hidden = answer.status !== 401;
  if (!answer.ok) throw new Error(await answer.text());
  return answer;
}

const nodeName = (member) => `${member.region}/${member.node}`;
const plural = (count, one, many) => `${count} ${count === 1 ? one : many}`;

function ago(seconds) {
  if (seconds < 60) return `${Math.max(0, Math.round(seconds))} s ago`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min ago`;
  return `${Math.floor(seconds / 3600)} h ago`;
}

const keyOf = (move) => `${move.name} ${move.epoch}`;

/** Returns when a move happened, by the clock of this browser. */
function timeOf(move) {
  const key = keyOf(move);
  if (!state.times.has(key)) state.times.set(key, Date.now() - move.ago_ms);
  return state.times.get(key);
}

function showState() {
  const status = state.status;
  const silence = Math.round((Date.now() - state.heard) / 1000);
  if (!status || silence >= 3) {
    const text = state.error || "This node does not answer.";
    return show("state", el("div", { class: "bad" }, el("strong", null, status ? `No answer for ${silence} s` : "Not connected"), el("p", null, text)));
  }
  const count = status.problems.length;
  document.title = count ? `(${count}) Quorate` : "Quorate";
  show("asked", `as ${status.region}/${status.node} sees it`, status.survive ? `, must survive the loss of a ${status.survive}` : "");
  if (status.settling?.length) {
    const lines = status.settling.map((it) => it.text).concat(status.problems).map((line) => el("li", null, line));
    return show("state", el("div", { class: "warn" }, el("strong", null, `The regions have changed (version ${status.configuration})`), el("ul", null, ...lines)));
  }
  const away = status.singletons.filter((it) => it.home.length && !it.holder?.running).length;
  if (!count && away) {
    const text = `Singletons and shards that do not run at the moment: ${away}.`;
    return show("state", el("div", { class: "warn" }, el("strong", null, "Starting or moving"), el("p", null, text)));
  }
  if (!count) {
    let text = status.survives ? `The cluster survives the loss of any one ${status.survives}.` : "The cluster may not survive the loss of a node.";
    if (status.databases?.length) text = `Which losses the records survive depends on these databases: ${status.databases.join(", ")}.`;
    return show("state", el("div", { class: "good" }, el("strong", null, "Healthy"), el("p", null, text)));
  }
  const list = status.problems.map((problem) => el("li", null, problem));
  show("state", el("div", { class: "warn" }, el("strong", null, plural(count, "problem", "problems")), el("ul", null, ...list)));
}

function showRegions() {
  const { regions, members } = state.status;
  show("regions", ...regions.map((region) => {
    const voters = new Map(region.voters.map((voter) => [voter.node, voter]));
    const live = members.filter((member) => member.region === region.region);
    const lost = region.voters.filter((voter) => !live.some((member) => member.node === voter.node));
    const nodes = [...live, ...lost.map((voter) => ({ region: region.region, node: voter.node, lost: true }))];
    nodes.sort((a, b) => a.node.localeCompare(b.node));
    const buttons = nodes.map((member) => {
      const voter = voters.get(member.node), name = nodeName(member);
      const silent = !region.answers || member.lost || (voter && !voter.answers);
      const role = silent ? "does not answer" : voter?.leads ? "leads" : voter ? "votes" : "member";
      const style = silent ? "silent" : voter?.leads ? "leads" : voter ? "votes" : "";
      const text = member.node + (member.draining ? " (draining)" : "");
      return el("li", null, el("button", {
        class: style, "data-key": name, "data-role": role, "aria-pressed": state.node === name ? "true" : "false",
        "aria-label": `${text}, ${role}`, title: `${role}. Show its actors`, onclick: () => choose(name),
      }, text));
    });
    const percent = Math.round(region.saved_bytes * 100 / 67108864);
    const losses = region.answers
      ? `Can lose ${plural(region.losses_survived, "more voter", "more voters")}.`
      : "Does not answer.";
    return el("article", { class: region.answers ? "card" : "card lost", "data-region": region.region },
      el("h3", null, region.region), el("ul", { class: "nodes" }, ...buttons),
      el("p", null, losses, percent ? ` Saved states fill ${percent} % of their room.` : ""));
  }));
}

/** Returns a function that gives the name to show for a resource, and its number if it is a shard. */
function shardParser() {
  const parse = (name) => /^(.+)\.shard-(\d+)$/.exec(name) ?? [], sizes = new Map();
  for (const { name } of state.status?.singletons ?? []) {
    const [, set] = parse(name);
    if (set) sizes.set(set, (sizes.get(set) ?? 0) + 1);
  }
  // A singleton may be named like a shard, but a node always has all 64 shards of a set.
  return (name) => {
    const [, set, shard] = parse(name);
    return sizes.get(set) >= 64 ? [set.replace(/\.at-([a-z0-9-]+)$/, "@$1"), shard] : [name];
  };
}

/** Joins the moves of several shards that went the same way at the same time. */
function joined(moves) {
  const groups = [], parse = shardParser();
  for (const move of moves) {
    const [name, shard] = parse(move.name), at = timeOf(move);
    const same = shard && groups.find((it) => it.base === name && it.from === move.from && it.to === move.to && it.cause === move.cause && Math.abs(it.at - at) < 30000);
    if (same) same.count += 1;
    else groups.push({ ...move, base: name, at, count: 1 });
  }
  return groups.map((it) => ({ ...it, name: it.count > 1 ? `${it.base} (${it.count} shards)` : it.name }));
}

/** Keeps at most this many moves. The names take turns, so that the shards of one hide no other. */
function inTurns(moves, most) {
  const turns = moves.map((move, index) => ({ move, turn: moves.slice(0, index).filter((it) => it.base === move.base).length }));
  const kept = new Set(turns.sort((a, b) => a.turn - b.turn).slice(0, most).map((it) => it.move));
  return moves.filter((move) => kept.has(move));
}

function movesTable(found, withName, most = 64) {
  const moves = inTurns(joined(found), most);
  if (!moves.length) return el("p", { class: "soft" }, "None since this node has started.");
  const head = ["When", withName ? "What" : null, "From", "To", "Why"].filter(Boolean);
  const rows = moves.map((move) => {
    const at = move.at, clock = new Date(at).toLocaleTimeString();
    const when = el("td", null, el("time", { datetime: new Date(at).toISOString().slice(0, 19) + "Z", "data-at": Math.round(at / 1000) }, clock));
    return el("tr", { "data-cause": move.cause }, when,
      withName ? el("td", { class: "name" }, move.name) : null,
      el("td", { class: "name" }, move.from ? `${move.from} →` : "—"),
      el("td", { class: "name" }, move.to), el("td", null, move.text));
  });
  return el("div", { class: "scroll" }, el("table", { class: "moves" },
    el("thead", null, el("tr", null, ...head.map((text) => el("th", { scope: "col" }, text)))), el("tbody", null, ...rows)));
}

/** Groups the shards of one name, as there are many. */
function groups() {
  const found = new Map(), parse = shardParser();
  for (const singleton of state.status.singletons) {
    const [name, shard] = parse(singleton.name);
    if (!found.has(name)) found.set(name, { name, shards: shard !== undefined, all: [] });
    found.get(name).all.push(singleton);
  }
  return [...found.values()].sort((a, b) => a.shards - b.shards || a.name.localeCompare(b.name));
}

const holderText = (holder) => `${holder.region ?? "?"}/${holder.node ?? "?"}`;

function showSingletons() {
  const cards = groups().map((group) => {
    const held = group.all.filter((singleton) => singleton.holder);
    const home = `Home: ${group.all[0].home.join(", ") || "none here"}.`;
    let place, body;
    if (group.shards) {
      const counts = new Map();
      for (const { holder } of held) counts.set(holderText(holder), (counts.get(holderText(holder)) ?? 0) + 1);
      const rows = [...counts].sort((a, b) => b[1] - a[1]).map(([node, count]) =>
        el("tr", null, el("td", { class: "name" }, node), el("td", { class: "number" }, count)));
      place = `${plural(held.length, "shard", "shards")} on ${plural(counts.size, "node", "nodes")}` + (held.length < group.all.length ? `, ${group.all.length - held.length} without a holder` : "");
      body = el("table", null, el("thead", null, el("tr", null, el("th", { scope: "col" }, "Node"), el("th", { scope: "col", class: "number" }, "Shards"))), el("tbody", null, ...rows));
    } else if (held.length) {
      const holder = held[0].holder;
      place = holderText(holder) + (holder.running ? "" : ", starting or not reached");
      body = el("p", null, `Epoch ${holder.epoch}.`);
    } else {
      place = "no holder known";
    }
    const moves = state.movesOf.get(group.name) ?? [];
    const details = el("details", { class: held.length ? "card" : "card lost", open: state.open.has(group.name), "data-singleton": group.name,
      ontoggle: (event) => { if (!event.target.open) state.open.delete(group.name); else if (!state.open.has(group.name)) { state.open.add(group.name); askMoves(); } } },
      el("summary", { "data-key": `singleton ${group.name}` }, el("span", { class: "name" }, group.name), el("span", { class: "to" }, place)),
      el("div", null, body, el("p", null, home), movesTable(moves, group.shards)));
    return details;
  });
  show("singletons", ...(cards.length ? cards : [el("p", { class: "soft" }, "This node's program has registered none.")]));
}

function choose(name) {
  state.node = name;
  state.details = null;
  showRegions();
  showNode();
  $("node-title").focus({ preventScroll: true });
  $("node-section").scrollIntoView({ block: "nearest" });
  askNode();
}

function treeList(actors, more) {
  const items = actors.map((actor) => {
    const facts = [actor.status === "running" ? null : actor.status,
      actor.key == null ? null : `key ${JSON.stringify(actor.key)}`,
      actor.restarts ? `restarted ${plural(actor.restarts, "time", "times")}` : null,
      actor.last_exit ? `last incarnation ${actor.last_exit}` : null,
      actor.mailbox?.waiting ? `mailbox ${actor.mailbox.waiting} of ${actor.mailbox.bound}` : null].filter(Boolean);
    const label = actor.id === actor.actor ? null : el("span", { class: "soft" }, ` ${actor.actor}`);
    return el("li", null, el("span", { class: "name" }, actor.id), label, facts.length ? ` — ${facts.join(", ")}` : "",
      actor.children.length || actor.more ? treeList(actor.children, actor.more) : null);
  });
  if (more) items.push(el("li", { class: "soft" }, `and ${more} more`));
  return el("ul", null, ...items);
}

/** Reads the text format of Prometheus. */
function samples(text) {
  return text.split("\n").flatMap((line) => {
    const found = /^(\w+)(?:\{(.*)\})? (\S+)$/.exec(line);
    if (!found) return [];
    const labels = Object.fromEntries([...(found[2] ?? "").matchAll(/(\w+)="((?:[^"\\]|\\.)*)"/g)].map((label) => [label[1], label[2]]));
    return [{ name: found[1], labels, value: Number(found[3]) }];
  });
}

const duration = (seconds) => seconds >= 1 ? `${seconds} s` : seconds >= 0.001 ? `${+(seconds * 1e3).toFixed(1)} ms` : `${Math.max(1, Math.round(seconds * 1e6))} µs`;

/** Returns the methods with the longest times: 99 of 100 measured messages took at most as long. */
function slowMethods(metrics) {
  const slow = (method) => metrics.find((it) => it.name === "quorate_slow_handler_seconds_count" && it.labels.actor === method.actor && it.labels.method === method.method);
  const methods = new Map();
  for (const { name, labels, value } of metrics) {
    if (!name.startsWith("quorate_handler_seconds")) continue;
    const key = `${labels.actor} ${labels.method}`;
    if (!methods.has(key)) methods.set(key, { actor: labels.actor, method: labels.method, buckets: [] });
    const method = methods.get(key);
    if (name.endsWith("_bucket")) method.buckets.push([labels.le === "+Inf" ? Infinity : Number(labels.le), value]);
    if (name.endsWith("_sum")) method.sum = value;
    if (name.endsWith("_count")) method.count = value;
  }
  const rows = [...methods.values()].filter((method) => method.count > 0);
  for (const method of rows) method.p99 = method.buckets.sort((a, b) => a[0] - b[0]).find(([, count]) => count >= method.count * 0.99)?.[0] ?? Infinity;
  for (const method of rows) method.slow = slow(method)?.value ?? 0;
  return rows.sort((a, b) => b.p99 - a.p99 || b.sum / b.count - a.sum / a.count).slice(0, 12);
}

function simpleTable(head, rows, none) {
  if (!rows.length) return el("p", { class: "soft" }, none);
  const cell = (tag) => (text) => el(tag, { scope: tag === "th" ? "col" : null, class: typeof text === "object" ? "number" : null }, typeof text === "object" ? text[0] : text);
  return el("div", { class: "scroll" }, el("table", null, el("thead", null, el("tr", null, ...head.map(cell("th")))),
    el("tbody", null, ...rows.map((row) => el("tr", null, ...row.map(cell("td")))))));
}

function size(bytes) {
  const unit = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return unit ? `${(bytes / 1024 ** unit).toFixed(1)} ${["KiB", "MiB", "GiB", "TiB"][unit - 1]}` : `${bytes} B`;
}

function showRecords({ names, disks }) {
  const resources = state.status ? state.status.singletons.map((it) => it.name).map(shardParser()) : [];
  const choices = [...names.map((it) => it.name), ...resources.filter(([, shard]) => !shard).map(([name]) => name)];
  $("records-section").hidden = !choices.length;
  show("lookup-name", ...choices.map((name) => el("option", { value: name }, name)));
  const count = (number) => [number.toLocaleString("en")];
  const rows = names.map((it) => [it.name, it.stores.join(" and "), count(it.records), [size(it.bytes)], count(it.reminded), count(it.due), count(it.late)]);
  const notes = names.flatMap((it) => [
    it.undeliverable ? `${it.name}: ${plural(it.undeliverable, "reminder", "reminders")} cannot be delivered.` : null,
    it.silent_shards ? `${it.name}: the figures lack ${plural(it.silent_shards, "silent shard", "silent shards")}.` : null]);
  const disk = disks[0];
  if (disk) notes.push(`The fullest region is ${disk.region}: its voter ${disk.node} has used ${disk.percent} % of its room, and has ${size(disk.room_bytes)} left.`);
  show("records", el("div", { class: "card" },
    simpleTable(["Name", "Store", ["Records"], ["Size"], ["With a reminder"], ["Due"], ["Late"]], rows, "None."),
    ...notes.filter(Boolean).map((note) => el("p", null, note))));
}

async function askRecords() {
  try {
    showRecords(await (await ask("records")).json());
  } catch { /* The state says that the node does not answer. */ }
}

/** Indents JSON without parsing it, because JavaScript would round integers beyond 2^53. */
function indented(json) {
  let depth = 0;
  const newLine = () => "\n" + "  ".repeat(Math.max(0, depth));
  return json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\}|\[\]|[{}[\],:]|\s+/g, (token) => {
    if (token === "{" || token === "[") { depth += 1; return token + newLine(); }
    if (token === "}" || token === "]") { depth -= 1; return newLine() + token; }
    return token === "," ? token + newLine() : token === ":" ? ": " : token.trim();
  });
}

function recordParts(record) {
  if (!record) return [el("p", null, "The key has no record.")];
  const time = (at) => new Date(at).toJSON()?.replace(/\.\d+/, "") ?? "never";
  const value = (label, json, bytes) => !bytes ? [] : [el("h3", null, label), json
    ? el("pre", { class: "name" }, indented(json))
    : el("p", { class: "soft" }, `${size(bytes.length)} that cannot be shown as JSON. The command quorate state prints the bytes.`)];
  const reminders = record.reminders.map((it) => [it.name, it.method, time(it.due_at), [it.failures]]);
  const shown = (json) => json ?? "(cannot be shown as JSON)";
  const tables = record.tables.flatMap((it) => [el("h3", null, `Table ${JSON.stringify(it.name)}`),
    simpleTable(["Key", "Value"], it.entries.map(([key, json]) => [key, shown(json)]), it.next ? "" : "No entries."),
    it.next ? el("p", { class: "soft" }, "More entries follow. The command quorate state --table prints all of them.") : null]);
  const unsent = record.unsent.map((it) => [it.number, it.receiver, it.key, it.method, shown(it.arguments), time(it.saved_at)]);
  return [
    record.saved_at ? el("p", null, `Saved: ${time(record.saved_at)}`) : null,
    record.expires_at ? el("p", null, `Expires: ${time(record.expires_at)}`) : null,
    ...value("Arguments", record.arguments_view, record.arguments),
    ...value("State", record.view, record.state),
    simpleTable(["Reminder", "Method", "Due", ["Failed attempts"]], reminders, "No reminders."),
    ...tables,
    unsent.length ? el("h3", null, `Unsent messages: ${record.unsent_count}`) : null,
    unsent.length ? simpleTable(["Number", "Receiver", "Key", "Method", "Arguments", "Saved"], unsent) : null,
    record.entries_error ? el("p", { class: "bad" }, `The tables and messages cannot be read: ${record.entries_error}`) : null];
}

/** Shows the record of the key in the form. A slow answer never replaces that of a later lookup. */
async function lookUp() {
  const name = $("lookup-name").value, key = $("lookup-key").value, number = ++state.lookups;
  const showCard = (parts) => {
    if (number === state.lookups) show("record", el("div", { class: "card" }, el("h3", { class: "name" }, `${name} ${JSON.stringify(key)}`), parts));
  };
  showCard(el("p", { class: "soft" }, "Asking the node."));
  try {
    showCard(recordParts(await (await ask(`state?${new URLSearchParams({ name, key })}`)).json()));
  } catch (error) {
    showCard(el("p", { class: "bad card" }, error.message));
  }
}

function showNode() {
  $("node-title").textContent = state.node ? `Node ${state.node}` : "Node";
  const details = state.details;
  if (!details) return show("node", el("p", { class: "soft" }, state.node ? "Asking the node." : "Choose a node above to see its actors."));
  // A viewer gets the metrics, but not the tree, which has keys.
  const tree = details.tree.error ? el("p", null, details.tree.error) : treeList(details.tree.children, details.tree.more);
  tree.className = details.tree.error ? "bad" : "tree";
  const parts = [el("div", { class: "card" }, el("h3", null, "Actors"), tree)];
  if (details.metrics) {
    const slow = slowMethods(details.metrics).map((it) => [`${it.actor}::${it.method}`, [it.p99 === Infinity ? "over 30 s" : `≤ ${duration(it.p99)}`], [duration(it.sum / it.count)], [it.slow]]);
    const named = (name) => details.metrics.filter((it) => it.name === name && it.value > 0);
    const lost = named("quorate_lost_messages_total").map((it) => [it.labels.actor, `cast not handled: ${it.labels.reason}`, [it.value]])
      .concat(named("quorate_call_errors_total").map((it) => [`${it.labels.actor}::${it.labels.method}`, `call failed: ${it.labels.error}`, [it.value]]))
      .concat(named("quorate_mailbox_full_total").map((it) => [it.labels.actor, "mailbox was full", [it.value]]));
    parts.push(el("div", null,
      el("div", { class: "card" }, el("h3", null, "Slowest methods"), simpleTable(["Method", ["99 %"], ["mean"], ["over 20 ms"]], slow, "None was measured yet.")),
      el("div", { class: "card" }, el("h3", null, "Lost messages"), simpleTable(["Actor", "Reason", ["Count"]], lost, "None."))));
  }
  show("node", el("div", { class: "columns" }, ...parts));
}

async function askNode() {
  const node = state.node;
  if (!node) return;
  const query = `?node=${encodeURIComponent(node)}`;
  const [tree, metrics] = await Promise.all([
    ask(`tree${query}`).then((it) => it.json()).catch((error) => ({ error: error.message })),
    ask(`metrics${query}`).then((it) => it.text()).catch(() => null),
  ]);
  const details = { tree, metrics: metrics && samples(metrics) };
  if (state.node !== node) return;
  state.details = details;
  showNode();
}

async function askStatus() {
  try {
    state.status = await (await ask("status")).json();
    state.heard = Date.now();
    state.error = null;
    showRegions();
    showSingletons();
  } catch (error) {
    state.error = error.message;
  }
  showState();
}

async function askMoves() {
  try {
    const all = await (await ask("moves")).json(), seen = new Set(all.map(keyOf));
    for (const name of state.open) {
      const moves = await (await ask(`moves?name=${encodeURIComponent(name)}`)).json();
      state.movesOf.set(name, moves);
      for (const move of moves) seen.add(keyOf(move));
    }
    show("moves", movesTable(all, true, 12));
    for (const key of state.times.keys()) if (!seen.has(key)) state.times.delete(key);
  } catch { /* The state says that the node does not answer. */ }
}

/** Repeats a question, not while the page is hidden. The next one waits for the last answer. */
async function repeat(question, every) {
  for (;;) {
    if (!document.hidden) await question();
    await new Promise((resolve) => setTimeout(resolve, every));
  }
}

$("login").addEventListener("submit", (event) => {
  event.preventDefault();
  sessionStorage.setItem("token", $("token").value);
  askStatus();
});
$("lookup").addEventListener("submit", (event) => {
  event.preventDefault();
  lookUp();
});
setInterval(() => {
  for (const time of document.querySelectorAll("time")) time.title = ago(Date.now() / 1000 - time.dataset.at);
}, 1000);
showNode();
repeat(askStatus, STATUS_EVERY);
repeat(askMoves, MOVES_EVERY);
repeat(askRecords, RECORDS_EVERY);
repeat(askNode, NODE_EVERY);
