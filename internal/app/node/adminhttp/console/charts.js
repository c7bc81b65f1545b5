"use strict";

// The charts and the events, both from the history that this node has recorded of all nodes.

const rate = (n) => n > 0 && n < 10 ? String(+n.toPrecision(2)) : count(n);

// A sample that was fetched late has counts and latencies, but not the values of a moment.
const gauge = (s, value) => s.resident_bytes || s.disk_free_bytes ? value || 0 : undefined;

// A chart's value is undefined where a sample has none: there is no latency without commands.
const charts = [
  { id: "ops", title: "Operations a second", text: rate, value: (s) => s.ops || 0 },
  { id: "peak", title: "Operations in the busiest second", text: count, value: (s) => Math.max(s.peak_ops || 0, Math.round(s.ops || 0)) },
  { id: "p50", title: "Latency p50", text: micros, value: (s) => s.p50_us },
  { id: "p99", title: "Latency p99", text: micros, value: (s) => s.p99_us },
  { id: "slowest", title: "Slowest command", text: micros, value: (s) => s.max_us },
  { id: "lag", title: "Replication lag, in log entries", text: count, value: (s) => gauge(s, s.lag) },
  { id: "data", title: "Memory of data", text: bytes, value: (s) => s.data_bytes },
  { id: "memory", title: "Memory of the process", text: bytes, value: (s) => s.resident_bytes },
  { id: "disk", title: "Disk free", text: bytes, value: (s) => gauge(s, s.disk_free_bytes) },
  { id: "hits", title: "Hit ratio", text: percent, value: (s) => hitRatio(s.hits, s.misses) },
  { id: "evicted", title: "Evictions a second", text: rate, value: (s) => s.evicted || 0 },
  { id: "clients", title: "Clients", text: count, value: (s) => gauge(s, s.clients) },
];
const colours = 7; // .c0 to .c6 of the style sheet

function makeSVG(tag, attributes) {
  const e = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) e.setAttribute(name, value);
  return e;
}

// niceTop rounds v, which is at least 1, up to 1, 2 or 5 times a power of ten.
function niceTop(v) {
  const unit = 10 ** Math.floor(Math.log10(v));
  return [1, 2, 5, 10].map((n) => n * unit).find((n) => n >= v);
}

// drawChart draws a line for each node, with gaps where it has no value, into a box of 100 by 100 that is stretched.
function drawChart(chart, { points, events, nodes, from, to, step }) {
  const valueOf = (p, id) => Object.hasOwn(p.nodes, id) ? chart.value(p.nodes[id]) : undefined;
  const highest = Math.max(1, ...points.flatMap((p) => nodes.map((id) => valueOf(p, id) ?? 0)));
  const top = chart.text === bytes ? 2 ** Math.ceil(Math.log2(highest)) : niceTop(highest);
  const x = (at) => (100 * Math.max(0, at - from) / (to - from)).toFixed(2), y = (v) => (100 - 100 * v / top).toFixed(2);
  const svg = makeSVG("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none", "aria-hidden": "true" });
  svg.append(makeSVG("path", { class: "grid", d: "M0 0H100M0 50H100M0 100H100" }),
    makeSVG("path", { class: "event bad", d: events.map((e) => `M${x(e.at_s)} 0V100`).join("") }));
  nodes.forEach((id, n) => {
    const own = points.filter((p) => valueOf(p, id) !== undefined);
    const d = own.map((p, i) => `${p.at_s - own[i - 1]?.at_s === step ? "L" : "M"}${x(p.at_s)} ${y(valueOf(p, id))}h0`);
    svg.append(makeSVG("path", { class: "c" + n % colours, "data-line": id, d: d.join("") }));
  });
  const mark = svg.appendChild(makeSVG("path", { class: "at" })), axis = make("div", "axis");
  const tell = () => { // chart.pointer outlives a redraw, so that the values stay while the pointer rests
    const at = from + chart.pointer * (to - from), p = points.find((q) => Math.abs(q.at_s - at) <= step / 2);
    mark.setAttribute("d", p ? `M${x(p.at_s)} 0V100` : "");
    if (!p) return axis.replaceChildren(make("span", "", when(from)), make("span", "", "now"));
    axis.replaceChildren(make("span", "", when(p.at_s)), ...nodes.map((id, n) =>
      make("b", "c" + n % colours, valueOf(p, id) === undefined ? "–" : chart.text(valueOf(p, id)))));
  };
  chart.figure ??= $("charts").appendChild(Object.assign(make("figure", ""), { id: chart.id + "-chart" }));
  chart.figure.replaceChildren(make("figcaption", "", make("b", "", chart.title), "0 to " + chart.text(top)), svg, axis);
  chart.figure.onpointermove = (e) => {
    const box = svg.getBoundingClientRect();
    chart.pointer = (e.clientX - box.left) / box.width;
    tell();
  };
  chart.figure.onpointerleave = () => { chart.pointer = undefined; tell(); };
  tell();
}

function showHistory(history, span) {
  const to = history.now_s, step = history.step_s, events = (history.events || []).sort((a, b) => a.at_s - b.at_s).reverse();
  const points = (history.points || []).filter((p) => p.at_s + step > to - span);
  const from = Math.max(to - span, Math.min(points[0]?.at_s ?? to, to - 12 * step)); // a young history fills the width
  const nodes = [...new Set(points.flatMap((p) => Object.keys(p.nodes)))].sort();
  const view = { points, nodes, from, to, step, events: events.filter((e) => e.bad && e.at_s >= from && e.at_s <= to) };
  for (const chart of charts) drawChart(chart, view);
  update($("legend"), nodes.map((id, n) => make("span", "", make("i", "swatch c" + n % colours), id)));
  update($("events"), events.map((e) => make("tr", e.gap ? "warn" : e.bad ? "bad" : "",
    make("td", "", (e.late ? "by " : "") + when(e.at_s)), make("td", "", e.node || ""), make("td", "wide", e.text))));
}
