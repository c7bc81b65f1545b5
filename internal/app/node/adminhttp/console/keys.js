"use strict";

// The search for keys, and the view of one key.

const foldedAbove = 10; // A container below the root starts folded if it has more children.

// jsonNode makes the children of a container when it is first opened, so a large document costs little.
function jsonNode(t, depth) {
  const name = t.name ? [make("span", "quiet", make("bdi", "", t.name), ": ")] : [];
  if (!t.length) return make("div", "", ...name, make("bdi", "", t.text));
  const children = t.children || [], noun = t.text === "{}" ? "member" : "element";
  const node = make("details", "", make("summary", "", ...name, t.text[0] + "…" + t.text[1],
    make("span", "quiet", " " + counted(t.length, noun))));
  const fill = () => {
    node.ontoggle = null;
    node.append(...children.map((c) => jsonNode(c, depth + 1)));
    if (t.length > children.length) node.append(make("div", "quiet", `${count(t.length - children.length)} not shown`));
  };
  node.open = depth === 0 || depth === 1 && t.length <= foldedAbove;
  if (node.open) fill();
  else node.ontoggle = fill;
  return node;
}

function keyView(v) {
  if (v.type === "none") return [make("p", "", "There is no such key.")];
  if (!v.columns) return [make("p", "", v.type)];
  const facts = [v.type];
  if (v.length >= 0) facts.push(v.in_bytes ? bytes(v.length) : counted(v.length, "element"));
  if (v.bytes) facts.push(bytes(v.bytes) + " in memory");
  facts.push(v.ttl_ms < 0 ? "no TTL" : `TTL ${count(v.ttl_ms / 1000)} s`);
  const table = make("div", "scroll", make("table", "",
    make("tr", "", ...v.columns.map((c) => make("th", "", c))),
    ...(v.rows || []).map((row) => make("tr", "", ...row.map((cell) => make("td", "", make("code", "", cell)))))));
  if (v.tree) {
    return [make("p", "", facts.join(", ")), make("div", "card json", jsonNode(v.tree, 0)),
      make("details", "", make("summary", "quiet", v.partial ? "The beginning as text" : "As text"), table)];
  }
  if (v.partial) facts.push(v.rows ? "only the beginning is shown" : "too large to show");
  return [make("p", "", facts.join(", ")), table];
}

// replaced gives an element a new, only child. A late response for the former child updates a detached element.
function replaced(id, text) {
  const place = make("div", "", make("p", "quiet", text));
  $(id).replaceChildren(place);
  return place;
}

// showKey reports whether the key exists.
async function showKey(key, db) {
  const place = replaced("key-view", "Reading…");
  try {
    const v = await call("api/key", { db, key });
    place.replaceChildren(make("h3", "", make("code", "", key)), ...keyView(v));
    return v.type !== "none";
  } catch (err) {
    const moved = explainMoved(err.message);
    place.replaceChildren(moved ? make("p", "", ...moved) : make("p", "bad", err.message));
    return false;
  }
}

function keyButton({ name, clipped, bytes: size }, db) {
  const b = make("button", "key", make("code", "", name));
  if (size) b.append(make("span", "quiet", " " + bytes(size)));
  b.disabled = Boolean(clipped);
  b.onclick = async () => {
    await showKey(name, db);
    $("key-view").scrollIntoView({ block: "nearest" });
  };
  return b;
}

// findKeys shows one page after another. SCAN may return a key twice.
function findKeys(pattern, db) {
  const place = replaced("key-list", ""), note = place.firstChild;
  const list = make("div", "scroll keys"), more = make("button", "", "Search on"), seen = new Set();
  let cursor = "0";
  more.onclick = async () => {
    more.hidden = true;
    note.className = "quiet";
    note.textContent = "Searching…";
    try {
      const page = await call("api/keys", { db, pattern, cursor });
      cursor = page.cursor;
      list.append(...page.keys.filter((k) => k.clipped || !seen.has(k.name) && seen.add(k.name)).map((k) => keyButton(k, db)));
      const n = list.children.length;
      note.textContent = `${count(n)} ${n === 1 ? "key matches" : "keys match"}${ownShard && " in this shard"}${cursor === "0" ? "" : " so far"}.`;
    } catch (err) {
      note.className = "bad";
      note.textContent = err.message;
    }
    more.hidden = cursor === "0";
  };
  place.append(list, more);
  $("key-view").replaceChildren();
  more.click();
}

// A name with a wildcard is taken as a pattern unless a key has just that name.
$("key-form").onsubmit = async (e) => {
  e.preventDefault();
  const name = $("key-name").value, db = Number($("key-db").value);
  if (e.submitter === $("key-find")) return findKeys(name, db);
  const shown = showKey(name, db), place = $("key-view").firstChild;
  if (!await shown && /[*?[]/.test(name) && place.isConnected) findKeys(name, db);
};
