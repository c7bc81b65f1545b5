"use strict";

// The links in the bar. Each follows its section: it is hidden with it, and marked while that is at the top.

function showNavigation() {
  const links = [...$("sections").children], top = $("bar").offsetHeight;
  for (const a of links) a.hidden = $(a.hash.slice(1)).hidden;
  const shown = links.filter((a) => !a.hidden), atEnd = scrollY > 0 && innerHeight + scrollY >= document.documentElement.scrollHeight - 1;
  const passed = shown.findLast((a) => $(a.hash.slice(1)).getBoundingClientRect().top <= top + 40);
  // The last sections cannot reach the top, so at the end of the page the link that was followed counts.
  const followed = shown.find((a) => a.hash === location.hash && $(a.hash.slice(1)).getBoundingClientRect().top >= top);
  const current = atEnd ? followed || shown.at(-1) : passed || shown[0];
  // On a phone the links may not all fit, so the row scrolls to the one that has become current.
  if (!current.ariaCurrent) $("sections").scrollLeft += current.getBoundingClientRect().left - innerWidth / 2;
  for (const a of links) a.ariaCurrent = a === current ? "location" : null;
}

addEventListener("scroll", showNavigation, { passive: true });
addEventListener("hashchange", showNavigation);
