"use strict";

// The verdict in the bar at the top. It is a function of the last answers alone, and is green only if all of them are
// recent and none shows a problem.

// A node that responds may yet serve nothing, as when it looks for a leader.
const responds = (m) => m.state !== "unreachable";
const serves = (m) => m.state === "leader" || m.state === "follower";

function clusterProblems(st) {
  const members = st.members || [];
  if (members.length === 0) return ["This node is not in a cluster yet."];
  const out = members.some((m) => m.state === "leader") ? [] : ["No node leads: writes are refused."];
  for (const text of st.problems || []) out.push(text[0].toUpperCase() + text.slice(1) + ".");
  // An archive that is late or has a warning is among the problems already.
  const archive = st.archive, trouble = archive && !archive.late && !archive.warning && archiveTrouble(archive);
  if (trouble) out.push(`The archive needs attention: ${archive.error || trouble}.`);
  for (const m of members) {
    for (const text of m.problems || []) out.push(`${m.id}: ${text}.`);
    if (m.differs) out.push(`THE DATA OF NODES DIFFER: ${m.id} from ${m.differs.join(" and ")}. See docs/operate/TROUBLESHOOTING.md.`);
  }
  return out;
}

// shardsVerdict returns nothing if all shards are well.
function shardsVerdict(shards) {
  if (shards.failure) return ["warn", "Other shards unknown"];
  if (!shards.value) return ["quiet", "Asking the other shards"];
  const members = shards.value.filter((s) => !s.removed), down = members.filter((s) => s.error || s.fenced);
  if (down.length > 0) return ["bad", `${down.length} of ${members.length} shards down`];
  if (orphanSlots(shards.value) > 0) return ["bad", "Slots without an owner"];
  if (members.some((s) => s.write_refusal)) return ["bad", "A shard refuses writes"];
  if (members.some(dataDiffer)) return ["bad", "The data of nodes differ"];
  if (members.some(degraded)) return ["warn", "A shard is degraded"];
  if (shardProblems(shards.value).length > 0) return ["warn", "Shards need attention"];
}

// verdict returns a colour and a few words for the worst that is known. Each argument has the value of the last answer,
// the time of that answer in seconds, and the failure of the last request, if there are such.
function verdict(cluster, shards) {
  if (cluster.failure) return ["bad", cluster.at ? `No answer since ${when(cluster.at)}` : "No answer"];
  if (!cluster.value) return ["quiet", "Asking"];
  const st = cluster.value, members = st.members || [];
  if (members.length === 0) return ["bad", "Not in a cluster"];
  const up = members.filter(serves).length, nodes = `${up} of ${members.length} nodes`;
  if (members.some((m) => m.differs)) return ["bad", "The data of nodes differ"];
  if (!members.some((m) => m.state === "leader")) return ["bad", `No leader: ${members.filter(responds).length} of ${members.length} nodes`];
  if (st.write_refusal) return ["bad", "Writes are refused"];
  const others = st.sharded ? shardsVerdict(shards) : undefined;
  if (others?.[0] === "bad") return others;
  if (up < members.length) return ["warn", `Degraded: ${nodes}`];
  if (clusterProblems(st).length > 0) return ["warn", `Needs attention: ${nodes}`];
  return others || ["good", `Healthy: ${st.sharded ? shards.value.filter((s) => !s.removed).length + " shards" : nodes}`];
}

// The last answers, as verdict takes them.
const answers = { cluster: {}, shards: {} };

const recordAnswer = (name, value) => { answers[name] = { value, at: Date.now() / 1000 }; };
const recordFailure = (name, e) => { answers[name].failure = e.name === "TimeoutError" ? "no answer in time" : e.message; };

let operationProblem = ""; // of the last button that was pressed

function alerts({ value, at, failure }) {
  const out = operationProblem ? [operationProblem] : [];
  if (!failure) return value ? [...out, ...clusterProblems(value)] : out;
  const stale = at ? ` All that is grey is from ${when(at)}.` : "";
  return [...out, `This node does not answer (${failure}), so the state of the cluster is unknown. Try the console of another node.${stale}`];
}

function alertLine(text) {
  const link = Object.assign(make("a", "", "Show it"), { href: "#usage" });
  return make("div", "", text, ...text.includes("redoubt usage") ? [" ", link] : []);
}

// otherConsoles returns a line with links to the consoles of the other members, if any is known.
function otherConsoles(st) {
  const links = (st?.members || []).filter((m) => m.id !== st.node_id).map((m) => consoleLink(m, m.id)).filter(Boolean);
  return links.length ? [make("div", "", "Other consoles:", ...links.flatMap((a) => [" ", a]))] : [];
}

// showHealth brings the bar, the alert and the marks of stale parts up to date.
function showHealth() {
  const [kind, words] = verdict(answers.cluster, answers.shards), why = alerts(answers.cluster), stale = !!answers.cluster.failure;
  $("bar").dataset.kind = kind;
  $("health").className = "chip " + kind;
  if ($("health").textContent !== words) $("health").textContent = words; // A screen reader announces each change.
  document.title = kind === "good" ? "Redoubt" : `${words} – Redoubt`;
  $("alert").hidden = why.length === 0;
  update($("alert"), [...why.map(alertLine), ...stale ? otherConsoles(answers.cluster.value) : []]);
  $("alert").className = kind === "bad" ? "" : "mild";
  $("page").classList.toggle("stale", stale);
  $("shards").classList.toggle("stale", !stale && !!answers.shards.failure);
  $("shard-alert").hidden = stale;
  for (const footer of document.querySelectorAll(".node footer")) footer.inert = stale;
}
