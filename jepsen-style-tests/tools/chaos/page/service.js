"use strict";

/**
 * @typedef {{key: string, copy: string, token: string, from_s: number, to_s: number, writes: number}} Term
 * @typedef {{at_s: number, copy: string, stream: string, text: string}} Line
 */

const WRITE_LANES_MAX = 8;
const IDLE_LANES_MAX = 6;  // if more copies than this have nothing to show, they share one lane
const MARKS_PER_PLOT = 100;
const VIOLATION_LINES = { before: 10, after: 5 };
const SECTION_LINES = { before: 150, after: 50 };

/** @param {any[]} faults */
const effective = (faults) => faults.filter((fault) => fault.had_effect);

/**
 * Adds `replaced_s` to each term: when the next term of its key began. A term that lasts longer is a deposed leader that kept writing.
 * @param {Term[]} terms ordered by their start
 */
const withSuccession = (terms) => [...groups(terms, (term) => term.key).values()].flatMap((ofKey) =>
  ofKey.map((term, index) => ({ ...term, replaced_s: ofKey[index + 1]?.from_s ?? Infinity })));

/**
 * Shows the lines around a moment, with a marker at that moment. Without a moment, it shows the last lines.
 * @param {Line[]} lines ordered by time
 * @param {{at_s: number, text: string} | null} marker
 * @param {{before: number, after: number}} extent
 * @param {string[]} [involved] the copies to emphasize
 */
function log(lines, marker, { before, after }, involved = []) {
  const later = marker === null ? -1 : lines.findIndex((line) => line.at_s > marker.at_s);
  const middle = later < 0 ? lines.length : later;
  const time = (/** @type {number} */ at_s) => element("span", "time", seconds(at_s, 3));
  const row = (/** @type {Line} */ line) => element("div", involved.includes(line.copy) ? "involved" : "", time(line.at_s),
    element("span", "source", line.copy), element("span", "", ...(line.stream === "stderr" ? [element("span", "stream", "stderr: ")] : []), line.text));
  const made = element("div", "log", ...lines.slice(Math.max(0, middle - before), middle).map(row),
    ...(marker === null ? [] : [element("div", "here", time(marker.at_s), element("span", "", marker.text))]),
    ...lines.slice(middle, middle + after).map(row));
  made.tabIndex = 0;
  return made;
}

/**
 * A menu that calls `choose` with the index of the choice.
 * @param {string[]} choices
 * @param {(index: number) => void} choose
 */
function menu(choices, choose) {
  const select = /** @type {HTMLSelectElement} */ (element("select", "", ...choices.map((choice) => element("option", "", choice))));
  select.addEventListener("change", () => choose(select.selectedIndex));
  return select;
}

/** The user's programs: which copy led when, the faults that hit each copy, their writes and their output. */
class Service {
  /**
   * @param {any} result
   * @param {number} end_s
   */
  constructor(result, end_s) {
    const { copies, terms, writes, output, exits, store } = result.service;
    this.store = store;
    this.end = end_s;
    /** @type {Term[]} */
    this.terms = terms.map((/** @type {any} */ term) => ({ ...term, copy: term.copy || "unknown copy", to_s: term.to_s ?? end_s }))
      .sort((/** @type {Term} */ one, /** @type {Term} */ other) => one.from_s - other.from_s);
    /** @type {{at_s: number, copy: string, status: string}[]} */
    this.exits = exits;
    /** @type {string[]} */
    this.copies = [...new Set([...copies, ...[...this.terms, ...this.exits].map((one) => one.copy)])];
    /** @type {{key: string, counts: number[]}[]} */
    this.writes = writes;
    /** @type {Line[]} */
    this.output = [...output].sort((one, other) => one.at_s - other.at_s);
    /** @type {any[]} */
    this.faults = result.faults;
    this.involved = new Set(failures(result).flatMap((check) => check.copies));
  }

