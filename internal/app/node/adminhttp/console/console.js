"use strict";

const lookEvery = 2000; // ms
const historyEvery = 4000; // ms
// A node that hangs, or whose machine is gone, never ends a request. One that works tells its status within 2 s.
const statusTimeout = 6000; // ms

// The session token is not a cookie, so other sites cannot use it.
let token = sessionStorage.getItem("token") || "";
let timer = 0, historyDue = 0;
let ownShard = ""; // abbreviated; empty in a cluster without other shards

async function call(path, body, timeout) {
  const o = { cache: "no-store", headers: { Authorization: "Bearer " + token } };
  if (timeout) o.signal = AbortSignal.timeout(timeout);
  if (body) {
    o.method = "POST";
    o.headers["Content-Type"] = "application/json";
    o.body = JSON.stringify(body);
  }
  const r = await fetch(path, o);
  if (!r.ok) {
    const e = new Error((await r.text()).trim());
    e.status = r.status;
    throw e;
  }
  return r.json();
}

// Buttons.

function ask(title, text, yes) {
  $("ask-title").textContent = title;
  $("ask-text").textContent = text;
  $("ask-yes").textContent = yes;
  const d = $("ask");
  d.returnValue = "";
  d.showModal();
  return new Promise((done) => { d.onclose = () => done(d.returnValue === "yes"); });
}

const operations = {
  "transfer-leader": (id) => [`Let ${id} lead?`, `Writes wait for a moment. Clients of the present leader are disconnected and find ${id}. Nothing is lost.`, "Transfer leadership"],
  drain: (id) => [`Drain ${id}?`, `This is for maintenance. Until it is undrained, it hands leadership over, also if it wins an election.`, "Drain"],
  undrain: (id) => [`Undrain ${id}?`, `It may lead again.`, "Undrain"],
  snapshot: (id) => [`Take a snapshot of ${id}?`, `It writes all data to its disk and shortens its log. Clients go on.`, "Take snapshot"],
  backup: (id) => [`Download a backup from ${id}?`, ownShard
    ? `The file has only the keys of shard ${ownShard}, in the clear, and "redoubt restore --this-shard" brings them back. To save all shards, run "redoubt backup".`
    : `All data of the cluster, as ${id} has them now, are saved by your browser, in the clear. Clients go on. "redoubt restore" brings them back.`, "Download"],
};

// Let the browser stream the download; a script would have to buffer the whole file. The result is a warning, or "".
async function download(id) {
  let begun = await call("api/backup", {});
  if (begun.unconfirmed) {
    if (!await ask("Download without recent writes?", doubtOf(id, begun), "Lose recent writes")) return "";
    begun = await call("api/backup", {}); // The first one may have expired while the question was open.
  }
  const a = make("a", ""), date = new Date(begun.time_ms ?? Date.now());
  a.href = begun.path;
  a.download = `redoubt-${ownShard && `shard-${ownShard}-`}${id}-${date.toISOString().slice(0, 19).replaceAll(":", "")}.rdb`;
  a.click();
  return begun.unconfirmed ? doubtOf(id, begun) : "";
}

function doubtOf(id, begun) {
  return `The backup may lack acknowledged writes, because no leader has confirmed that ${id} is current (${begun.unconfirmed}). Its data are from ${new Date(begun.time_ms ?? Date.now()).toLocaleString()}.`;
}

function operation(what, id, label) {
  const b = make("button", "", label);
  b.dataset.do = what;
  b.onclick = async () => {
    if (!await ask(...operations[what](id))) return;
    b.disabled = true;
    try {
      operationProblem = await (what === "backup" ? download(id) : call("api/do", { do: what, node: id }).then(() => ""));
    } catch (e) {
      operationProblem = `${label} of ${id}: ${e.message}`;
    }
    b.disabled = false;
    look();
  };
  return b;
}

// Nodes. A card is made once and then changed, so that a button stays under the pointer.

const cards = new Map();

