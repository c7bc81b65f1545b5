"use strict";

// Where the time of a write goes at the leader. The stages of each sample are means, and add up to the whole time.

const stages = [
  { field: "queue_us", name: "Queue", means: "waits for earlier writes" },
  { field: "sync_us", name: "Sync", means: "waits for the leader's disk" },
  { field: "replication_us", name: "Replication", means: "waits longer for a majority" },
  { field: "execution_us", name: "Execution", means: "is applied to the data" },
];
const samplesInAMinute = 12;

const timeIn = (someStages, sample) => someStages.reduce((us, s) => us + (sample.write_time?.[s.field] || 0), 0);

function meanTime(stage, samples) {
  const writes = (s) => s.write_time?.writes || 0, all = samples.reduce((n, s) => n + writes(s), 0);
  return all ? micros(Math.round(samples.reduce((us, s) => us + writes(s) * timeIn([stage], s), 0) / all)) : "–";
}

function showWriteTime(leader) {
  const samples = leader?.picture?.recent || [];
  $("write-time").hidden = !samples.some((s) => s.write_time);
  if ($("write-time").hidden) return;
  const top = niceTop(Math.max(1, ...samples.map((s) => timeIn(stages, s))));
  const columns = Math.max(samples.length, samplesInAMinute), first = columns - samples.length;
  const y = (stagesBelow, s) => (100 - 100 * timeIn(stages.slice(0, stagesBelow), s) / top).toFixed(2);
  $("write-stages").setAttribute("viewBox", `0 0 ${columns} 100`);
  update($("write-stages"), stages.map((_, n) => makeSVG("path", {
    class: "c" + n, d: samples.map((s, i) => `M${first + i} ${y(n, s)}h.9V${y(n + 1, s)}h-.9z`).join(""),
  })));
  $("write-scale").textContent = `at ${leader.id}, 0 to ${micros(top)}`;
  $("write-since").textContent = duration(columns * leader.picture.recent_s) + " ago";
  update($("write-means"), stages.map((stage, n) => make("tr", "",
    make("td", "", make("i", "swatch c" + n), stage.name), make("td", "wide quiet", stage.means),
    make("td", "number", meanTime(stage, samples.slice(-samplesInAMinute))))));
}
