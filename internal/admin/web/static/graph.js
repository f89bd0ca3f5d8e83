// Plays the hashgraph. A busy cluster makes events faster than one can see, so slow motion replays a window of them and then skips
// to the present.

import { $, ask, shown, sleep } from "./pages.js";
import { Scene, colourOf, count, millisOf, nameOf } from "./scene.js";

const POLL = 1500; // milliseconds between questions to the node, at least
const ROWS = 5;

const stage = $("#stage"), slider = $("#step");
const members = stage.dataset.members.trim().split(" ").map(Number);
const still = matchMedia("(prefers-reduced-motion: reduce)").matches;
let scene, step = 0, playing, followed, asked = -POLL;

const span = (ms) => (ms < 1000 ? `${Number(ms.toPrecision(3))} ms` : `${(ms / 1000).toFixed(1)} s`);

// legible spells out invisible characters, as the node does on other pages.
const legible = (text) => text.replace(/\p{C}/gu, (c) => `‹U+${c.codePointAt(0).toString(16).toUpperCase().padStart(4, "0")}›`);

// fill copies a template. Each text goes into the element with its name, and an element without a text is removed.
function fill(template, texts) {
  const copy = $(template).content.firstElementChild.cloneNode(true);
  for (const slot of copy.querySelectorAll("[data-text]")) {
    if (texts[slot.dataset.text]) slot.textContent = legible(texts[slot.dataset.text]);
    else slot.remove();
  }
  return copy;
}

// load draws the latest events, or those around an index, and reports whether it did.
async function load(index = "") {
  await sleep(asked + POLL - performance.now());
  await shown();
  asked = performance.now();
  const answer = await ask(`/graph/events?index=${index}`);
  if (!answer?.ok || (scene && !playing)) return false;
  const { events, problem } = JSON.parse(answer.text);
  Object.assign($("#problem"), { hidden: !problem, textContent: `${problem} ${playing ? "" : "Play shows the present."}` });
  if (problem) return false;
  const before = scene?.events[step - 1], scrolled = stage.scrollLeft;
  scene = new Scene($("#scene"), $("#lanes"), members, events);
  const same = before && scene.byName.get(nameOf(before));
  const screenful = events.findLastIndex((e) => e.front < Math.max(1.2 * stage.clientWidth, 1000)) + 1;
  const slow = $("#speed").value !== "0" && (before || events[0]?.seen); // the node knows little of the time before the first look
  slider.max = events.length;
  show(slow ? Math.max(same?.step ?? 0, screenful) : events.length);
  stage.scrollLeft = same?.step === step ? scrolled + same.x - before.x : scene.width;

  const took = millisOf(events.at(-1)?.seen) - millisOf(events[0]?.seen);
  const idle = events.length === 0 || same?.step === events.length;
  $("#state").textContent = idle
    ? "No new events. Members make them only when they can order something."
    : `${events.length} events${took > 0 ? ` in ${span(took)}` : ""}`;
  return true;
}

function show(next) {
  slider.value = step = next;
  scene.show(step);
  const rows = scene.order
    .filter((e) => e.orderStep <= step)
    .flatMap((e) => (e.messages ?? []).map((message) => [e, message]));
  const end = followed?.messages ? rows.findIndex(([e]) => e === followed) + ROWS : rows.length;
  $("#none").hidden = rows.length > 0;
  $("#order").replaceChildren(...rows.slice(0, end).slice(-ROWS).reverse().map(([e, message]) => {
    const row = fill("#row", { ...message, index: count(message.index), node: `Node ${e.creator}` });
    $(".node", row).classList.add(colourOf(e.creator));
    Object.assign(row.dataset, { name: nameOf(e), index: message.index });
    return row;
  }));
}

function play(on) {
  playing = on;
  $("#play").textContent = on ? "Pause" : "Play";
  if (on && followed) follow(null);
}

