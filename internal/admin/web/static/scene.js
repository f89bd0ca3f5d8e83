// Draws a part of the hashgraph: a lane for each member, bands for rounds, and the order below.
// A step is the number of events that the node had at some moment. The scene can show any step.

const COLUMN = innerWidth > 760 ? 40 : 30, TOP = 30, ORDER = 76, MARGIN = 50; // pixels

export const nameOf = (ref) => `${ref.creator}.${ref.seq}`;
export const colourOf = (member) => `c${member}`;
export const count = (n) => n.toLocaleString("en");

// Date drops what is finer than a millisecond. A missing time is NaN.
export const millisOf = (time = "") => Date.parse(time.replace(/\.\d+/, "")) + 1000 * (time.match(/\.\d+/)?.[0] ?? 0);

function add(parent, tag, attributes = {}, text = "") {
  const element = document.createElementNS(parent.namespaceURI, tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.textContent = text;
  return parent.appendChild(element);
}

const loadOf = (e) => (e.transactions > 999 ? `${Math.round(e.transactions / 1000)}k` : e.transactions);
const across = (a, b) => `M${a.x} ${a.y}C${(a.x + b.x) / 2} ${a.y} ${(a.x + b.x) / 2} ${b.y} ${b.x} ${b.y}`;
const down = (a, b) => `M${a.x} ${a.y}C${a.x} ${(a.y + b.y) / 2} ${b.x} ${(a.y + b.y) / 2} ${b.x} ${b.y}`;

export class Scene {
  byName = new Map();
  decisions = new Map(); // the step at which each round was decided
  #bands = new Map(); // where each round is
  #changes = []; // an element, a class, and the step from which on it has the class

  constructor(svg, labels, members, events) {
    this.svg = svg;
    this.events = events;
    this.members = [...new Set([...members, ...events.map((e) => e.creator)])].sort((a, b) => a - b);
    this.lane = Math.max(36, Math.min(120, 264 / this.members.length));
    this.bottom = TOP + this.lane * this.members.length;
    this.#place();
    this.#time();
    this.width = Math.max(this.reach(events.length), svg.parentNode.clientWidth);
    for (const picture of [svg, labels]) {
      picture.replaceChildren();
      picture.setAttribute("height", this.bottom + ORDER);
    }
    this.#drawRounds();
    this.#drawLanes(labels);
    this.#drawOrder();
    this.#drawEvents();
  }

  // reach returns the width that a step needs.
  reach(step) {
    return (this.events[step - 1]?.front ?? 0) + MARGIN;
  }

  show(step) {
    for (const [element, name, from] of this.#changes) element.classList.toggle(name, step >= from);
    // Measured only now, or a new scene would fade in.
    this.svg.setAttribute("width", Math.max(this.reach(step), this.svg.parentNode.clientWidth));
  }

  // follow marks an event, if any, and a way from it to each judge that ordered it. It returns these judges.
  follow(event) {
    const judges = this.events.filter((e) => e.judge && e.round === event?.ordered_in);
    const toward = new Map(event ? [[event, null]] : []);
    for (const reached of toward.keys()) {
      for (const e of this.events) if (!toward.has(e) && e.from.includes(reached)) toward.set(e, reached);
    }
    const marked = new Set([event, ...judges]);
    let way = "";
    for (let e of judges) {
      for (; toward.get(e); e = toward.get(e)) {
        way += across(toward.get(e), e);
        marked.add(e);
      }
    }
    this.way.setAttribute("d", way);
    this.svg.classList.toggle("following", Boolean(event));
    for (const e of this.events) {
      e.mark.classList.toggle("marked", marked.has(e));
      for (const element of [e.mark, e.place]) element?.classList.toggle("followed", e === event);
    }
    return judges;
  }

  #y(member) {
    return TOP + this.lane * (this.members.indexOf(member) + 0.5);
  }

  #from(step, element, name = "there") {
    this.#changes.push([element, name, step]);
    return element;
  }

  // An event stands in its round's band, right of its parents. Real times would not do: events come in bursts.
  #place() {
    for (const [i, e] of this.events.entries()) {
      e.step = i + 1;
      e.from = e.parents.map((p) => this.byName.get(nameOf(p))).filter(Boolean);
      e.band = Math.max(e.round ?? 0, ...e.from.map((p) => p.band));
      this.byName.set(nameOf(e), e);
    }
    let left = 0, front = 0;
    for (const [round, events] of Map.groupBy(this.events.toSorted((a, b) => a.band - b.band), (e) => e.band)) {
      const last = new Map(); // keeps the branches of a fork apart
      for (const e of events) {
        e.x = COLUMN + Math.max(last.get(e.creator) ?? left + 26 - COLUMN, ...e.from.map((p) => p.x));
        e.y = this.#y(e.creator);
        last.set(e.creator, e.x);
      }
      const width = Math.max(...last.values()) + 26 - left;
      this.#bands.set(round, { left, width, step: events[0].step });
      left += width;
    }
    for (const e of this.events) e.front = front = Math.max(front, e.x);
  }

  // time finds the steps at which rounds were decided and events ordered.
  #time() {
    const seen = this.events.map((e) => millisOf(e.seen));
    for (const e of this.events.filter((e) => e.ordered_in)) {
      const decided = millisOf(e.decided);
      this.decisions.set(e.ordered_in, seen.findLastIndex((time) => !(time > decided)) + 1);
    }
    for (const e of this.events) e.orderStep = e.ordered ? (this.decisions.get(e.ordered_in) ?? e.step) : Infinity;
  }

  #drawRounds() {
    for (const [round, { left, width, step }] of this.#bands) {
      const group = this.#from(step, add(this.svg, "g", { class: "round" }));
      if (round % 2) add(group, "rect", { x: left, width, height: "100%" });
      const labels = round ? [`Round ${count(round)}`, count(round), `…${String(round).slice(-3)}`] : ["Earlier rounds"];
      add(group, "text", { x: left + 10, y: 22 }, labels.find((label) => 10 + 6.5 * label.length < width));
    }
  }

  #drawLanes(labels) {
    for (const member of this.members) {
      const y = this.#y(member);
      add(this.svg, "path", { class: "lane", d: `M0 ${y}H${this.width}` });
      add(labels, "rect", { class: colourOf(member), x: 18, y: y - 4.5, width: 9, height: 9, rx: 3 });
      add(labels, "text", { x: 33, y: y + 4.5 }, `Node ${member}`);
    }
    add(this.svg, "path", { class: "rail", d: `M0 ${this.bottom}H${this.width}` });
    add(labels, "text", { x: 18, y: this.bottom + 34 }, "Order");
  }

  // What a round has ordered stands at the foot of its band.
  #drawOrder() {
    this.order = this.events.filter((e) => e.first_index).sort((a, b) => a.first_index - b.first_index);
    const y = this.bottom + 18;
    for (const [round, batch] of Map.groupBy(this.order, (e) => e.ordered_in)) {
      const band = this.#bands.get(round);
      if (!band) continue;
      const pitch = Math.min(26, (band.width - 16) / batch.length), width = 0.85 * pitch;
      for (const [i, e] of batch.entries()) {
        const x = band.left + 10 + i * pitch;
        e.place = this.#from(e.orderStep, add(this.svg, "g", { class: `place ${colourOf(e.creator)}`, "data-name": nameOf(e) }));
        e.placeX = x + width / 2;
        add(e.place, "path", { d: down(e, { x: e.placeX, y }) });
        add(e.place, "rect", { x, y, width, height: 22, rx: 5 });
        if (width > 14) add(e.place, "text", { class: "load", x: e.placeX, y: y + 14.5 }, loadOf(e));
        const label = `#${count(e.first_index)}`;
        if (i === 0 && 6.5 * label.length < band.width) add(e.place, "text", { x, y: y + 40 }, label);
      }
    }
  }

  #drawEvents() {
    for (const e of this.events) {
      const links = this.#from(e.step, add(this.svg, "g", { class: "links" }));
      for (const p of e.from) add(links, "path", { class: `${colourOf(p.creator)} ${p.creator === e.creator ? "own" : ""}`, d: across(p, e) });
    }
    this.way = add(this.svg, "path", { class: "way" });
    for (const e of this.events) {
      const attributes = { class: `event ${colourOf(e.creator)}`, transform: `translate(${e.x} ${e.y})`, "data-name": nameOf(e) };
      const r = e.transactions ? 10 : 6;
      e.mark = this.#from(e.step, add(this.svg, "g", attributes));
      this.#from(e.orderStep, e.mark, "ordered");
      if (e.judge) this.#from(this.decisions.get(e.round) ?? e.step, e.mark, "judge");
      add(e.mark, "circle", { class: "halo", r: r + 8 });
      add(e.mark, "rect", { x: -r, y: -r, width: 2 * r, height: 2 * r, rx: e.witness ? 2.5 : r, transform: "rotate(45)" });
      if (e.transactions) add(e.mark, "text", { class: "load", y: 3.5 }, loadOf(e));
    }
  }
}
