// What the console remembers of topics, and the limits on that. It knows nothing of the page.

import { SHORT, count } from "./values.js";

/** @typedef {import("./values.js").Sample} Sample */

const MAX_TOPICS = 100000;
const MAX_BRANCHES = 400000;
const MAX_DEPTH = 32;
const MAX_NAMES = 32e6; // characters of all topics
const MAX_LATEST = 64e6; // the cost of all topics' last values
const MAX_EARLIER = 32e6; // the cost of the values before those
const EARLIER = 30; // values of each topic, so that its plot does not begin empty
export const MAX_POINTS = 1000; // values of the chosen topic
const RATE_WINDOW = 10000; // ms

const TOO_DEEP = `Levels below the ${MAX_DEPTH}nd are shown as one.`;
const TOO_LARGE = "The values are too large to keep. Some are cut, until you choose their topic and it gets a message.";

const byName = new Intl.Collator("en", { numeric: true }).compare;

/** @type {(sample: ?Sample) => number} roughly its bytes */
const cost = (sample) => (sample ? 100 + sample.payload.length : 0);

/** Counts messages, and estimates their number in the last RATE_WINDOW. */
class Counter {
  constructor() {
    this.total = 0;
    this.window = 0;
    this.current = 0;
    this.previous = 0;
  }

  /** @type {(messages: number, age: number) => void} age is that of the tree, in ms */
  add(messages, age) {
    const window = Math.floor(age / RATE_WINDOW);
    if (window !== this.window) {
      this.previous = window === this.window + 1 ? this.current : 0;
      this.current = 0;
      this.window = window;
    }
    this.current += messages;
    this.total += messages;
  }

  /** @type {(age: number) => number} messages a second */
  rate(age) {
    this.add(0, age);
    const recent = this.current + this.previous * (1 - ((age / RATE_WINDOW) % 1));
    return recent / Math.max(1, Math.min(age, RATE_WINDOW) / 1000);
  }
}

/** A level of the tree. It is a topic if it has a last value. */
export class Branch {
  /** @param {?Branch} parent @param {string} name @param {string} topic */
  constructor(parent, name, topic) {
    this.parent = parent;
    this.name = name;
    this.topic = topic;
    this.depth = parent ? parent.depth + 1 : 0;
    this.children = /** @type {?Map<string, Branch>} */ (null);
    this.sorted = /** @type {Branch[]} */ ([]);
    this.unsorted = false;
    this.below = 0; // topics
    this.own = new Counter();
    this.all = new Counter(); // with the topics below
    this.last = /** @type {?Sample} */ (null);
    this.earlier = /** @type {Sample[]} */ ([]);
  }

  /** @type {(child: Branch) => void} */
  adopt(child) {
    this.children = this.children || new Map();
    this.children.set(child.name, child);
    this.sorted.push(child);
    this.unsorted = true;
  }

  /** @type {() => Branch[]} the children by name */
  list() {
    if (this.unsorted) this.sorted.sort((a, b) => byName(a.name, b.name));
    this.unsorted = false;
    return this.sorted;
  }
}

/** The tree of the topics that were seen. */
export class Topics {
  constructor() {
    this.root = new Branch(null, "", "");
    this.byTopic = /** @type {Map<string, Branch>} */ (new Map());
    this.chosen = /** @type {?Branch} */ (null);
    this.warnings = /** @type {Set<string>} */ (new Set());
    this.used = { branches: 0, names: 0, latest: 0, earlier: 0 };
    this.began = performance.now();
    this.full = false;
  }

  /** @type {() => number} in ms */
  age() {
    return performance.now() - this.began;
  }

  /** @type {() => boolean} */
  cutsValues() {
    return this.warnings.has(TOO_LARGE);
  }

  /**
   * Records a sample that stands for so many live messages.
   * @type {(topic: string, sample: Sample, messages: number) => void}
   */
  add(topic, sample, messages) {
    const branch = this.byTopic.get(topic) || this.grow(topic);
    const age = this.age();
    for (let above = branch || this.root; above; above = above.parent) above.all.add(messages, age);
    if (!branch) return;
    branch.own.add(messages, age);

    // Retained messages are read while live ones arrive, so either can be the older.
    // An unordered message has no index: it is always new, and only its time compares with a retained one.
    const { last } = branch;
    const comparable = last && (sample.stored || (last.stored && sample.index > 0));
    const known = comparable && (last.unordered || sample.index <= last.index) && sample.time <= last.time;
    if (!known) this.keep(branch, sample);
    else if (sample.stored) last.run = sample.run;
  }

  /** @type {(topic: string) => ?Branch} null if the tree is full */
  grow(topic) {
    const { used } = this;
    if (this.byTopic.size >= MAX_TOPICS || used.branches >= MAX_BRANCHES || used.names >= MAX_NAMES) {
      if (!this.full) this.warnings.add(`The tree is full at ${count(this.byTopic.size)} topics. Narrow the filter.`);
      this.full = true;
      return null;
    }

    const levels = topic.split("/");
    if (levels.length > MAX_DEPTH + 1) {
      levels.push(levels.splice(MAX_DEPTH).join("/"));
      this.warnings.add(TOO_DEEP);
    }

    let branch = this.root;
    let end = -1;
    for (const name of levels) {
      end += 1 + name.length;
      if (!branch.children || !branch.children.has(name)) {
        branch.adopt(new Branch(branch, name, topic.slice(0, end)));
        used.branches++;
      }
      branch.below++;
      branch = branch.children.get(name);
    }
    used.names += topic.length;
    this.byTopic.set(topic, branch);
    return branch;
  }

  /** @type {(branch: Branch, sample: Sample) => void} */
  keep(branch, sample) {
    const { used } = this;
    if (branch.last) branch.earlier.push(branch.last);
    used.earlier += cost(branch.last);
    used.latest -= cost(branch.last);
    this.trim(branch);

    if (used.latest > MAX_LATEST && branch !== this.chosen && sample.payload.length > SHORT) {
      sample.payload = [...sample.payload.slice(0, SHORT)].join(""); // a slice alone keeps the whole in memory
      sample.cut = true;
      this.warnings.add(TOO_LARGE);
    }
    branch.last = sample;
    used.latest += cost(sample);
  }

  /** @type {(branch: Branch) => void} */
  trim(branch) {
    const share = this.used.earlier > MAX_EARLIER ? Math.max(0, branch.earlier.length - 2) : EARLIER;
    const most = branch === this.chosen ? MAX_POINTS - 1 : Math.min(share, EARLIER);
    while (branch.earlier.length > most) this.used.earlier -= cost(branch.earlier.shift());
  }

  /** @type {(branch: Branch) => void} */
  choose(branch) {
    const former = this.chosen;
    this.chosen = branch;
    if (former) this.trim(former);
  }

  /**
   * Marks the retained values as deleted that a new connection has not found again.
   * @type {(run: number) => void}
   */
  sweep(run) {
    for (const branch of this.byTopic.values()) {
      const { last } = branch;
      if (last.retain && last.size > 0 && last.run !== run) this.keep(branch, { ...last, payload: "", size: 0, run });
    }
  }
}
