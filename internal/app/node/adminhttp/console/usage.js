"use strict";

// What fills the memory: the tree of prefixes as a picture and a table, and the largest keys.

const prefixName = (p) => p.others ? `(${counted(p.others, "other")})` : p.prefix;
const typesOf = (p) => Object.entries(p.bytes_by_type).sort((a, b) => b[1] - a[1]).map(([type]) => type).join(", ");
const prefixColour = (p, i) => "c" + (p.others ? colours - 1 : i % (colours - 1)); // The last colour is grey.

// prefixBlock draws a prefix as wide as its share of its parent, with its children below it.
function prefixBlock(p, parent, total, colour = "") {
  const size = `${bytes(p.bytes)}, ${percent(p.bytes / total)}`;
  const label = make("div", "label", make("code", "", prefixName(p)), make("span", "", size));
  label.title = `${prefixName(p)}\n${size}, ${counted(p.keys, "key")}`;
  const children = (p.children || []).map((c) => prefixBlock(c, p, total));
  const block = make("div", colour, label, make("div", "blocks", ...children));
  block.style.width = 100 * p.bytes / parent.bytes + "%";
  return block;
}

function prefixRows(p, colour, depth) {
  const name = make("td", "wide", make("i", "swatch " + colour), make(p.others ? "span" : "code", "", prefixName(p)));
  name.style.paddingLeft = depth + "rem";
  const figures = [bytes(p.bytes), count(p.keys), percent(p.bytes_without_ttl / p.bytes)].map((text) => make("td", "number", text));
  const row = make("tr", "", name, ...figures, make("td", "types", typesOf(p)));
  return [row, ...(p.children || []).flatMap((c) => prefixRows(c, colour, depth + 1))];
}

function largeKeyRow(k) {
  const button = keyButton({ name: k.clipped ? k.key.slice(0, 100) + "…" : k.key, clipped: k.clipped }, k.db);
  return make("tr", "", make("td", "wide", button, k.db ? ` in database ${k.db}` : ""),
    make("td", "number", bytes(k.bytes)), make("td", "", k.type));
}

function usageTable(title, figures, last, rows) {
  const head = make("tr", "", make("th", "", title), ...figures.map((f) => make("th", "number", f)), make("th", "", last));
  return Object.assign(make("div", "scroll", make("table", "", head, ...rows)), { tabIndex: 0 });
}

function usageSummary({ source, total, partial }) {
  const amount = `${bytes(total.bytes)} in ${counted(total.keys, "key")}${partial ? " that you may read" : ""}, at ${when(Date.now() / 1000)}.`;
  const sentences = [source.sampled ? `About ${amount} This is estimated from a sample of ${count(source.measured_keys)}.` : amount];
  const st = answers.cluster.value, used = st?.members?.find((m) => m.id === st.node_id)?.picture?.memory_bytes;
  if (!partial && used > 1.1 * total.bytes + 2 ** 22) {
    const missed = source.sampled ? "large keys that the sample has missed, " : "";
    sentences.push(`All data take ${bytes(used)}. The rest is in ${missed}search indexes or change feeds.`);
  }
  return make("p", "", sentences.join(" "));
}

function usageView(report) {
  const total = report.total, prefixes = total.children;
  if (!prefixes) return [usageSummary(report)];
  const picture = make("div", "blocks", ...prefixes.map((p, i) => prefixBlock(p, total, total.bytes, prefixColour(p, i))));
  picture.ariaHidden = "true"; // The table says the same.
  return [usageSummary(report), picture, make("div", "columns",
    usageTable("Prefix", ["Size", "Keys", "No TTL"], "Types", prefixes.flatMap((p, i) => prefixRows(p, prefixColour(p, i), 0))),
    usageTable(report.source.sampled ? "Largest keys of the sample" : "Largest keys", ["Size"], "Type", report.largest.map(largeKeyRow)))];
}

async function measureUsage(request) {
  const place = replaced("usage-view", "Measuring…");
  $("usage-buttons").disabled = true;
  try {
    place.replaceChildren(...usageView(await call("api/usage", request)));
  } catch (err) {
    place.replaceChildren(make("p", "bad", err.message));
  }
  $("usage-buttons").disabled = false;
}

// A measurement is work for the node, so it waits until somebody asks or follows a link to it.
$("usage-sample").onclick = () => measureUsage({});
$("usage-all").onclick = () => measureUsage({ all: true });
addEventListener("click", (e) => {
  if (e.target.hash === "#usage" && !$("usage-view").firstChild) $("usage-sample").click();
});