function makeCard(id, own) {
  const c = { chip: make("span", "chip"), list: make("dl", "") };
  c.lead = operation("transfer-leader", id, "Make leader");
  c.drain = operation("drain", id, "Drain");
  c.undrain = operation("undrain", id, "Undrain");
  const footer = make("footer", "", c.lead, c.drain, c.undrain);
  if (own) footer.append(operation("snapshot", id, "Snapshot"), operation("backup", id, "Backup"));
  c.root = make("article", "node", make("h3", "", id, c.chip), c.list, footer);
  c.root.dataset.node = id;
  return c;
}

function stateOf(m) {
  const notes = [m.drained && "drained", m.standby && "standby", m.witness && "witness", m.stuck && "stuck", m.disk_short && "disk full", m.disk_slow && "disk slow"].filter(Boolean);
  // A standby or a witness is what the operator has chosen. A drain is meant to end.
  const amiss = m.problems?.length || m.drained || m.disk_short || m.disk_slow || !m.voter && !m.standby;
  const kind = !serves(m) || m.differs ? "bad" : amiss ? "warn" : "good";
  return [kind, [m.state, ...notes].join(", ")];
}

function showNode(m, own) {
  if (!cards.has(m.id)) cards.set(m.id, makeCard(m.id, own));
  const c = cards.get(m.id), [kind, words] = stateOf(m), p = m.picture;
  c.chip.className = `chip ${kind}${m.state === "leader" ? " lead" : ""}`;
  c.chip.textContent = words;
  c.list.classList.toggle("stale", !responds(m));
  const behind = responds(m) ? count(m.lag) + (m.lag === 1 ? " entry" : " entries") : "?";
  const rows = [["Address", m.resp_addr || "?"], ["Votes", m.voter ? "yes" : "no"], ["Behind", behind]];
  if (m.zone) rows.splice(1, 0, ["Zone", m.zone]);
  const link = !own && consoleLink(m);
  if (link) rows.splice(1, 0, ["Console", link]);
  if (p) rows.push(["Operations", count(p.ops_per_s) + " /s"], ["Memory", bytes(p.resident_bytes)], ["Clients", count(p.clients)]);
  if (m.disk_free_bytes) rows.push(["Disk free", bytes(m.disk_free_bytes)]);
  rows.push(["Version", m.version || "?"]);
  update(c.list, rows.flatMap(([k, v]) => [make("dt", "", k), make("dd", "", v)]));
  c.lead.disabled = m.state !== "follower" || !m.voter || m.drained || m.witness;
  c.drain.hidden = m.drained;
  c.undrain.hidden = !m.drained;
  return c.root;
}

// The whole page.

function show(st) {
  ownShard = st.sharded ? shortID(st.cluster_id) : "";
  $("shards").hidden = !ownShard;
  $("own-shard").textContent = `Everything below is about shard ${ownShard} only.`;
  if (ownShard) refreshShards();
  refreshIndexes();
  const members = st.members || [], leader = members.find((m) => m.state === "leader");
  const source = leader || members.find((m) => m.picture);
  $("cluster").textContent = `${leader ? leader.id + " leads" : "no leader"}, term ${st.term}, ${ownShard ? "shard" : "cluster"} ${shortID(st.cluster_id)}`;
  const nodes = members.map((m) => showNode(m, m.id === st.node_id)), there = $("nodes").children;
  if (nodes.length !== there.length || nodes.some((n, i) => n !== there[i])) $("nodes").replaceChildren(...nodes);
  if (source?.picture) showWork(members, source);
  $("figures").classList.toggle("stale", !source?.picture);
  showArchive(st.archive);
  showZones(st.zones || []);
  showFeeds(st.feeds || []);
  showWriteTime(leader);
  showSlow(members);
  const user = sessionStorage.getItem("user"); // empty where no password was needed
  showConnect(members, user);
  showUndo(st);
  refreshActivity(members);
  $("logout").hidden = !user;
}

function duration(seconds) {
  const [size, unit] = [[86400, "d"], [3600, "h"], [60, "min"]].find(([size]) => seconds >= size) || [1, "s"];
  return `${+(seconds / size).toFixed(1)} ${unit}`;
}

