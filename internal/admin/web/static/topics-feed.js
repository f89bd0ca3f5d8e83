// Fills a tree of topics from the node, and connects again when that fails.

import { sleep } from "./pages.js";
import { LONG, SHORT } from "./values.js";

const SILENCE = 20000; // ms after which a connection counts as broken
const RETRY = 2000; // ms
const FLOOD = "Stopped: too many messages match. Choose a narrower filter.";

/**
 * Yields the name and data of server-sent events. Unlike EventSource, it reads no faster than its caller.
 * @type {(response: Response) => AsyncGenerator<[string, any]>}
 */
async function* events(response) {
  const reader = response.body.getReader();
  const decoder = new TextDecoder();
  let rest = "";
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    const parts = (rest + decoder.decode(chunk.value, { stream: true })).split("\n\n");
    rest = parts.pop();
    for (const part of parts) {
      const match = /^event: (\w+)\ndata: (.*)$/s.exec(part);
      if (match) yield [match[1], JSON.parse(match[2])];
    }
  }
}

export class Feed {
  /** @param {import("./topics.js").Topics} topics @param {string} filter @param {() => void} changed */
  constructor(topics, filter, changed) {
    this.topics = topics;
    this.filter = filter;
    this.changed = changed;
    this.state = /** @type {"Connecting"|"Loading"|"Live"|"Interrupted"|"Paused"|"Stopped"} */ ("Paused");
    this.problem = "";
    this.skipped = 0;
    this.merged = 0;
    this.run = 0;
    this.wanted = new AbortController();

    // A node makes its $SYS values itself, so they are not among the cluster's retained messages.
    this.local = filter.split("/")[0] === "$SYS";
  }

  /** @type {(state: string, problem?: string) => void} */
  report(state, problem = "") {
    this.state = state;
    this.problem = problem;
    this.changed();
  }

  /** @type {(problem?: string) => void} */
  stop(problem) {
    this.wanted.abort();
    this.report(problem ? "Stopped" : "Paused", problem);
  }

  /** @type {() => Promise<void>} it ends after stop */
  async start() {
    this.wanted.abort();
    this.wanted = new AbortController();
    const { signal } = this.wanted;
    this.report("Connecting");

    while (!signal.aborted) {
      const problem = await this.listen(signal).catch(() => "");
      if (signal.aborted) return;
      this.report("Interrupted", problem);
      await sleep(RETRY);
    }
  }

  /**
   * Reads one connection, and returns the node's reason for ending it, if any.
   * @type {(wanted: AbortSignal) => Promise<string>}
   */
  async listen(wanted) {
    const connection = new AbortController();
    const signal = AbortSignal.any([wanted, connection.signal]);
    const hangUp = () => connection.abort();
    let timer = setTimeout(hangUp, SILENCE);
    let loading = null;

    try {
      for await (const [name, data] of events(await this.get("topics", { retained: this.local }, signal))) {
        clearTimeout(timer);
        timer = setTimeout(hangUp, SILENCE);
        if (name === "unavailable") return data;
        if (name !== "batch") this.stop(name === "flood" ? FLOOD : data);
        if (signal.aborted) break;

        // The subscription comes first, so that no change of a retained value is missed.
        loading = loading || this.load(signal).catch(hangUp);
        this.take(data);
        if (data.gap) break;
      }
      return "";
    } finally {
      clearTimeout(timer);
      hangUp();
    }
  }

  /** @type {(path: string, query: object, signal: AbortSignal) => Promise<Response>} */
  get(path, query, signal) {
    return fetch(`/console/${path}?${new URLSearchParams({ filter: this.filter, ...query })}`, { signal });
  }

  /** @type {(batch: {messages: object[], skipped: number}) => void} */
  take({ messages, skipped }) {
    this.skipped += skipped;
    for (const message of messages) {
      const merged = message.merged || 0;
      this.merged += merged;
      this.topics.add(message.topic, this.sample(message, LONG, false), 1 + merged);
    }
    this.changed();
  }

  /**
   * Begins a run by reading the retained messages.
   * @type {(signal: AbortSignal) => Promise<void>}
   */
  async load(signal) {
    const { topics } = this;
    this.run++;
    this.report("Loading");

    // Once more were read than the tree has, it is full.
    let cursor = "";
    let read = 0;
    for (let more = !this.local; more && read <= topics.byTopic.size; ) {
      const limit = topics.cutsValues() ? SHORT : LONG;
      const response = await this.get("retained", { cursor, payload_limit: limit }, signal);
      const { data, meta } = await response.json();
      signal.throwIfAborted();

      for (const message of data) topics.add(message.topic, this.sample(message, limit, true), 0);
      read += data.length;
      cursor = meta.cursor;
      more = meta.hasnext;
      if (!more) topics.sweep(this.run);
    }
    this.report("Live");
  }

  /** @type {(message: object, limit: number, stored: boolean) => import("./values.js").Sample} */
  sample(message, limit, stored) {
    return {
      payload: message.payload || "",
      encoding: message.payload_encoding,
      size: message.payload_size,
      cut: message.payload_size > limit,
      retain: stored || message.retain,
      stored,
      time: Date.parse(message.publish_at) || Date.now(),
      index: message.index || 0,
      unordered: Boolean(message.unordered),
      run: this.run,
    };
  }
}