  /** @param {number} at_s */
  tell(at_s) {
    const leaders = new Set(spansAt(this.terms, at_s).map((term) => term.copy));
    return this.terms.length ? [`service leader ${[...leaders].join(" and ") || "none"}`] : [];
  }

  copyLanes() {
    const terms = withSuccession(this.terms);
    const all = this.copies.map((copy) => ({
      copy, terms: terms.filter((term) => term.copy === copy),
      faults: withText(this.faults.filter((fault) => fault.members.includes(copy) && (fault.reached ?? [copy]).includes(copy)), this.end, (fault) => fault.kind),
      exits: this.exits.filter((exit) => exit.copy === copy),
    }));
    const active = all.filter((one) => one.terms.length || one.faults.length || one.exits.length || this.involved.has(one.copy));
    const idle = all.length - active.length;
    return idle <= IDLE_LANES_MAX ? all.map((one) => this.copyLane(one))
      : [...active.map((one) => this.copyLane(one)), new Lane(`${idle} ${active.length ? "other " : ""}copies`, "copy", () => [], () => "no events")];
  }

  /**
   * The terms of a copy, and below them the faults that hit it.
   * @param {{copy: string, terms: (Term & {replaced_s: number})[], faults: Span[], exits: {at_s: number}[]}} events
   */
  copyLane({ copy, terms, faults, exits }) {
    const led = terms.map((term) => ({ ...term, text: term.token ? `token ${term.token}` : "leader" }));
    const layers = [
      { className: "term", spans: led.map((term) => ({ ...term, to_s: Math.min(term.to_s, term.replaced_s) })), row: 0 },
      { className: "overlap", row: 0, spans: led.filter((term) => term.replaced_s < term.to_s)
        .map((term) => ({ ...term, from_s: term.replaced_s, text: `stale ${term.text}` })) },
      { className: "hit", spans: faults, row: terms.length ? 1 : 0 },
    ];
    const draw = (/** @type {View} */ view) => [
      ...layers.flatMap(({ className, spans, row }) => spans.filter((span) => span.to_s >= view.from && span.from_s <= view.to).map((span) => {
        const made = bar(className, Math.max(0, view.place(span.from_s)), Math.min(1, view.place(span.to_s)), span.text);
        made.style.top = `${row * (ROW_PIXELS - 2) + 2}px`;
        return made;
      })),
      // A crash loop has more exits than the plot has space for.
      ...[...groups(exits, (exit) => String(Math.round(MARKS_PER_PLOT * view.place(exit.at_s)))).values()]
        .flatMap(([exit]) => mark("sign", exit.at_s, view, "✗")),
    ];
    const whole = [...(exits.length ? [`${count(exits.length)} ${exits.length === 1 ? "exit" : "exits"}`] : []),
      ...(terms.length ? [`led ${lengthOf(joined(led), this.end)}`] : [])].join(", ");
    const lane = new Lane(copy, this.involved.has(copy) ? "copy involved" : "copy", draw,
      (at_s) => at_s === null ? whole : spansAt([...led, ...faults], at_s).map((span) => span.text).join(", "));
    if (terms.length && faults.length) lane.plot.style.height = `${2 * ROW_PIXELS - 2}px`;
    return lane;
  }

  /** The busiest keys. A table lists all of them. */
  writeLanes() {
    return this.totals().filter(({ total }) => total > 0).slice(0, WRITE_LANES_MAX).map(({ key, counts }) =>
      rateLane(new Series(key, Array.from({ length: Math.max(1, Math.round(this.end)) }, (_, second) => ({ at_s: second + 1, ok: counts[second] ?? 0 })))));
  }

  totals() {
    return this.writes.map((one) => ({ ...one, total: one.counts.reduce((sum, number) => sum + number, 0) }))
      .sort((one, other) => other.total - one.total);
  }