// archiveTrouble says in a few words what is wrong with the archive, or returns "".
function archiveTrouble(a) {
  if (a.state === "failing") return "failing";
  if (a.late) return "late";
  if (a.evidence?.unlisted) return "cannot be listed";
  if (a.warning) return "needs attention";
  return a.evidence?.drill_failed_ms ? "the last drill has failed" : "";
}

// showArchive goes by the cluster's clock, because the browser's may be wrong.
function showArchive(a) {
  $("archive").hidden = !a;
  if (!a) return;
  const now = a.last_write_ms + a.last_write_age_ns / 1e6, gap = a.gaps?.at(-1), notes = [];
  $("archive-reach").textContent = a.from ? duration((now - a.from.time_ms) / 1000) : "–";
  if (a.from) notes.push(`to ${when(a.from.time_ms / 1000)}`);
  const trouble = archiveTrouble(a);
  $("archive").className = trouble && "warn";
  $("archive").title = a.error || a.warning || "";
  if (trouble) notes.push(trouble);
  if (a.lag_ns) notes.push(`${duration(a.lag_ns / 1e9)} behind`);
  else if (!trouble) notes.push(a.from ? "has every write" : "starting");
  if (gap) notes.push(`gap from ${when(gap.from.time_ms / 1000)} to ${when(gap.to.time_ms / 1000)}`);
  if (a.gap_count > 1) notes.push(`${a.gap_count} gaps in all`);
  $("archive-fresh").textContent = notes.join(", ");
}

function zoneCost(z) {
  const stops = "writes until it is back", span = z.loss_ms < 10000 ? `${z.loss_ms} ms` : duration(z.loss_ms / 1000);
  return { availability: stops, "recent-writes": `${stops}, or the last ${span} of writes if it is gone for good`, "all-data": "all data" }[z.loss] || z.loss;
}

function showZones(zones) {
  $("zones").hidden = zones.length === 0;
  update($("zone-rows"), zones.map((z) => make("tr", "",
    make("td", "", z.name), make("td", "", z.members.join(" ")), make("td", "number", String(z.voters)), make("td", "wide", zoneCost(z)))));
}

// showWork takes the figures of the data from source, which is the leader if there is one.
function showWork(members, source) {
  const pictures = members.map((m) => m.picture).filter(Boolean), at = source.picture, leads = source.state === "leader";
  const sum = (f) => pictures.reduce((n, p) => n + f(p), 0), last = leads ? at.recent.at(-1) : undefined;
  const where = leads ? "" : `, at ${source.id}`;
  $("ops").textContent = count(sum((p) => p.ops_per_s));
  $("ops-note").textContent = `a second, ${pictures.length === members.length ? "all" : `${pictures.length} of ${members.length}`} nodes`;
  $("latency").textContent = last?.p99_us ? micros(last.p99_us) : "–";
  $("p50").textContent = last?.p50_us ? `p50 ${micros(last.p50_us)}` : leads ? "no commands" : "no leader";
  const lately = (name) => sum((p) => p.recent.reduce((n, r) => n + (r[name] || 0), 0));
  const ratio = hitRatio(lately("hits"), lately("misses"));
  $("hit-ratio").textContent = ratio === undefined ? "–" : percent(ratio);
  $("keys").textContent = count(at.keys);
  $("expiring").textContent = count(at.expiring) + " with a TTL" + where;
  $("memory").textContent = bytes(at.memory_bytes);
  $("maxmemory").textContent = (at.maxmemory_bytes ? "of " + bytes(at.maxmemory_bytes) : "no limit") + where;
  $("clients").textContent = count(sum((p) => p.clients));
  $("blocked").textContent = count(sum((p) => p.blocked)) + " blocked";
}

const slowShown = 10; // as many of the slowest calls as of the newest

// notableCalls returns the slowest calls and the newest, the slowest first.
function notableCalls(members) {
  const calls = members.flatMap((m) => (m.picture?.slow || []).map((s) => ({ node: m.id, ...s })));
  const newest = calls.toSorted((a, b) => b.at_ms - a.at_ms).slice(0, slowShown);
  return calls.toSorted((a, b) => b.us - a.us).filter((s, rank) => rank < slowShown || newest.includes(s));
}

