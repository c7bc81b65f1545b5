"use strict";

// All shards, their slots and their migrations. The rest of the page is about the shard of the serving node.

const slotCount = 16384;
const endedShownMax = 5;
const rangesShownMax = 3;

let knownShards = [], shardsLoading = false;

const shortID = (id) => id.slice(0, 8);
const ended = (m) => ["done", "canceled", "failed"].includes(m.phase);

// ranges turns "0-99,200" into [[0, 99], [200, 200]].
const ranges = (text) => text ? text.split(",").map((run) => run.split("-").map(Number)).map(([first, last = first]) => [first, last]) : [];
const slotsIn = (text) => ranges(text).reduce((n, [first, last]) => n + last - first + 1, 0);

function briefRanges(text) {
  const runs = text.split(","), more = runs.length - rangesShownMax;
  return runs.slice(0, rangesShownMax).join(", ") + (more > 0 ? ` and ${count(more)} more` : "");
}

const shardColour = (id) => "c" + knownShards.findIndex((s) => s.shard === id) % colours;
const shardName = (id) => make("span", "", make("i", "swatch " + shardColour(id)), make("code", "", shortID(id)));

// Another shard has as its health what its leader has told of its members, in the form of this shard's status. If the
// leader has not, the shard is untold.
const dataDiffer = (s) => Boolean(s.health?.members.some((m) => m.differs));
const degraded = (s) => s.nodes.some((n) => !n.online) || Boolean(s.health?.members.some((m) => !serves(m)));
const shardConsole = (s, node, label) => consoleLink(s.health?.members.find((m) => m.id === node?.name), label);

// memberProblems leaves out those of this shard, which the page has at its top.
function memberProblems(s) {
  if (s.health) return clusterProblems(s.health);
  if (!s.untold) return [];
  const down = s.nodes.filter((n) => !n.online).map((n) => `${n.name} at ${n.resp_addr} does not answer: check its machine, its network and its log, and start it.`);
  return [...down, "Its leader has not told how its nodes are, as an older release cannot. Run redoubt cluster status at one of them."];
}

function unavailability(s) {
  const nodes = s.nodes.map((n) => `${n.name} at ${n.resp_addr}`).join(", ");
  return s.error.split(": ").at(-1) + "." + (nodes && ` Its nodes are ${nodes}: start those that are down, or see docs/operate/DISASTER.md.`);
}

function shardState(s) {
  if (s.error) return ["bad", "unavailable"];
  if (s.removed) return ["warn", "removed"];
  if (s.fenced) return ["bad", "fenced"];
  if (s.write_refusal) return ["bad", "refuses writes"];
  if (dataDiffer(s)) return ["bad", "data differ"];
  if (degraded(s)) return ["warn", "degraded"];
  if (s.untold) return ["warn", "unknown"];
  const status = s.own ? answers.cluster.value : s.health;
  return status && clusterProblems(status).length > 0 ? ["warn", "needs attention"] : ["good", "ok"];
}

// The shards answer at different moments, so their slots add up only while none is moving.
function orphanSlots(shards) {
  if (shards.some((s) => s.busy || s.error || s.removed)) return 0;
  return slotCount - shards.reduce((n, s) => n + slotsIn(s.slots), 0);
}

function shardProblems(shards) {
  const out = [];
  for (const s of shards) {
    const name = "Shard " + shortID(s.shard), awaited = s.waiting_for?.map(shortID).join(", ") || "all other shards";
    if (s.error) out.push(`${name} is unavailable: ${unavailability(s)}`);
    else if (s.removed) out.push(`${name} was removed from the cluster. Its nodes can be stopped.`);
    else if (s.fenced) out.push(`${name} is fenced and serves no keys until it hears from ${awaited}. See docs/operate/DISASTER.md.`);
    else if (s.write_refusal && !s.health?.problems?.includes(s.write_refusal)) out.unshift(`${name}: ${s.write_refusal}.`);
    if (!s.error && !s.removed) out.push(...memberProblems(s).map((text) => `${name}: ${text}`));
    if (s.lost_slots) out.push(`${name} took over slots ${briefRanges(s.lost_slots)} without their keys, which were lost.`);
  }
  const orphans = orphanSlots(shards);
  if (orphans > 0) out.push(`No shard owns ${count(orphans)} of the slots. See docs/operate/DISASTER.md.`);
  return out;
}

// band draws a set of slots as one path, however fragmented it is.
function band(slots, top, bottom, className, label) {
  const d = ranges(slots).map(([first, last]) => `M${first} ${top}H${last + 1}V${bottom}H${first}z`).join("");
  const path = makeSVG("path", { class: className, d });
  path.appendChild(makeSVG("title", {})).textContent = `${label}: ${briefRanges(slots)}`;
  return path;
}

function showSlotMap(shards, pending) {
  update($("slot-map"), [
    makeSVG("rect", { width: slotCount, height: 7 }), // shows through where slots have no owner
    ...shards.map((s) => band(s.slots, 0, 7, shardColour(s.shard) + (s.error ? " faded" : ""), "Shard " + shortID(s.shard))),
    ...pending.map((m) => band(m.slots, 8, 10, shardColour(m.target), "Moving to " + shortID(m.target))),
  ]);
  $("slot-note").textContent = pending.length ? "underlined slots are moving" : "";
}

