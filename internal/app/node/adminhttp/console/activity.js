"use strict";

// The audit trail, the way to undo a mistake, and the proxy.

const activityEvery = 4000; // ms
const localProxyAddr = "127.0.0.1:6420"; // as in "redoubt dev"

let activityDue = 0, mayAudit = true;
let undone; // the fields of the audit line whose Undo was pressed

function auditRow({ node, at_ms, fields: f }) {
  const command = [f.command, f.args, f.db && `(database ${f.db})`, f.count && `(${f.count} more times)`].filter(Boolean).join(" ");
  const kind = { applied: "good", refused: "quiet" }[f.outcome] || "warn", undo = make("button", "", "Undo…");
  undo.hidden = !(f.position && ["FLUSHALL", "FLUSHDB"].includes(f.command));
  undo.onclick = () => {
    undone = f;
    showUndo(answers.cluster.value);
    $("undoing").scrollIntoView();
  };
  return make("tr", "", make("td", "", when(at_ms / 1000)), make("td", "", node), make("td", "wide", make("code", "", command)),
    make("td", "", make("span", "chip " + kind, f.outcome)), make("td", "", f.user || "–"),
    make("td", "", f.client || ""), make("td", "", f.position || "", " ", undo));
}

function showAudit(reports) {
  const lines = reports.flatMap((r) => (r.audit || []).map((line) => ({ node: r.node, ...line }))).reverse().sort((a, b) => b.at_ms - a.at_ms);
  const silent = reports.filter((r) => r.silent).map((r) => r.node);
  $("audit").hidden = !mayAudit || reports.length === 0;
  $("audit-note").textContent = `${lines.length ? "The last lines" : "No line"} since each node's start.` + (silent.length ? ` Those of ${silent.join(", ")} are missing.` : "");
  $("audit-rows").closest("div").hidden = lines.length === 0;
  update($("audit-rows"), lines.map(auditRow));
}

function showUndo(st) {
  const own = st.members?.find((m) => m.id === st.node_id), to = ["--addr", shellWord(own?.resp_addr || "HOST"), ...loginFlags(own?.picture?.tls)].join(" ");
  const before = undone?.position || "FLUSHALL", db = undone?.db ? ` --db ${shellWord(undone.db)} --indexes` : "";
  const restore = `redoubt restore --before ${shellWord(before)}${db} --only-missing --as '${ownShard ? "old:{*}" : "old:*"}' ${to}`;
  const steps = [["1. Find it", `redoubt archive search --command FLUSHALL,FLUSHDB ${to}`], ["2. See the plan", restore + " --dry-run"], ["3. Undo it", restore]];
  update($("undo"), st.archive ? steps.map(copyRow) : []);
  $("undo-hint").textContent = st.archive
    ? "Missing keys come back, and nothing is replaced. A key that was written since gets its old value beside it, and docs/operate/RESTORE.md shows how to join the two."
    : "This cluster has no archive, so only a backup or a node's recent log can undo a mistake. Set archive-url, and see docs/operate/RESTORE.md.";
}

function loginFlags(tls) {
  const user = sessionStorage.getItem("user");
  return [...tls ? ["--tls --cacert ca.crt"] : [], ...user && user !== "default" ? ["--user", shellWord(user)] : []];
}

// connectedProxies lists each proxy once, although all nodes report it. One that has not introduced itself is known only
// by its address.
function connectedProxies(reports) {
  const all = new Map(reports.flatMap((r) => r.proxies || []).map((p) => [p.process || p.host, p]));
  const place = (p) => `${p.host} ${p.listen || ""}`;
  return [...all.values()].sort((a, b) => place(a).localeCompare(place(b)));
}

const proxyRow = (p) => make("tr", "", ...[p.host, p.hostname, p.listen, p.version].map((text) => make("td", "", text || "unknown")));

// proxyNodes returns the standalone ports of the members, also of those that are down, and the members whose port is
// unknown. One that has never told its ports is taken to have the number that all others have.
function proxyNodes(reports, members) {
  const serving = members.filter((m) => !m.witness && m.resp_addr);
  const portsOf = (m) => reports.find((r) => r.node === m.id && !r.silent) || m.endpoints;
  const tls = serving.some((m) => portsOf(m)?.tls_standalone_port), field = tls ? "tls_standalone_port" : "standalone_port";
  const at = (m, port) => port && m.resp_addr.replace(/\d+$/, port);
  const told = serving.filter(portsOf), numbers = new Set(told.map((m) => portsOf(m)[field]));
  const addrs = told.map((m) => at(m, portsOf(m)[field])).filter(Boolean), unknown = [];
  for (const m of serving.filter((m) => !portsOf(m))) {
    const guess = numbers.size === 1 && at(m, [...numbers][0]);
    if (guess && !addrs.includes(guess)) addrs.push(guess);
    else unknown.push(m.id);
  }
  return { tls, nodes: addrs.sort().map(shellWord), unknown };
}

function showProxy(reports, members) {
  const { tls, nodes, unknown } = proxyNodes(reports, members), links = Math.max(0, ...reports.map((r) => r.links || 0));
  const lacking = unknown.length ? ` Add the standalone port of ${unknown.join(", ")} to --nodes; this node does not know it.` : "";
  // A proxy can reach such nodes only from their own machine, where one of them may have its default port.
  const local = members.some((m) => /^(127\.|localhost:|\[::1\]:)/.test(m.resp_addr || ""));
  const command = ["redoubt proxy --nodes", nodes.join(","), ...loginFlags(tls), ...local ? ["--listen", localProxyAddr] : []];
  const place = local
    ? `This command starts one at ${localProxyAddr}, if none is listed there.`
    : "Run it beside each application, which then connects to 127.0.0.1:6379. On a node's machine, choose another port with --listen.";
  const proxies = connectedProxies(reports);
  $("proxying").hidden = false;
  $("proxy-rows").closest("div").hidden = proxies.length === 0;
  update($("proxy-rows"), proxies.map(proxyRow));
  update($("proxy"), nodes.length ? [copyRow(["Proxy", command.join(" ")])] : []);
  $("proxy-hint").textContent = "Connect through the proxy, which makes the crash of a node only a pause. " + (nodes.length
    ? `${place}${lacking} Write connections of proxies: ${count(links)}.`
    : "It needs a standalone-port on every node; see docs/build/PROXY.md.");
}

// Nobody awaits refreshActivity, because a node that is down delays the answer.
async function refreshActivity(members) {
  if (performance.now() < activityDue) return;
  activityDue = Infinity;
  try {
    const reports = await call(mayAudit ? "api/activity?audit" : "api/activity", undefined, statusTimeout);
    showAudit(reports);
    showProxy(reports, members);
  } catch (e) {
    $("audit-note").textContent = "Out of date: " + e.message;
    if (e.status === 403) mayAudit = false; // To ask again would only fill ACL LOG.
  }
  activityDue = performance.now() + activityEvery;
}
