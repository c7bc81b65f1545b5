"use strict";

// Formatting of numbers and times.

const count = (n) => Math.round(n).toLocaleString("en");
const counted = (n, noun) => `${count(n)} ${noun}${n === 1 ? "" : "s"}`;

function bytes(n) {
  const units = ["B", "KB", "MB", "GB", "TB"];
  let u = 0;
  for (; n >= 1024 && u < units.length - 1; u++) n /= 1024;
  return `${n >= 100 || u === 0 ? Math.round(n) : n.toFixed(1)} ${units[u]}`;
}

function micros(us) {
  if (us >= 1e6) return (us / 1e6).toFixed(1) + " s";
  if (us >= 1e3) return (us / 1e3).toFixed(us < 1e4 ? 1 : 0) + " ms";
  return us + " µs";
}

const percent = (ratio) => +(100 * ratio).toFixed(1) + " %";
const hitRatio = (hits = 0, misses = 0) => hits + misses > 0 ? hits / (hits + misses) : undefined;

// when is a Unix time in the browser's time zone, with the date unless it is today's.
function when(seconds) {
  const d = new Date(1000 * seconds);
  return d.toDateString() === new Date().toDateString() ? d.toLocaleTimeString() : d.toLocaleString();
}

const $ = (id) => document.getElementById(id);

// Element builder; all text goes in as text.
function make(tag, className, ...inner) {
  const e = document.createElement(tag);
  e.className = className;
  e.append(...inner);
  return e;
}

// consoleLink returns a link to the console of a member, or nothing if the member has told of none that others reach.
function consoleLink(member, label) {
  const url = member?.endpoints?.http;
  if (/^https?:\/\//.test(url)) return Object.assign(make("a", "", label ?? new URL(url).host), { href: url });
}

// update replaces an element's children only where they differ, so that selection and focus outlast a refresh.
function update(place, children) {
  const same = children.length === place.children.length && children.every((c, i) => c.isEqualNode(place.children[i]));
  if (!same) place.replaceChildren(...children);
}