function showSlow(members) {
  const calls = notableCalls(members), silent = members.filter((m) => !m.picture).map((m) => m.id);
  update($("slow"), calls.map((s) => make("tr", "",
    make("td", "", when(s.at_ms / 1000)), make("td", "", s.node), make("td", "number", micros(s.us)),
    make("td", "wide", ...s.args.flatMap((a) => [make("code", "arg", a), " "]), s.more_args ? "…" : ""),
    make("td", "", s.client_name ? `${s.client_name} (${s.client})` : s.client,
      s.proxy_says_client ? make("div", "quiet", "the proxy says " + s.proxy_says_client) : ""))));
  $("slow").closest("table").hidden = calls.length === 0;
  $("slow-note").textContent = (calls.length ? "The slowest and the newest entries of the nodes' slow logs." : "No slow commands: see slowlog-log-slower-than.") +
    (silent.length ? ` Those of ${silent.join(", ")} are missing.` : "");
}

// Nobody awaits refreshHistory, so that a slow answer cannot delay the status.
async function refreshHistory() {
  if (performance.now() < historyDue) return;
  historyDue = Infinity;
  const span = $("span").value;
  let history;
  try {
    history = await call(`api/history?span=${span}s`, undefined, 5 * statusTimeout);
  } catch {
    // The status says why, if the node is in trouble.
  }
  if (span !== $("span").value) return; // the change has started a newer request
  historyDue = performance.now() + historyEvery;
  for (const id of ["charts", "events"]) $(id).classList.toggle("stale", !history);
  if (history) showHistory(history, Number(span));
}

let looks = 0; // counts the requests for the status

async function look() {
  clearTimeout(timer);
  if (!token) return;
  const number = ++looks;
  const outdated = () => !token || number !== looks; // An answer that comes late must not replace a newer one.
  try {
    const st = await call("api/cluster", undefined, statusTimeout);
    if (outdated()) return;
    if (answers.cluster.failure) answers.shards = {}; // That answer is as old as the failure.
    show(st);
    recordAnswer("cluster", st);
    refreshHistory();
  } catch (e) {
    if (outdated()) return;
    if (e.status === 401) return endSession("");
    recordFailure("cluster", e);
  }
  showHealth();
  showNavigation();
  timer = setTimeout(look, lookEvery);
}

// A browser slows the timers of a hidden page down, and stops them while the machine sleeps.
document.onvisibilitychange = () => document.hidden || look();

$("span").onchange = () => {
  historyDue = 0;
  look();
};

// The page first tries to log in without a password.

async function logIn(user, password) {
  token = (await call("api/login", { user, password })).token;
  sessionStorage.setItem("token", token);
  sessionStorage.setItem("user", password ? user || "default" : "");
  $("login").hidden = true;
  $("console").hidden = false;
  showHealth();
  look();
}

// endSession loads the page anew. So nothing of this user stays for the next, who may be allowed to see less: no key,
// error, open dialog or answer that is still on its way.
function endSession(why) {
  clearTimeout(timer);
  token = "";
  sessionStorage.clear();
  sessionStorage.setItem("why", why);
  $("ask").close();
  $("console").hidden = true;
  location.replace(location.pathname);
}

async function signIn(why) {
  try {
    if (!why) return await logIn("", "");
  } catch (e) {
    why = e.status === 401 ? "" : e.message;
  }
  $("login-error").textContent = why;
  $("login").hidden = false;
  $("password").focus();
}

$("login").onsubmit = async (e) => {
  e.preventDefault();
  try {
    await logIn($("user").value, $("password").value);
    $("password").value = "";
  } catch (err) {
    $("login-error").textContent = err.status === 401 ? "User and password do not fit." : err.message;
  }
};
$("logout").onclick = () => {
  // With keepalive, the request outlasts the page.
  fetch("api/logout", { method: "POST", keepalive: true, headers: { Authorization: "Bearer " + token } }).catch(() => {});
  endSession("You are logged out.");
};

if (token) {
  $("console").hidden = false;
  look();
} else {
  signIn(sessionStorage.getItem("why"));
  sessionStorage.removeItem("why");
}
