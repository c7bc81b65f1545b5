"use strict";

// The search indexes and their failures.

const indexesEvery = 10000; // ms

let indexesDue = 0;

function indexState(x) {
  if (x.error) return ["bad", "failed"];
  if (x.progress < 1) return ["warn", `building, ${percent(x.progress)}`];
  return x.failures ? ["warn", "had failures"] : ["good", "ready"];
}

function indexRow(x) {
  const [kind, state] = indexState(x), figure = (text) => make("td", "number", x.error ? "–" : text);
  const failure = x.error ? [x.error] : x.last_key ? [keyButton({ name: x.last_key }, 0), " ", x.last_error] : [];
  return make("tr", "", make("td", "", make("code", "", x.name)), make("td", "", make("span", "chip " + kind, state)),
    figure(count(x.documents)), figure(bytes(x.bytes)), figure(count(x.failures)), make("td", "wide", ...failure));
}

function showIndexes(list) {
  const grave = (x) => x.error ? 2 : x.failures ? 1 : 0;
  $("indexes").hidden = list.total === 0;
  $("index-note").textContent = list.total > list.indexes.length ? `the first ${list.indexes.length} of ${count(list.total)}, by name` : "";
  update($("index-rows"), [...list.indexes].sort((a, b) => grave(b) - grave(a)).map(indexRow));
}

// Nobody awaits refreshIndexes, because an index that is busy or a shard that is down delays the answer.
async function refreshIndexes() {
  if (performance.now() < indexesDue) return;
  indexesDue = Infinity;
  try {
    const list = await call("api/indexes");
    showIndexes(list);
    $("index-rows").classList.remove("stale");
  } catch (e) {
    if (e.status === 403) return; // To ask again would only fill ACL LOG.
    $("index-note").textContent = "out of date: " + e.message;
    $("index-rows").classList.add("stale");
  }
  indexesDue = performance.now() + indexesEvery;
}