// story tells what became of an event, as titles and details.
function story(e, judges, index) {
  const message = e.messages?.find((m) => m.index === index) ?? (index ? null : e.messages?.[0]);
  const role = e.judge ? "A judge of" : e.witness ? "A witness of" : "In";
  const waited = millisOf(e.decided) - millisOf(e.seen);
  const place = index || message?.index || e.first_index;
  return [
    message && [message.topic, message.clientid && `Published by ${message.clientid}`],
    [`Event ${count(e.seq)} of node ${e.creator}`,
      `${e.round ? `${role} round ${count(e.round)}. ` : ""}It carries ${count(e.transactions)} transaction${e.transactions === 1 ? "" : "s"}.`],
    e.ordered_in && [`Ordered by round ${count(e.ordered_in)}${waited >= 0 ? `, ${span(waited)} later` : ""}`,
      judges.length && "The first round whose judges had all heard of it. Bold lines show how."],
    e.ordered && !e.ordered_in && ["Ordered before this page was opened"],
    e.stale && ["Too late to be ordered", "Another event carries its transactions."],
    !e.ordered && !e.stale && ["Not ordered yet"],
    place && [`Index ${count(place)} on every node`, `Consensus time ${e.consensus_time.slice(11, -1).slice(0, 15)} UTC`],
  ].filter(Boolean);
}

function follow(event, index) {
  followed = event;
  const judges = scene.follow(event);
  $("#hint").hidden = Boolean(event);
  $("#story").replaceChildren(...(event ? story(event, judges, index) : []).map(([title, detail]) => fill("#chapter", { title, detail })));
  if (!event) return;
  play(false);
  $("#story").className = colourOf(event.creator);
  if (!$("#order").contains(document.activeElement)) show(Math.max(step, event.ordered ? event.orderStep : event.step));
  for (const row of $("#order").rows) row.ariaCurrent = row.dataset.name === nameOf(event) ? "true" : null;
  reveal();
}

// reveal scrolls to the followed event and its place, or else to the latest events.
function reveal() {
  const { x, placeX = x } = followed ?? {};
  stage.scrollLeft = followed ? Math.min(x - 40, (x + placeX - stage.clientWidth) / 2) : stage.scrollWidth;
}

// neighbour returns the event that an arrow key leads to.
function neighbour(key) {
  if (!followed) return scene.order.findLast((e) => e.orderStep <= step) ?? scene.events[step - 1];
  const { x, y } = followed;
  const ahead = {
    ArrowLeft: (e) => e.y === y && e.x < x,
    ArrowRight: (e) => e.y === y && e.x > x,
    ArrowUp: (e) => e.y < y,
    ArrowDown: (e) => e.y > y,
  };
  const nearer = (a, b) => Math.abs(a.y - y) - Math.abs(b.y - y) || Math.abs(a.x - x) - Math.abs(b.x - x);
  return scene.events.filter(ahead[key]).sort(nearer)[0] ?? followed;
}

stage.addEventListener("keydown", (event) => {
  if (!scene || event.altKey || event.metaKey) return;
  if (event.key.startsWith("Arrow")) follow(neighbour(event.key));
  else if (event.key === "Escape") follow(null);
  else if (event.key === " ") play(!playing);
  else return;
  event.preventDefault();
});
for (const part of [stage, $("#order")]) {
  part.addEventListener("pointerdown", () => play(false));
  part.addEventListener("click", (event) => {
    const chosen = event.target.closest("[data-name]")?.dataset;
    if (scene) follow(scene.byName.get(chosen?.name), Number(chosen?.index));
  });
}
$("#order").addEventListener("focusin", () => play(false));
$("#play").addEventListener("click", () => play(!playing));
slider.addEventListener("input", () => {
  if (!scene) return;
  play(false);
  follow(null);
  show(Number(slider.value));
  reveal();
});
addEventListener("resize", reveal);

function glide() {
  const rest = stage.scrollWidth - stage.clientWidth - stage.scrollLeft;
  if (playing && rest > 1) stage.scrollLeft += still ? rest : Math.ceil(rest / 20);
  requestAnimationFrame(glide);
}

async function run() {
  const index = Number(new URLSearchParams(location.search).get("index"));
  play(!index && !still);
  if ((await load(index || "")) && index) follow(scene.order.find((e) => e.last_index >= index), index);
  glide();
  for (;;) {
    const speed = $("#speed").value * members.length; // events a second; 0: no replay
    await sleep(1000 / (speed || 10));
    if (!playing) continue;
    if (speed && step < scene?.events.length) show(step + 1);
    else await load();
  }
}
run();
