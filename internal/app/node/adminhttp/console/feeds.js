"use strict";

// The change feeds, and how far their groups are behind.

function groupState(g) {
  if (g.gap) return ["bad", "missed records"];
  return g.slow ? ["warn", "far behind"] : ["good", "ok"];
}

function groupCells(g) {
  const [kind, state] = groupState(g);
  return [make("td", "", make("code", "", g.name)), make("td", "", make("span", "chip " + kind, state)),
    make("td", "number", count(g.unread)), make("td", "number", count(g.pending)),
    make("td", "number", g.gap ? "–" : `${bytes(g.behind_bytes)}, ${duration(g.behind_ms / 1000)}`)];
}

function feedCells(f) {
  const chips = [f.refusing && make("span", "chip bad", "refuses writes"), f.scanning && make("span", "chip", "scanning")];
  return [make("td", "", make("code", "", f.name), ...chips.filter(Boolean).flatMap((chip) => [" ", chip])),
    make("td", "number", `${bytes(f.bytes)} of ${bytes(f.max_bytes)}`),
    make("td", "number", f.history_ms ? duration(f.history_ms / 1000) : "–")];
}

// feedRows returns a row for each group, the gravest first, or one row if the feed has no group.
function feedRows(f) {
  if (!f.groups) return [make("tr", "", ...feedCells(f), Object.assign(make("td", "quiet", "none"), { colSpan: 5 }))];
  const grave = (g) => g.gap ? 2 : g.slow ? 1 : 0;
  return [...f.groups].sort((a, b) => grave(b) - grave(a)).map((g) => make("tr", "", ...feedCells(f), ...groupCells(g)));
}

function showFeeds(feeds) {
  $("feeds").hidden = feeds.length === 0;
  update($("feed-rows"), feeds.flatMap(feedRows));
}