function shardRow(s) {
  const [kind, state] = shardState(s), live = (text) => s.error ? "–" : text;
  const leader = s.nodes.find((n) => n.leader), link = shardConsole(s, leader, "console");
  const nodes = make("td", "number", live(`${s.nodes.filter((n) => n.online).length} of ${s.nodes.length}`));
  nodes.title = s.nodes.map((n) => `${n.name} at ${n.resp_addr}${n.online ? "" : " (down)"}`).join("\n");
  return make("tr", "",
    make("td", "", shardName(s.shard), make("span", "quiet", s.own ? " this shard" : "")),
    make("td", "", make("span", "chip " + kind, state)), make("td", "address", live(leader?.resp_addr || "–"), ...link ? [" ", link] : []), nodes,
    make("td", "number", live(count(s.keys))),
    make("td", "number", live(bytes(s.memory_bytes) + (s.max_memory_bytes ? " of " + bytes(s.max_memory_bytes) : ""))),
    make("td", "number", count(slotsIn(s.slots))), make("td", "quiet", briefRanges(s.slots)));
}

function migrationProgress(m) {
  if (m.phase === "done") return [`${count(m.keys)} keys, ${bytes(m.bytes)}, at ${when(m.updated_at_ms / 1000)}`];
  if (ended(m) || m.phase === "queued") return [m.error || ""];
  const bar = make("progress", ""), seconds = (m.updated_at_ms - m.started_at_ms) / 1000;
  bar.value = m.phase === "copying" ? m.keys / Math.max(1, m.total_keys) : 1;
  bar.setAttribute("aria-label", "Keys copied");
  return [bar, `${count(m.keys)} of ${count(m.total_keys)} keys`, seconds > 0 ? `, ${bytes(m.bytes / seconds)}/s` : ""];
}

function migrationRow(m) {
  return make("tr", m.phase === "failed" ? "bad" : ended(m) ? "quiet" : "",
    make("td", "", make("code", "", shortID(m.id))), make("td", "", shardName(m.source)), make("td", "", shardName(m.target)),
    make("td", "", briefRanges(m.slots)), make("td", "", m.phase + (m.attempts > 1 ? `, attempt ${m.attempts}` : "")),
    make("td", "wide", ...migrationProgress(m)));
}

function showShards(st) {
  const shards = knownShards = st.shards.map((s) => {
    const own = s.shard === st.self, health = st.health[s.shard];
    return { ...s, nodes: s.nodes || [], own, health, untold: !own && !health };
  });
  const migrations = shards.flatMap((s) => s.migrations || []).sort((a, b) => b.updated_at_ms - a.updated_at_ms);
  const pending = migrations.filter((m) => !ended(m)).sort((a, b) => a.created_at_ms - b.created_at_ms);
  const members = shards.filter((s) => !s.removed), serving = members.filter((s) => !s.error && !s.fenced);
  const sum = (f) => serving.reduce((n, s) => n + f(s), 0), lowest = (s) => ranges(s.slots)[0]?.[0] ?? slotCount;
  $("shard-totals").textContent = `${serving.length} of ${members.length} serving, with ${count(sum((s) => s.keys))} keys in ${bytes(sum((s) => s.memory_bytes))}`;
  $("shard-alert").textContent = shardProblems(shards).join("\n");
  showSlotMap(shards, pending);
  update($("shard-rows"), [...shards].sort((a, b) => lowest(a) - lowest(b)).map((s) => shardRow(s)));
  update($("migrations"), [...pending, ...migrations.filter(ended).slice(0, endedShownMax)].map(migrationRow));
  $("migrations").closest("div").hidden = migrations.length === 0;
}

// Nobody awaits refreshShards, because a shard that is down delays the answer by seconds.
async function refreshShards() {
  if (shardsLoading) return;
  shardsLoading = true;
  try {
    showShards(await call("api/shards", undefined, 2 * statusTimeout));
    recordAnswer("shards", knownShards);
  } catch (e) {
    recordFailure("shards", e);
    $("shard-alert").textContent = "The status of the shards is out of date: " + answers.shards.failure;
  }
  shardsLoading = false;
  if (token) showHealth();
}

// explainMoved returns the parts of a paragraph about a redirection, or nothing for any other error. The console does
// not follow it, because a login is valid only at the node that has checked it.
function explainMoved(error) {
  const slot = /^MOVED (\d+) /.exec(error)?.[1];
  // The address in the reply may be only the next hop, such as this shard's leader.
  const owner = slot && knownShards.find((s) => ranges(s.slots).some(([first, last]) => first <= slot && slot <= last));
  if (!owner) return;
  const leader = !owner.error && owner.nodes.find((n) => n.leader);
  const fact = `This key belongs to slot ${slot} of shard ${shortID(owner.shard)}`;
  if (!leader) return [fact + ", which is unavailable."];
  const link = [leader, ...owner.nodes.filter((n) => n.online)].map((n) => shardConsole(owner, n)).find(Boolean);
  if (link) return [fact + ". Look it up in the console at ", link, "."];
  return [`${fact}, of which no console is known. Its leader serves Redis clients at ${leader.resp_addr}.`];
}