  /**
   * The output around a violation: that of the copies involved, or of all.
   * @param {any} check
   */
  outputAround(check) {
    if (!this.output.length) return [];
    const own = this.output.filter((line) => check.copies.includes(line.copy));
    const choices = own.length && own.length < this.output.length ? [own, this.output] : [this.output];
    const holder = element("div");
    const choose = (/** @type {number} */ index) =>
      holder.replaceChildren(log(choices[index], { at_s: check.at_s, text: "Violation" }, VIOLATION_LINES, check.copies));
    choose(0);
    return [element("label", "quiet", "Program output around the violation ",
      ...(choices.length > 1 ? [menu(["copies involved", "all copies"], choose)] : [])), holder];
  }

  /** The keys and leases, as they were read when the run had found its first violation. */
  storeSection() {
    if (!this.store) return [];
    const { at_s, count: total, keys, leases } = this.store;
    const code = (/** @type {string} */ text) => element("code", "", text);
    const shown = keys.length < total ? `${count(keys.length)} of ${count(total)} keys: those with a lease, and the latest` : `${count(total)} ${total === 1 ? "key" : "keys"}`;
    return [element("section", "store", element("h2", "", "The store at the violation"),
      element("p", "quiet", `Read at ${seconds(at_s, 3)}: ${shown}, and ${count(leases.length)} ${leases.length === 1 ? "lease" : "leases"}.`),
      ...(keys.length ? [table("Keys", ["key", "value", "lease", "created#", "modified#", "written by"], keys.map((/** @type {any} */ key) =>
        [code(key.key), code(key.value), key.lease || "none", key.created, key.modified, key.writer || "–"]))] : []),
      ...(leases.length ? [table("Leases", ["lease", "TTL#", "left#", "keys"], leases.map((/** @type {any} */ lease) =>
        [lease.id, `${lease.ttl_s} s`, `${lease.left_s} s`,
          code(keys.filter((/** @type {any} */ key) => key.lease === lease.id).map((/** @type {any} */ key) => key.key).join(" "))]))] : []))];
  }

  /**
   * The output around the timeline's cursor.
   * @param {Timeline} timeline
   */
  outputSection(timeline) {
    if (!this.output.length) return [];
    const printed = groups(this.output, (line) => line.copy);
    const copies = this.copies.filter((copy) => printed.has(copy));
    const holder = element("div");
    let lines = this.output;
    /** @type {number | null | undefined} */
    let shown_s;
    const show = () => {
      shown_s = timeline.pinned;
      const made = log(lines, shown_s === null ? null : { at_s: shown_s, text: "Cursor" }, SECTION_LINES);
      holder.replaceChildren(made);
      const here = /** @type {HTMLElement | null} */ (made.querySelector(".here"));
      made.scrollTop = here === null ? made.scrollHeight : here.offsetTop - made.clientHeight / 2;
    };
    timeline.onPin = (at_s) => at_s === shown_s || show();
    const select = menu(["all copies", ...copies], (index) => {
      lines = index === 0 ? this.output : printed.get(copies[index - 1]) ?? [];
      show();
    });
    return [element("section", "output", element("h2", "", "Program output"), element("label", "", "Show ", select),
      element("p", "quiet", "Click the timeline to go to that time. Long output is cut to the lines around violations and the last lines."), holder)];
  }

  tables() {
    /** @type {[string, string[], string[][]][]} */
    const tables = [
      ["Service leaders", ["from#", "to#", "copy", "key or program", "token#", "writes#"], this.terms.map((term) =>
        [seconds(term.from_s, 3), seconds(term.to_s, 3), term.copy, term.key, ...(term.token ? [term.token, count(term.writes)] : ["–", "–"])])],
      ["Service writes", ["key or prefix", "writes#"], this.totals().map(({ key, total }) => [key, count(total)])],
      ["Unexpected exits", ["time#", "copy", "status#"], this.exits.map((exit) => [seconds(exit.at_s, 3), exit.copy, exit.status])],
    ];
    return tables.filter(([, , rows]) => rows.length).map(([title, columns, rows]) => folded(title, () => table(title, columns, rows)));
  }
}
