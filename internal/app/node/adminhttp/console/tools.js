"use strict";

// Connection instructions.

const shellWord = (s) => /^[\w.:@-]+$/.test(s) ? s : `'${s.replaceAll("'", "'\\''")}'`;

// connectLines are pairs of a label and a text to copy. None has the password.
function connectLines(members, user) {
  const serving = members.filter((m) => !m.witness && m.resp_addr);
  const target = serving.find((m) => m.state === "leader") || serving.find(serves) || serving.find(responds);
  if (!target) return [];
  const settings = [target, ...members].find((m) => m.picture?.master_name)?.picture || {};
  const colon = target.resp_addr.lastIndexOf(":"), port = target.resp_addr.slice(colon + 1);
  const cli = ["redis-cli", ...ownShard ? ["-c"] : [], "-h", target.resp_addr.slice(0, colon).replace(/[[\]]/g, ""), "-p", port];
  if (settings.tls) cli.push("--tls", "--cacert", "ca.crt");
  if (user && user !== "default") cli.push("--user", user);
  if (user) cli.push("--askpass");
  return [
    ["Shell", cli.map(shellWord).join(" ")],
    [`URL of ${target.id}`, `${settings.tls ? "rediss" : "redis"}://${user ? encodeURIComponent(user) + ":PASSWORD@" : ""}${target.resp_addr}`],
    [ownShard ? "Seed nodes" : "Sentinels", serving.map((m) => m.resp_addr).join(",")],
    ...ownShard ? [] : [["Master name", settings.master_name || ""]],
  ];
}

function showConnect(members, user) {
  $("connect-hint").textContent = ownShard ? "Use a Redis Cluster client, which finds all shards by itself." : "If you cannot run the proxy, give your library these Sentinels.";
  update($("connect"), connectLines(members, user).map(copyRow));
}

function copyRow([label, text]) {
  const code = make("code", "", ...text.split(/(?<=[, ])/).map((part) => make("span", "word", part)));
  const button = make("button", "", "Copy");
  button.setAttribute("aria-label", "Copy: " + label);
  button.onclick = () => {
    // navigator.clipboard is missing on a page that another machine serves without TLS.
    getSelection().selectAllChildren(code);
    button.closest("section").querySelector("output").textContent = document.execCommand("copy") ? `Copied: ${label}.` : "Press Ctrl-C to copy.";
  };
  return make("tr", "", make("th", "", label), make("td", "wide", code), make("td", "", button));
}
